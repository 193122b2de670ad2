// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "baseline_internal.hpp"

namespace promtact::chaos {

Result<SearchReport> run_baseline(ScenarioFile& file, SearchOptions& options) {
    PROMTACT_ASSERT(!options.run.command.empty());
    const Stopwatch watch;
    PROMTACT_TRY_ASSIGN(Plan plan, read_plan(file.text({}, options.file), options.file));
    plan.faults.clear(); // those that dropPermille and the like stand for
    plan.cluster.await_contact = true;
    plan.cluster.await_requests = 1;
    options.run.unattended = true;
    RunOptions run = options.run;
    run.out /= "runs/0";
    run.progress = [](const std::string&) {};
    run.repeated = true;
    options.run.progress(
        "running the test without faults; its output goes to " +
        (run.out / "logs/command.log").string());
    PROMTACT_TRY_ASSIGN(const Report result, options.runner(plan, run));
    SearchReport report{
        .verdict = result.verdict,
        .reasons = result.reasons,
        .name = plan.scenario.name,
        .duration_ns = watch.ns(),
        .checklist = {row_of("no faults", {result}, {}, 0)},
        .test = run.command,
        .test_outputs = run.out.parent_path(),
        .test_requests = result.command_requests,
        .test_output = result.command_output};
    if (result.verdict != Verdict::pass) {
        const bool failed = result.command_exit.value_or(0) != 0;
        report.reasons.emplace(
            report.reasons.begin(),
            failed ? fails_without_faults : "the run without faults did not pass");
        report.checklist[0].reason.clear();
        return report;
    }
    options.run.progress("checklist: " + row_text(report.checklist[0]));
    const std::uint64_t test_ns = result.command_lead_ns + result.command_end_ns.value_or(0);
    // Later runs are traced and share the host, and a test may wait for a whole recovery.
    const auto grace = std::chrono::nanoseconds(3 * test_ns) + 3 * plan.cluster.ready_timeout;
    file.fit_to_test(result.contacts_ns, std::chrono::ceil<std::chrono::seconds>(grace));
    return report;
}

} // namespace promtact::chaos
