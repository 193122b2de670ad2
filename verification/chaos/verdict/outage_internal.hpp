// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The longest time without a successful update while one majority of the nodes stayed healthy.
#pragma once

#include <functional>
#include <span>

#include <promtact/base/json_writer.hpp>
#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// Bit 0 stands for node 1.
using NodeMask = std::uint64_t;

constexpr NodeMask node_bit(std::uint64_t id) {
    return id >= 1 && id <= nodes_max ? NodeMask{1} << (id - 1) : 0;
}

/// Whether the group has the role's quorum of its `members`. A role without members asks for none.
bool has_quorum(const NodeRole& role, NodeMask group, NodeMask members);

/// The state of the nodes from `time_ns` until the next census.
struct Census {
    std::uint64_t time_ns = 0;
    NodeMask members = 0; // started, and not retired
    NodeMask running = 0;
};

/// Unset if no update was tried through a healthy majority. `calls` are those of a workload other
/// than registers. Requires: `censuses` are in order of time, and the first is at 0
std::optional<Outage> find_longest_outage(
    const Plan& plan, const Report& report, std::span<const workload::Call> calls,
    std::span<const Census> censuses);

/// What decides about Cluster::outage_max, besides Report::outage.
struct Availability {
    std::optional<Outage> of_pair{}; // if 1 of 2 members were a quorum, and none is stated
    std::optional<Outage> of_all_watches{};
    std::optional<Outage> of_one_watch{};
    /// How much of an outage the host withheld from the runner or the cluster.
    std::function<std::uint64_t(const Outage&)> withheld_ns{};
};

/// Takes the arguments of find_longest_outage(). Requires: `calls` are in order of their starts
Availability measure_availability(
    const Plan& plan, const Report& report, std::span<const workload::Call> calls,
    std::span<const Census> censuses);

/// Applies Cluster::outage_max to Report::outage. `complete`: the run reached its end.
void limit_outage(const Plan& plan, bool complete, Report& report, const Availability& more = {});

/// "8.02 s without a successful update, from 1.00 s to 9.02 s, while nodes 2,3 were healthy".
std::string describe_outage(const std::optional<Outage>& outage);

/// The member "longest_outage".
void write_outage(JsonWriter& json, const std::optional<Outage>& outage);

} // namespace promtact::chaos
