// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The workloads under eventual consistency. Their check allows any stale read; Convergence
// checks what the replicas end up with.
#pragma once

#include <any>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include <promtact/sim/node.hpp>

namespace promtact::sim::program {

/// The scenario's workload if the run checks it for convergence in place of linearizability.
const WorkloadType* converging_type(const NodeOptions<NodeBase>& options, const Scenario& scenario);
/// The register's input is a Request, and its output a SetModel::Output of at most one element.
/// Requires: it is from converging_type()
WorkloadType as_eventual(WorkloadType type);

/// A set has the key 0.
struct KeyUpdate {
    std::int64_t key = 0;
    std::int64_t element = 0; // unique in the run, also for a delete
    bool deletes = false;
};
struct KeyView {
    std::int64_t key = 0;
    std::vector<std::int64_t> elements{}; // sorted for a set
};
std::vector<KeyUpdate> updates_of(const std::any& input);
std::vector<KeyView> views_of(const std::any& input, const std::any& output);
Invocation read_of(std::string_view workload, std::int64_t key);

} // namespace promtact::sim::program
