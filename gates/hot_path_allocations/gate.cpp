// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <string>

#include <promtact/gates/format.hpp>
#include <promtact/raft/testing/instant_group.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "hot_path_allocations/counting_new.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view hot_path_allocations_qualified[] = {"raft"};
constexpr std::size_t members = 3;
constexpr std::size_t command_bytes = 128;
constexpr std::uint64_t commands_per_round = 64;
constexpr std::uint64_t warm_up_rounds = 200;
constexpr std::uint64_t rounds_quick = 2'000;
constexpr std::uint64_t rounds_full = 100'000;
// A block of payload is three allocations, and a member's list of blocks grows now and then.
constexpr std::uint64_t per_block = 6;
constexpr std::uint64_t block_bytes = std::uint64_t{64} << 10;

struct Counted {
    std::uint64_t allocations = 0;
    std::uint64_t messages = 0;
};

/// What `rounds` of `round` take, after as many as it needs until everything has its size.
template <class Round>
Counted count(raft::testing::InstantGroup& group, std::uint64_t rounds, Round round) {
    for (std::uint64_t n = 0; n < warm_up_rounds; ++n)
        round();
    const std::uint64_t before = *allocations();
    group.steps = 0;
    for (std::uint64_t n = 0; n < rounds; ++n)
        round();
    return {.allocations = *allocations() - before, .messages = group.steps};
}

} // namespace

const GateInfo hot_path_allocations_info{
    .id = "hot_path_allocations",
    .tier = Tier::protocol,
    .title = "Raft: heartbeats and steady replication allocate only for payloads",
    .qualifies = hot_path_allocations_qualified,
    .budget = std::chrono::seconds{4},
    .full_budget = std::chrono::minutes{2},
    .establishes = "three cores that exchange heartbeats, and that replicate commands of 128 bytes "
                   "in batches of 64, call operator new for the blocks of payload and nothing else",
    .does_not_establish = "anything about elections, snapshots and membership changes, nor "
                          "about a store or a network",
    .control = "fresh_outputs",
    .control_breaks = "the caller creates a new Output every time, so its lists allocate",
    .remedy = "run the test RaftAllocations under a debugger with a breakpoint at operator new"};

Result<GateReport> run_hot_path_allocations(const GateContext& context) {
    if (!allocations()) {
        return Error{
            Errc::unsupported, 0, "a build without sanitizers, which replace operator new"};
    }
    const std::uint64_t rounds = context.quick() ? rounds_quick : rounds_full;
    raft::Options options;
    options.trailing_entries = 1000;
    raft::testing::InstantGroup group(members, options);
    group.keeps_outputs = !context.sabotaged();

    context.step("heartbeats");
    const Counted beats = count(group, rounds, [&group] {
        group.leader().tick(group.leader().options().heartbeat_ticks);
        group.settle();
    });
    context.step("replication");
    constexpr std::array<std::byte, command_bytes> command{};
    std::uint64_t refused = 0;
    const Counted replication = count(group, rounds, [&] {
        for (std::uint64_t n = 0; n < commands_per_round; ++n)
            refused += group.leader().propose(command).accepted() ? 0 : 1;
        group.settle();
    });
    context.step("check the results");
    const std::uint64_t blocks = rounds * commands_per_round * command_bytes / block_bytes + 1;

    GateReport report{.verdict = Verdict::fail};
    report.parameters = {
        {"rounds", rounds}, {"members", std::uint64_t{members}}, sample_parameter(context)};
    report.measurements = {
        count_measurement("heartbeat_messages", "steps of cores", beats.messages),
        count_measurement("heartbeat_allocations", "calls of operator new", beats.allocations),
        count_measurement("replication_messages", "steps of cores", replication.messages),
        count_measurement(
            "replication_allocations", "calls of operator new", replication.allocations),
        count_measurement("payload_blocks", "of 64 KiB, that the commands fill", blocks)};
    const auto took = [](std::string_view what, const Counted& counted) {
        return grouped(counted.allocations) + " allocations in " + grouped(counted.messages) + " " +
               std::string(what) + " messages";
    };
    if (refused > 0) {
        report.reason = std::to_string(refused) + " proposals were refused";
    } else if (beats.messages < rounds * 2 || replication.messages < rounds * 2) {
        report.reason = "fewer messages than two for each round";
    } else if (beats.allocations > 0) {
        report.reason = took("heartbeat", beats);
    } else if (replication.allocations > per_block * blocks) {
        report.reason = took("replication", replication) + ", " +
                        std::to_string(per_block * blocks) + " are what the payload needs";
    } else {
        report.verdict = Verdict::pass;
        report.summary = took("heartbeat", beats) + ", " + took("replication", replication);
    }
    return report;
}

} // namespace promtact::gates
