// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "cuts/sampler_internal.hpp"
#include "explain/baseline_internal.hpp"
#include "machine/untested_files_internal.hpp"
#include "report/saved_case_internal.hpp"
#include "search_internal.hpp"

namespace promtact::powercut {
namespace {

constexpr std::size_t saved_output_lines = 12;
constexpr std::size_t unsaved_output_lines = 1000; // the log vanishes with the run

// A recording says where to cut. Without one the cuts still count, so nothing but a real failure, a
// usage error or an interrupt ends the run here.
Step aim_with_a_recording(Session& session) {
    Report& report = session.report;
    const bool control_caught = report.control_caught;
    Step ending = search(session, true);
    report.control_caught = control_caught;
    if (!report.failure) report.acknowledged = 0;
    const Error* error = ending.host_error();
    if (ending || session.options.interrupted() ||
        (error != nullptr && error->code == Errc::invalid_argument))
        return ending;
    const Observation why =
        error != nullptr ? Observation{.text = describe(*error)} : *ending.observation();
    report.warnings.push_back(
        "the cuts were not aimed with a recording: " + why.text + "\n" + quoted_output(why.output));
    report.warnings.back().pop_back();
    return {};
}

// The cuts report their number as the progress, and all take about as long.
Step run_timed_cuts(Sampler& sampler, const StartCost& first_start, RunOptions& options) {
    const auto began = std::chrono::steady_clock::now();
    const auto progress = options.progress;
    options.progress = [&](std::uint64_t cuts, std::string_view activity) {
        const auto done = static_cast<std::int64_t>(cuts);
        const std::int64_t left = static_cast<std::int64_t>(sampler.plan.cuts) - done;
        if (options.time_left && done > 0 && left >= 0)
            options.time_left((std::chrono::steady_clock::now() - began) / done * left);
        progress(cuts, activity);
    };
    Step ending = run_cuts(sampler, first_start);
    options.progress = progress;
    return ending;
}

// `options` are the session's.
Step test(Session& session, Sampler& sampler, RunOptions& options) {
    const Plan& plan = session.plan;
    const bool search_first = !needs_real_failure(plan) || !plan.command.empty() ||
                              !plan.accept.empty() || plan.promise == Promise::atomic;
    if (search_first) {
        PROMTACT_TRY(search(session, false));
        const bool cuts_follow = plan.command.empty() && !plan.file_systems.empty() &&
                                 is_wanted(plan, Hazard::power_cut);
        if (!cuts_follow || session.failed() || !session.evidence.observations.empty()) return {};
        if (!any_loss_counts(plan, session.report)) {
            session.report.left_out.emplace_back("real-cuts"); // some losses are allowed
            return {};
        }
    }
    StartCost first_start;
    PROMTACT_TRY(run_controls(sampler, first_start));
    sampler.close_disk();
    if (!search_first && plan.states != 0U) PROMTACT_TRY(aim_with_a_recording(session));
    return session.failed() ? Step{} : run_timed_cuts(sampler, first_start, options);
}

// Only a search has the control that shows whether the checker needs these files.
void doubt_files_outside(Session& session) {
    const std::set<std::string> files = session.ledger.program_data();
    if (session.report.states || session.report.cuts == 0 || files.empty()) return;
    session.note(data_outside(session.plan, files));
}

// Only a stray line of the writer takes the failure back.
Result<void> save_and_explain(Session& session, Sampler& sampler) {
    Report& report = session.report;
    Failure& failure = *report.failure;
    const bool blamed = report.verdict == Verdict::fail || report.verdict == Verdict::stuck;
    const bool saves = failure.cut > 0 || blamed;
    read_output(failure, saves ? saved_output_lines : unsaved_output_lines);
    RealTrial trial(sampler.rig(), session.plan, session.options);
    if (saves) failure.directory = save_case(session, trial, sampler.rig().acknowledged, {});
    save_report(report);
    if (blamed && failure.cut > 0 && !failure.directory.empty()) diagnose(sampler);
    if (!blamed || (failure.cut > 0 && session.plan.states == 0U)) return {};
    sampler.close_disk();
    Result<void> explained = explain_failure(session, sampler.changed_paths);
    std::error_code ignored;
    if (!explained) std::filesystem::remove_all(failure.directory, ignored);
    report = decide(session.plan, report, session.evidence); // the rows get the cause's harm
    return explained;
}

// What an interrupted search has found is kept, since finding it may have taken long.
Result<void> write_partial_baseline(const Plan& plan, Report& report) {
    if (report.new_entries.empty()) {
        report.reason +=
            " before a new cause was found, so " + plan.accept.string() + " was not written";
        return {};
    }
    report.reason += "; added " + strings::counted(report.new_entries.size(), "cause") + " to " +
                     plan.accept.string() +
                     " and marked it as incomplete. Repeat this command to complete it";
    return add_entries(plan.accept, report.new_entries, false);
}

// The causes of a run that cannot pass say little, and would not make the next one pass.
Result<void> write_baseline(const Plan& plan, Report& report) {
    if (report.verdict == Verdict::invalid) return write_partial_baseline(plan, report);
    if (report.verdict != Verdict::pass) {
        report.new_entries.clear();
        report.warnings.push_back(
            plan.accept.string() +
            " was not written, because no accept line would make this run pass");
        return {};
    }
    report.reason = "added " + strings::counted(report.new_entries.size(), "cause") + " to " +
                    plan.accept.string();
    return add_entries(plan.accept, report.new_entries, true);
}

} // namespace

Result<Report> run(const Plan& given, RunOptions options) {
    PROMTACT_TRY_ASSIGN(const Plan plan, with_image(given));
    PROMTACT_TRY(prepare_host(plan));
    for (const std::string& path : plan.share) {
        if (path.empty() || file_kind(plan.directory / path) == FileKind::absent) {
            return Error{
                Errc::invalid_argument, 0,
                "--share: \"" + path + "\" does not exist in " + plan.directory.string()};
        }
    }
    PROMTACT_TRY(check_output(options.out));
    if (plan.write_accept) PROMTACT_TRY(check_baseline(plan.accept));
    OutsideLedger ledger(plan);
    Session session{plan, options, ledger};
    Report& report = session.report;
    Sampler sampler(session);
    const Step ending = test(session, sampler, options);
    sampler.stop(ending);
    doubt_files_outside(session);
    Result<void> ended = session.conclude(ending);
    if (ended && report.failure && !report.failure->replayed)
        ended = save_and_explain(session, sampler);
    if (!ended) return ended.error();
    ledger.save_checker_files(options.out, report);
    save_report(report);
    if (plan.write_accept) PROMTACT_TRY(write_baseline(plan, report));
    return report;
}

} // namespace promtact::powercut
