// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>

#include <sys/stat.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/shell_word.hpp>
#include <promtact/posix/image.hpp>

#include "cuts/sampler_internal.hpp"
#include "report/saved_case_internal.hpp"
#include "search_internal.hpp"

namespace promtact::durability {
namespace {

constexpr std::size_t saved_output_lines = 12;
constexpr std::size_t unsaved_output_lines = 1000; // the log vanishes with the run

Result<void> prepare_host(const Plan& plan) {
    for (const powercut::FileSystem kind : plan.file_systems)
        PROMTACT_TRY(powercut::check_host(kind));
    if (plan.posix) PROMTACT_TRY(posix::check_host());
    PROMTACT_TRY(check_root(plan));
    return prepare_work_directory();
}

// A recording says where to cut. Without one the cuts still count, so nothing but a real failure, a
// usage error or an interrupt ends the run here.
Step aim_with_a_recording(Trial& trial) {
    Report& report = trial.report;
    Report found;
    trial.close_disk();
    Step ending = search(trial.plan, trial.options, trial.ledger, true, found);
    found.control_caught = report.control_caught;
    if (found.failure || trial.options.interrupted()) {
        report = std::move(found);
        return ending;
    }
    report.states = found.states;
    report.risks = found.risks;
    report.cannot_pass = found.cannot_pass;
    report.replayed_cuts = found.replayed_cuts;
    report.warnings.insert(report.warnings.end(), found.warnings.begin(), found.warnings.end());
    const Error* error = ending.host_error();
    if (error != nullptr && error->code == Errc::invalid_argument) return ending;
    if (error != nullptr || !found.states) {
        std::string text = "the cuts were not aimed with a recording: " +
                           (error != nullptr ? describe(*error) : ending.conclusion()->reason) +
                           "\n" + quoted_output(found.output);
        text.pop_back();
        report.warnings.push_back(std::move(text));
    }
    return {};
}

Step test(Trial& trial) {
    const Plan& plan = trial.plan;
    const bool search_first = plan.posix || !plan.command.empty() || !plan.accept.empty() ||
                              plan.promise == Promise::atomic;
    if (search_first) {
        Step ending = search(plan, trial.options, trial.ledger, !plan.posix, trial.report);
        const Conclusion* model = ending.conclusion();
        const bool cuts_follow = plan.command.empty() && !plan.file_systems.empty();
        if (!cuts_follow || model == nullptr || model->verdict != Verdict::pass) return ending;
        if (!any_loss_counts(plan, trial.report)) {
            trial.report.warnings.emplace_back(
                "no cuts were sampled, because they cannot tell an allowed loss from another");
            return ending;
        }
    }
    StartCost first_start;
    PROMTACT_TRY(run_controls(trial, first_start));
    if (!search_first && plan.states != 0U) PROMTACT_TRY(aim_with_a_recording(trial));
    PROMTACT_TRY(run_cuts(trial, first_start));
    if (!trial.report.cannot_pass.empty())
        return Conclusion{Verdict::vacuous, trial.report.cannot_pass};
    if (!trial.report.control_caught) {
        return Conclusion{
            Verdict::vacuous,
            "the checker accepted a disk that had lost the writer's latest run. It must look below "
            "{data} for every line of its input, and each run must write something new (use "
            "{run})"};
    }
    std::string reason = "the checker accepted the data after every cut";
    if (trial.report.cuts < 200) reason += ". A bug in a narrow window needs --cuts 200 or more";
    return Conclusion{Verdict::pass, reason};
}

Step open_saved(Trial& trial, const SavedCase& saved) {
    PROMTACT_TRY(trial.open_disk(trial.plan.file_systems[0], saved.image));
    trial.rig().restore_outside(saved.outside);
    trial.rig().acknowledged = saved.acknowledged;
    trial.report.acknowledged = count_lines(saved.acknowledged);
    trial.run = saved.run;
    trial.suspect = saved.was_cut ? Suspect::power_cut : Suspect::sigkill;
    return {};
}

// As the search does. A longer run may compact the store, and so repair it.
Step check_after_brief_restart(Trial& trial) {
    const Enough few = few_lines(trial.plan);
    PROMTACT_TRY(trial.start_writer());
    trial.writer().collect(
        few.most, [&] { return count_lines(trial.writer().lines()) >= few.lines || trial.over(); });
    PROMTACT_TRY(trial.take_lines_and_kill());
    trial.rig().reboot();
    return trial.check();
}

Step test_again(Trial& trial, const SavedCase& saved, bool same_checker) {
    PROMTACT_TRY(open_saved(trial, saved));
    if (trial.report.acknowledged == 0 && !saved.before_first_line)
        return Conclusion{Verdict::vacuous, "nothing was acknowledged"};
    if (trial.plan.checker.empty()) {
        PROMTACT_TRY_ASSIGN(
            const posix::Image disk,
            posix::read_image(trial.volume().data(), "data", trial.plan.memory_bytes));
        PROMTACT_TRY_ASSIGN(
            const Outcome outcome,
            check_saved_files(saved.image.parent_path(), disk.tree, saved.acknowledged));
        trial.report.output = outcome.output;
        if (outcome.failed())
            return Conclusion{Verdict::fail, outcome.symptom + " on the saved disk"};
        return Conclusion{Verdict::pass, "the saved disk was accepted"};
    }
    // The checker might repair what the writer failed on, or need a store that does not exist yet.
    const bool writer_first = saved.writer_came_first && same_checker;
    if (!writer_first) PROMTACT_TRY(trial.check());
    const bool restarts = trial.plan.cuts_per_disk > 1 && !trial.plan.writer.empty();
    if (writer_first && restarts) {
        PROMTACT_TRY(check_after_brief_restart(trial));
        PROMTACT_TRY(open_saved(trial, saved));
    }
    // Longer than any run of the test, in which the writer may have failed late.
    if (restarts)
        PROMTACT_TRY(trial.write_for(2 * trial.plan.load + std::chrono::milliseconds(500)));
    if (writer_first) {
        trial.rig().reboot();
        PROMTACT_TRY(trial.check());
    }
    return Conclusion{Verdict::pass, "the checker accepted the saved disk"};
}

Result<void> save(Trial& trial) {
    Report& report = trial.report;
    PROMTACT_TRY(save_case(trial.plan, trial.rig(), trial.options.out, report));
    const bool blamed = report.verdict == Verdict::fail || report.verdict == Verdict::stuck;
    if (!blamed || report.failure->cut == 0) return {};
    diagnose(trial);
    return save_report(report);
}

// Only a stray line of the writer takes the failure back.
Result<void> find_cause(Trial& trial) {
    Report& report = trial.report;
    const bool blamed = report.verdict == Verdict::fail || report.verdict == Verdict::stuck;
    if (!blamed || (report.failure->cut > 0 && trial.plan.states == 0U)) return {};
    trial.close_disk();
    Result<void> explained =
        explain_failure(trial.plan, trial.options, trial.ledger, trial.changed_paths, report);
    std::error_code ignored;
    if (!explained) {
        std::filesystem::remove_all(report.failure->directory, ignored);
    } else if (const Result<void> saved = save_report(report); !saved) {
        report.warnings.push_back("the report was not saved: " + describe(saved.error()));
    }
    return explained;
}

void name_commands(const Plan& plan, Report& report) {
    for (const auto& [role, words] :
         {std::pair{"Setup", plan.setup},
          {"Command", plan.command},
          {"Writer", plan.writer},
          {"Checker", plan.checker}}) {
        std::string line;
        for (const std::string& word : words)
            line += (line.empty() ? "" : " ") + shell_word(word);
        if (words.size() == 3 && words[0] == "sh" && words[1] == "-c") line = words[2];
        if (!words.empty()) report.commands.emplace_back(role, line);
    }
}

Result<void> test_and_save(Trial& trial) {
    PROMTACT_TRY(trial.conclude(test(trial)));
    trial.ledger.close(trial.report);
    Report& report = trial.report;
    name_commands(trial.plan, report);
    if (!report.failure || report.failure->replayed) { // a search has saved its cases
        if (const Result<void> saved = save_report(report); !saved)
            report.warnings.push_back("the report was not saved: " + describe(saved.error()));
        return {};
    }
    const bool saves = report.failure->cut > 0 ||
                       (trial.suspect == Suspect::sigkill &&
                        (report.verdict == Verdict::fail || report.verdict == Verdict::stuck));
    read_output(*report.failure, saves ? saved_output_lines : unsaved_output_lines);
    if (const Result<void> saved = saves ? save(trial) : Result<void>{}; !saved)
        report.reason += "; the case was not saved: " + describe(saved.error());
    return find_cause(trial);
}

Result<Report> run_resolved(const Plan& plan, const RunOptions& options) {
    PROMTACT_TRY(check_plan(plan));
    PROMTACT_TRY(prepare_host(plan));
    for (const std::string& path : plan.share) {
        if (path.empty() || file_kind(plan.directory / path) == FileKind::absent) {
            return Error{
                Errc::invalid_argument, 0,
                "--share: \"" + path + "\" does not exist in " + plan.directory.string()};
        }
    }
    PROMTACT_TRY(check_output(options.out));
    Trial trial(plan, options);
    const Result<void> ended = test_and_save(trial);
    trial.ledger.deliver(options, trial.report);
    if (!ended) return ended.error();
    return trial.report;
}

} // namespace

Result<Report> run(const Plan& plan, const RunOptions& options) {
    PROMTACT_TRY_ASSIGN(const Plan resolved, with_image(plan));
    return run_resolved(resolved, options);
}

Result<Report>
recheck(const Plan& plan, const std::filesystem::path& directory, const RunOptions& options) {
    PROMTACT_TRY_ASSIGN(SavedCase saved, read_case(directory));
    const Result<Plan> original = load_case(directory);
    const bool same_checker = original && original->checker == plan.checker;
    const bool writes = plan.file_systems.empty() ? saved.writer_came_first && same_checker
                                                  : plan.cuts_per_disk > 1;
    Plan here = plan;
    if (original) here.volumes = original->volumes; // the saved disk has exactly these
    if (original && original->as_image && here.writer.empty() && here.command.empty()) {
        here.writer = original->writer;
        here.command = original->command;
        here.as_image = true;
    }
    if (original && original->directory == plan.directory)
        PROMTACT_TRY(follow_case(here, directory, writes));
    PROMTACT_TRY(check_plan(here));
    PROMTACT_TRY(prepare_host(here));
    Trial trial(here, options);
    trial.new_checker = saved.new_checker = !same_checker;
    name_commands(here, trial.report);
    if (here.directory != plan.directory && !plan.checker.empty()) {
        trial.report.warnings.push_back(
            "the failure has moved; its commands run in " + here.directory.string());
    }

    PROMTACT_TRY_ASSIGN(saved.outside, load_outside(trial.plan, directory));
    for (const auto& [path, file] : saved.outside) {
        // Earlier checks of that disk have left their logs. The failure may have moved since.
        const bool of_checker =
            S_ISREG(file.mode) && saved.program_names &&
            !saved.program_names->contains(std::filesystem::path(path).filename());
        if (!of_checker) trial.ledger.note_program({path}, saved.outside);
    }
    if (plan.file_systems.empty()) {
        saved.writer_came_first = saved.writer_came_first && same_checker;
        PROMTACT_TRY(trial.conclude(
            recheck_state(here, directory, saved, options, trial.ledger, trial.report)));
        trial.ledger.close(trial.report);
        trial.ledger.deliver(options, trial.report);
        return trial.report;
    }
    PROMTACT_TRY(trial.conclude(test_again(trial, saved, same_checker)));
    trial.ledger.close(trial.report);
    if (trial.report.failure) read_output(*trial.report.failure, unsaved_output_lines);
    trial.ledger.deliver(options, trial.report);
    return trial.report;
}

} // namespace promtact::durability
