// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/gates/resource_limits.hpp>
#include <promtact/tla/runner.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view tla_model_qualified[] = {"raft", "verification"};

Result<void> tla_model_preflight(const GateOptions&) {
    PROMTACT_TRY(tla::find_tlc());
    // The JVM's own threads, and a TLC worker and a garbage collector for each CPU.
    return require_tasks(static_cast<std::uint32_t>(32 + 2 * default_jobs()));
}

} // namespace

const GateInfo tla_model_info{
    .id = "tla_model",
    .tier = Tier::model,
    .gate_class = GateClass::full,
    .title = "Raft: the TLA+ model holds, and runs of the core conform to it",
    .qualifies = tla_model_qualified,
    .budget = std::chrono::minutes{3},
    .full_budget = std::chrono::minutes{10},
    .establishes = "TLC finds no violation in the smoke model of the Raft specification, and "
                   "accepts simulated runs of this build's core as behaviours of it",
    .does_not_establish = "liveness, or safety beyond the smoke model's bounds; promtact verify "
                          "runs the larger models",
    .control = "no_up_to_date_check",
    .control_breaks = "the model's voters ignore the candidate's log; an invariant must fail",
    .remedy = "run promtact verify --model smoke,traces --seed SEED to see the counterexample",
    .preflight = &tla_model_preflight,
    .descriptors = 256};

Result<GateReport> run_tla_model(const GateContext& context) {
    PROMTACT_TRY_ASSIGN(const tla::Tlc tlc, tla::find_tlc());
    tla::Specification files = tla::builtin_specification();
    if (context.sabotaged()) files.at("models/smoke.cfg") += "CONSTANT LogOk <- Always2\n";
    PROMTACT_TRY_ASSIGN(const auto checks, tla::select_checks(files, "smoke,traces"));
    const tla::RunOptions options{
        .seed = context.options().seed,
        .runs = context.quick() ? 20U : 200U,
        .scratch = context.options().directory};
    GateReport report;
    report.parameters = {{"jar_sha256", tlc.jar_sha256}, {"runs", options.runs}};
    for (const tla::Check& check : checks) {
        context.step(check.name);
        PROMTACT_TRY_ASSIGN(const auto outcome, tla::run_check(tlc, files, check, options));
        report.parameters.push_back({check.name + "_sha256", outcome.specification_sha256});
        report.measurements.push_back(
            count_measurement(check.name + "_states", "distinct states", outcome.report.distinct));
        if (outcome.passed()) continue;
        report.reason = check.name + ": " + outcome.reason;
        return report;
    }
    report.verdict = Verdict::pass;
    report.summary = "TLC found no violation in the smoke model and accepted " +
                     std::to_string(options.runs) + " simulated runs of the core";
    return report;
}

} // namespace promtact::gates
