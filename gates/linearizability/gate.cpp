// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs promtactd under a partition, a leader kill, loss and delay, and checks the clients' history.
#include <algorithm>
#include <array>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/chaos/run.hpp>
#include <promtact/cluster/local_cluster.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "support/network/testbed_internal.hpp"
#include "support/storage/node_storage_internal.hpp"

namespace promtact::gates::linearizability {
namespace {

constexpr std::array<std::string_view, 5> qualified{
    "raft", "wal", "verification/chaos", "verification/history", "verification/workload"};
constexpr std::array<std::string_view, 2> required{"netns_lifecycle", "bpf_load"};

constexpr std::uint64_t full_sample_stretch = 5;
constexpr std::string_view scenario_text = R"({
  "name": "linearizability", "seed": "0", "nodes": 5, "tick": "100ms", "steps": 36,
  "cluster": {"client": {"rate": 2000, "timeout": "200ms", "minOperations": 1000}},
  "workload": {"clients": 5, "keys": 4},
  "faults": [
    {"type": "loss", "probability": 10000, "start": 1, "end": 30},
    {"type": "isolate", "nodes": "leader", "start": 5, "end": 17},
    {"type": "crash", "nodes": "leader", "start": 21, "end": 31},
    {"type": "delay", "base": "1ms", "jitter": "1ms", "start": 12, "end": 22}
  ]})";

GateReport summarize(const chaos::Plan& plan, const chaos::Report& run) {
    const history::Counts& counts = run.analysis.counts;
    const std::uint64_t fewest = run.completed.empty() ? 0 : std::ranges::min(run.completed);
    std::string reason = strings::joined(run.reasons, "; ");
    if (reason.empty() && run.leader_changes == 0) reason = "the leader never changed";
    if (reason.empty() && fewest < plan.cluster.operations_min)
        reason = format_text("a client completed only {} operations", fewest);
    GateReport report = report_for(
        reason, format_text(
                    "{} operations on 5 live nodes were linearizable through a partition, a leader "
                    "kill, loss and delay",
                    counts.completed));
    report.parameters = {
        {"nodes", std::uint64_t{plan.scenario.nodes}},
        {"clients", counts.clients},
        {"seed", plan.scenario.seed},
        {"schedule_ns", plan.scenario.steps * plan.scenario.tick_ns}};
    report.measurements = {
        count_measurement("completed", "operations with a definite result", counts.completed),
        count_measurement("completed_min", "by the client with the fewest", fewest),
        count_measurement(
            "unknown", "writes that may or may not have taken effect", counts.unknown),
        count_measurement("leader_changes", "seen by polling every node", run.leader_changes)};
    for (const chaos::FaultReport& fault : run.faults) {
        const std::string name = std::string(to_string(fault.fault.kind)) + "_fired";
        report.measurements.push_back(
            count_measurement(name, "packets or processes hit", fault.fired));
    }
    return report;
}

Result<GateReport> run(const GateContext& context) {
    PROMTACT_TRY_ASSIGN(chaos::Plan plan, chaos::read_plan(scenario_text, "/linearizability"));
    plan.scenario.seed = context.options().seed;
    plan.cluster.stale_reads = context.sabotaged();
    if (!context.quick()) plan.scenario.tick_ns *= full_sample_stretch;
    PROMTACT_TRY_ASSIGN(
        const NodeStorage storage,
        make_node_storage(context.options().directory, context.options().disk_user));
    const chaos::RunOptions options{
        .out = storage.directory.path() / "run",
        .server = cluster::server_program(),
        .progress = [&context](const std::string& line) { context.step(line); }};
    PROMTACT_TRY_ASSIGN(const chaos::Report outcome, chaos::run(plan, options));
    GateReport report = summarize(plan, outcome);
    report.summary += storage.remark;
    // The control counts only if the checker is what caught it.
    const bool caught = outcome.analysis.verdict == lin::Verdict::violation;
    if (context.sabotaged() && report.verdict == Verdict::fail && !caught)
        return Error{Errc::system, 0, "the control failed without a violation: " + report.reason};
    return report;
}

} // namespace
} // namespace promtact::gates::linearizability

namespace promtact::gates {

const GateInfo linearizability_info{
    .id = "linearizability",
    .tier = Tier::protocol,
    .title = "a live cluster stays linearizable under kernel faults",
    .qualifies = linearizability::qualified,
    .requires_gates = linearizability::required,
    .needs = namespace_needs,
    .budget = std::chrono::seconds{30},
    .full_budget = std::chrono::seconds{90},
    .establishes = "one history of reads, writes and compare-and-sets on 5 promtactd processes, "
                   "with at least 1,000 completed operations per client and a leader change, is "
                   "linearizable, and every fault fired",
    .does_not_establish =
        "other schedules, power loss, disk faults, clock skew or membership changes",
    .control = "stale_reads",
    .control_breaks = "clients read their node's local state without ReadIndex",
    .remedy = "run `make chaos`, which keeps the history, the report and the nodes' logs",
    .preflight = [](const GateOptions&) { return netns::Fabric::probe_tap(); },
    .tasks = 80,
    .descriptors = 128,
    .loads_disk = [](const GateOptions&) { return true; }};

Result<GateReport> run_linearizability(const GateContext& context) {
    return linearizability::run(context);
}

} // namespace promtact::gates
