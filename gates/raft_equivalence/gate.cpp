// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <promtact/base/text/format.hpp>
#include <promtact/equivalence/equivalence.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view raft_equivalence_qualified[] = {"engine", "raft"};
constexpr std::uint64_t raft_equivalence_seeds_quick = 12; // of each campaign
constexpr std::uint64_t raft_equivalence_seeds_full = 1000;

void add(raft_sim::Agreement& sum, const raft_sim::Agreement& one) {
    sum.runs += one.runs;
    sum.delivered += one.delivered;
    sum.leaders += one.leaders;
    sum.committed += one.committed;
    sum.compacted += one.compacted;
    sum.reconfigured += one.reconfigured;
}

} // namespace

const GateInfo raft_equivalence_info{
    .id = "raft_equivalence",
    .tier = Tier::protocol,
    .title = "Raft: differential test on two simulation engines",
    .qualifies = raft_equivalence_qualified,
    .budget = std::chrono::seconds{8},
    .full_budget = std::chrono::minutes{20},
    .establishes =
        "over seven campaigns of 3, 5 and 7 members, with loss, delay, restarts, compaction and "
        "membership changes, Raft driven by the engine and by a slow second engine has equal "
        "traces, equal cores, equal logs and equal replicated maps at every step",
    .does_not_establish =
        "anything about Raft itself: both engines run the same code; see raft_sweep",
    .control = "another_seed",
    .control_breaks = "the second engine is given the next seed; the traces must differ",
    .remedy = "run the test RaftEquivalence with the campaign and seed of the reason"};

Result<GateReport> run_raft_equivalence(const GateContext& context) {
    const std::uint64_t seeds =
        context.quick() ? raft_equivalence_seeds_quick : raft_equivalence_seeds_full;
    GateReport report;
    raft_sim::Agreement sum;
    for (const raft_sim::Campaign& campaign : raft_sim::campaigns()) {
        context.step(campaign.shape.name);
        const bool chance = campaign.shape.max_delay > 0;
        raft_sim::Agreement agreement;
        for (std::uint64_t n = 0; n < seeds && report.reason.empty(); ++n) {
            if (n > 0 && context.out_of_time() && vacuous(campaign, agreement).empty()) break;
            const std::uint64_t seed = context.options().seed + n;
            const std::uint64_t other = context.sabotaged() && chance ? seed + 1 : seed;
            report.reason = first_difference(campaign, seed, other, agreement).value_or("");
        }
        if (report.reason.empty()) report.reason = vacuous(campaign, agreement);
        add(sum, agreement);
        if (!report.reason.empty()) break;
    }
    context.step("check the results");
    report.parameters = {{"seeds_per_campaign", seeds}, sample_parameter(context)};
    report.measurements = {
        count_measurement("runs", "each by both engines", sum.runs),
        count_measurement("delivered", "messages on which they agreed", sum.delivered),
        count_measurement("leaders", "elected", sum.leaders),
        count_measurement("committed", "entries", sum.committed),
        count_measurement("compacted", "runs with a log compaction", sum.compacted),
        count_measurement("reconfigured", "runs in which the members changed", sum.reconfigured)};
    return concluded(
        std::move(report), format_text(
                               "{} runs, {} deliveries, {} committed entries: equal at every step",
                               sum.runs, sum.delivered, sum.committed));
}

} // namespace promtact::gates
