// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdlib>
#include <utility>

#include <sys/resource.h>
#include <sys/stat.h>

#include <promtact/base/host/cores.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/crash_model/image.hpp>

#include "explore/budget_internal.hpp"
#include "first_run_internal.hpp"
#include "machine/commands_internal.hpp"
#include "machine/untested_files_internal.hpp"

namespace promtact::powercut {

std::chrono::microseconds cpu_of_children() {
    rusage usage{};
    ::getrusage(RUSAGE_CHILDREN, &usage);
    return std::chrono::seconds(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           std::chrono::microseconds(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

std::chrono::seconds current_grace() {
    double load = 0;
    ::getloadavg(&load, 1);
    return recording_grace(static_cast<std::uint64_t>(load), usable_cores());
}

namespace {

class FirstRunner {
  public:
    FirstRunner(Executor& executor, Subject& subject, FirstRun& first, Report& report)
        : executor_(executor), subject_(subject), plan_(subject.plan), first_(first),
          report_(report) {
        executor_.notes_reads = true;
    }
    FirstRunner(const FirstRunner&) = delete;
    FirstRunner& operator=(const FirstRunner&) = delete;
    ~FirstRunner() { executor_.notes_reads = false; }

    Step prepare() {
        PROMTACT_TRY(set_up());
        subject_.start = start_;
        return {};
    }

    Step run(bool preview) {
        start_ = subject_.start;
        PROMTACT_TRY(
            plan_.test             ? record_test()
            : subject_.runs_once() ? record_command()
                                   : record_writer(preview));
        first_.answer_time = executor_.latest_answer;
        const crash_model::Model& model = first_.scenario->model;
        first_.scenario->outside = executor_.take_outside();
        outside_ = first_.scenario->outside.layers.at(model.size());
        report_.acknowledged = model.acknowledged(model.size());
        settled_ = model.size();
        end_ = model.image({settled_});
        lines_ = model.lines(model.size());
        if (!preview || !first_.stopped) PROMTACT_TRY(find_discarded_files());
        if (plan_.test) return controls_of_test();
        if (subject_.runs_once() && same_files(start_.tree, end_.tree))
            return Observation{Seen::nothing_to_test, "the command changed no file below {data}"};
        if (plan_.checker.empty()) return use_built_in_check(model.recording());
        PROMTACT_TRY(positive_controls());
        if (preview && first_.stopped) return {};
        // Only a restart of the writer can test a disk that the checker rejects as unused.
        if (!subject_.accepts_unused_disk && plan_.cuts_per_disk == 1)
            report_.left_out.emplace_back("first-start");
        return subject_.runs_once() ? lose_the_command() : lose_a_run();
    }

  private:
    static Observation blame(Seen seen, const Outcome& outcome, const std::string& reason) {
        return {seen, reason, outcome.output};
    }
    Observation broken(const Outcome& outcome) {
        std::string reason = outcome.symptom + " before any crash";
        if (!declined_.empty())
            reason += "; the recorder lacks " + declined_ + ", which failed with EOPNOTSUPP";
        return blame(Seen::broken, outcome, reason + correct_paths(outcome.role));
    }
    std::string correct_paths(Role role) {
        const PathAdvice advice = advise_on_paths(plan_, role, start_.tree);
        report_.corrections = advice.corrections;
        std::string text;
        if (!advice.corrections.empty()) {
            text =
                ". It starts in the test directory, so your own programs need an absolute path: " +
                advice.corrections[0].second;
        }
        if (!advice.copy.empty()) {
            text += ". The test directory starts empty, so copy your files there, as in --setup " +
                    shell_word(advice.copy);
        }
        return text;
    }
    Result<crash_model::Recording> shut_down() {
        Result<crash_model::Recording> recording = executor_.shut_down();
        if (recording) declined_ = recording->declined;
        return recording;
    }
    Result<Outcome> check(
        const crash_model::Image& disk, const sandbox::Layer& outside, const std::string& lines,
        std::uint64_t run) {
        ModelTrial trial(executor_, disk, outside);
        PROMTACT_TRY(trial.run_checker(run, lines));
        declined_ = trial.first->recording.declined;
        read_ = trial.first->recording.read;
        if (plan_.test) left_ = trial.first->recording.end();
        return trial.first->outcome;
    }

    // The end of the run cannot show this, because a program may remove such a file when it closes.
    Result<void> find_discarded_files() {
        const Scenario& scenario = *first_.scenario;
        crash_model::Index point = scenario.model.size();
        if (executor_.backend().abilities().steps_stores || plan_.checker.empty()) return {};
        while (point > 0 && !scenario.model.op(point - 1).mapped)
            --point;
        if (point == 0) return {};
        ModelTrial trial(
            executor_, scenario.model.image({point}), scenario.outside.layers.at(point));
        PROMTACT_TRY(trial.run_checker(scenario.run, scenario.lines(point)));
        const crash_model::Recording& recovery = trial.first->recording;
        for (const crash_model::Op& op : recovery.ops) {
            const bool drops = op.call == crash_model::Call::truncate;
            if (drops && recovery.start.tree.contains(op.inode) &&
                !recovery.read.contains(op.inode))
                first_.discarded.insert(recovery.start.tree.path_of(op.inode));
        }
        return {};
    }

    Step use_built_in_check(const crash_model::Recording& recording) {
        OldOrNew& files =
            subject_.files.emplace(OldOrNew{.old = start_, .fresh = end_, .ignored = plan_.ignore});
        files.find_roles(recording);
        const auto warn = [&](const char* text, const auto& names) {
            if (!names.empty()) report_.warnings.push_back(text + strings::joined(names));
        };
        const auto skipped = files.by_products();
        warn("logs may have only their first new lines until the command ends: ", files.logs);
        std::vector<std::string> changed = files.changed_files();
        const bool ignores_data = std::ranges::any_of(
            changed, [&](const std::string& path) { return files.ignores(path); });
        std::vector<std::string> unused = plan_.ignore;
        std::erase_if(unused, [&](const std::string& glob) {
            const auto matches = [&](const std::string& path) { return glob_matches(glob, path); };
            return glob.starts_with('/') || std::ranges::any_of(changed, matches);
        });
        warn("--ignore matches no changed file below {data}: ", unused);
        const auto outside = subject_.ledger.changed_data(subject_.after_setup, outside_);
        if (!outside.empty()) first_.doubts.push_back(data_outside(plan_, outside));
        std::erase_if(changed, [&](const std::string& path) {
            return skipped.contains(path) || files.ignores(path);
        });
        if (changed.empty() && ignores_data)
            return Observation{Seen::nothing_to_test, "--ignore covers every changed file"};
        report_.control_caught = files.check(start_.tree, true).failed();
        if (report_.control_caught) return {};
        return Observation{
            Seen::nothing_to_test, "the command changed no file's content; give a checker"};
    }

    Result<void> seed_volumes() {
        const std::filesystem::path scratch = std::filesystem::path(work_directory) / "seed";
        std::error_code ignored;
        std::filesystem::create_directory(scratch, ignored);
        const Result<void> seeded = seed_disk(plan_, scratch);
        auto image =
            seeded ? crash_model::read_image(scratch, "data", plan_.memory_bytes) : seeded.error();
        std::filesystem::remove_all(scratch, ignored);
        PROMTACT_TRY_ASSIGN(start_, std::move(image));
        return {};
    }

    Step set_up() {
        if (!plan_.volumes.empty()) PROMTACT_TRY(seed_volumes());
        if (plan_.setup.empty()) return {};
        PROMTACT_TRY(executor_.boot(start_, subject_.after_setup));
        PROMTACT_TRY_ASSIGN(const Outcome outcome, executor_.run(Role::setup, 0));
        PROMTACT_TRY_ASSIGN(const crash_model::Recording recording, shut_down());
        if (outcome.failed()) return broken(outcome);
        start_ = recording.end();
        subject_.after_setup = executor_.take_outside().layers.last();
        return {};
    }

    Step record_command() {
        PROMTACT_TRY(executor_.boot(start_, subject_.after_setup, {.races = true, .stacks = true}));
        PROMTACT_TRY_ASSIGN(const Outcome outcome, executor_.run(Role::command, 0));
        executor_.backend().add(crash_model::Call::acknowledge, success_line);
        PROMTACT_TRY_ASSIGN(crash_model::Recording recording, shut_down());
        if (outcome.failed()) return broken(outcome);
        first_.scenario.emplace(
            Scenario{.model = {std::move(recording), plan_.sector_bytes}, .run = 0});
        return {};
    }

    Step record_test() {
        PROMTACT_TRY(executor_.boot(start_, {}, {.races = true, .stacks = true}));
        PROMTACT_TRY_ASSIGN(const Outcome outcome, executor_.run(Role::command, 1));
        PROMTACT_TRY_ASSIGN(crash_model::Recording recording, shut_down());
        if (outcome.failed()) return broken(outcome);
        if (executor_.backend().status().lines == 0) {
            return Observation{
                Seen::nothing_to_test,
                "the test wrote no line to $PROMTACT_ACK. It may have been skipped, not selected, "
                "or cached (go test needs -count=1)",
                last_lines(executor_.log(Role::command))};
        }
        first_.said_done = executor_.backend().test_said_done();
        start_ = recording.start;
        first_.scenario.emplace(Scenario{.model = {std::move(recording), plan_.sector_bytes}});
        return {};
    }

    // The negative control comes last, when a runner has had its chance to cache a success.
    Step controls_of_test() {
        PROMTACT_TRY_ASSIGN(
            const Outcome fixture, check(start_, first_.scenario->outside.layers.at(0), "", 1));
        if (fixture.failed()) {
            return blame(
                Seen::broken, fixture,
                fixture.symptom + " on the files of the fixture. It must accept them while "
                                  "$PROMTACT_ACKED is empty");
        }
        const auto cpu_before = cpu_of_children();
        PROMTACT_TRY_ASSIGN(const Outcome ended, check(end_, outside_, lines_, 1));
        first_.check_cpu = cpu_of_children() - cpu_before;
        first_.read = read_;
        if (ended.failed()) {
            return blame(
                Seen::broken, ended,
                ended.symptom + " on the files that the test left, before any crash. If its "
                                "clean-up deletes them, write a line to $PROMTACT_DONE first");
        }
        if (const crash_model::Image checked = left_; !same_files(checked.tree, end_.tree)) {
            PROMTACT_TRY_ASSIGN(const Outcome again, check(checked, outside_, lines_, 1));
            if (again.failed()) {
                return blame(
                    Seen::broken, again,
                    again.symptom + " when it ran a second time, before any crash. It must "
                                    "accept what it wrote itself; if it does, opening the store "
                                    "damages it");
            }
        }
        PROMTACT_TRY_ASSIGN(const Outcome undone, check(start_, outside_, lines_, 1));
        report_.control_caught = undone.failed();
        if (undone.failed()) return {};
        return Observation{
            Seen::blind_checker,
            "the checker accepted a disk that had lost all since the fixture. It may have been "
            "skipped, not selected, or cached. It must look in $PROMTACT_DATA for every line of "
            "$PROMTACT_ACKED",
            last_lines(executor_.log(Role::checker))};
    }

    Step record_writer(bool preview) {
        using namespace std::chrono_literals;
        using std::chrono::nanoseconds;
        const Enough brief{64, 100ms, 1s};
        // The whole recording is enough to meet twice what happens once in 500 writes.
        first_.enough = plan_.quick ? brief : Enough{1200, 1s, 5s};
        first_.enough.least = std::max<nanoseconds>(first_.enough.least, plan_.load);
        first_.enough.most = std::max<nanoseconds>(first_.enough.most, plan_.load);
        first_.enough.grace = current_grace();
        crash_model::RecordOptions options{.races = true, .stacks = true};
        if (plan_.load <= 1s) options.enough_lines = recorded_lines_max;
        if (plan_.load <= 1s) options.enough_operations = crash_model::operations_max / 10;
        PROMTACT_TRY(executor_.boot(start_, subject_.after_setup, options));
        // A writer that ends by itself this early is recorded only once.
        PROMTACT_TRY_ASSIGN(
            const Outcome outcome, executor_.write(1, "", preview ? brief : first_.enough));
        const bool silent = executor_.backend().status().lines == 0;
        PROMTACT_TRY_ASSIGN(crash_model::Recording recording, shut_down());
        if (outcome.code.value_or(0) != 0) return broken(outcome);
        if (silent) {
            return blame(
                Seen::nothing_to_test, outcome,
                (outcome.code ? "the writer ended without acknowledging anything"
                              : outcome.symptom) +
                    ". It must print and flush one line for each durable write");
        }
        first_.scenario.emplace(Scenario{.model = {std::move(recording), plan_.sector_bytes}});
        first_.stopped = !outcome.code;
        if (!preview || !first_.stopped) look_for_buffering(first_.scenario->model);
        return {};
    }

    // A line that is printed late hides a sync that comes late.
    void look_for_buffering(const crash_model::Model& model) {
        std::uint64_t batches = 0;
        std::uint64_t syncs = 0;
        for (crash_model::Index index = 0; index < model.size(); ++index) {
            const bool follows =
                index > 0 && model.op(index - 1).call == crash_model::Call::acknowledge;
            if (model.op(index).call == crash_model::Call::acknowledge && !follows) ++batches;
            if (model.op(index).syncs()) ++syncs;
        }
        if (model.acknowledged(model.size()) < 32 * batches || syncs < 16 * batches) return;
        first_.doubts.push_back(
            {.seen = Seen::undecided,
             .text = "the writer's lines came in large batches with many syncs between them, so "
                     "its output seems to be buffered. It must flush each line at once. If it "
                     "commits a whole batch together, print one line for the batch",
             .item = "program"});
    }

    // A checker that accepts nothing at all is broken. One that rejects only the end of the run
    // has found something.
    Step positive_controls() {
        const Scenario& scenario = *first_.scenario;
        PROMTACT_TRY_ASSIGN(
            const Outcome unused, check(start_, subject_.after_setup, "", scenario.run));
        subject_.accepts_unused_disk = !unused.failed();
        if (unused.failed() && subject_.runs_once()) {
            return blame(
                Seen::broken, unused,
                unused.symptom +
                    " on the files of the setup. With empty input it must accept them" +
                    correct_paths(Role::checker));
        }
        const auto cpu_before = cpu_of_children();
        PROMTACT_TRY_ASSIGN(const Outcome ended, check(end_, outside_, lines_, scenario.run));
        first_.check_cpu = cpu_of_children() - cpu_before;
        first_.read = read_;
        if (!ended.failed()) return {};
        if (subject_.runs_once() || could_not_run(ended.code) || !ended.code) return broken(ended);
        if (unused.failed()) {
            const crash_model::Index early = scenario.first_line();
            PROMTACT_TRY_ASSIGN(
                const Outcome begun, check(
                                         scenario.model.image({early}),
                                         scenario.outside.layers.at(early), "", scenario.run));
            PROMTACT_TRY_ASSIGN(const Outcome unasked, check(end_, outside_, "", scenario.run));
            if (begun.failed() && unasked.failed()) return broken(ended);
        }
        first_.failing = FailingState{&scenario, {scenario.model.size()}, Check::checker, ended};
        // The kill may have hit a window, which must not hide what comes after a restart.
        while (scenario.model.op(settled_ - 1).call != crash_model::Call::acknowledge)
            --settled_;
        end_ = scenario.model.image({settled_});
        outside_ = scenario.outside.layers.at(settled_);
        PROMTACT_TRY_ASSIGN(const Outcome at_line, check(end_, outside_, lines_, scenario.run));
        first_.sound = !at_line.failed();
        return {};
    }

    Step lose_the_command() {
        PROMTACT_TRY_ASSIGN(const Outcome undone, check(start_, outside_, lines_, 0));
        report_.control_caught = undone.failed();
        if (undone.failed()) return {};
        if (plan_.promise == Promise::durable) {
            first_.doubts.push_back(
                {Seen::blind_checker,
                 "the checker accepted the old files after the command had succeeded. It must "
                 "reject them when its input is the line \"exit 0\". If a crash may undo the "
                 "command, give --promise atomic"});
            return {};
        }
        // A checker of consistency alone must at least notice that the changed files are damaged.
        const crash_model::Model& model = first_.scenario->model;
        crash_model::Image damaged = end_;
        bool reads_changes = false;
        for (crash_model::Index index = 0; index < model.size(); ++index) {
            const crash_model::Inode inode = model.op(index).inode;
            if (!model.op(index).mutates() || !S_ISREG(end_.tree[inode].attributes.mode)) continue;
            damaged.tree.edit(inode).content.erase(0, UINT64_MAX);
            reads_changes = reads_changes || first_.read.contains(inode);
        }
        PROMTACT_TRY_ASSIGN(const Outcome zeroed, check(damaged, outside_, lines_, 0));
        report_.control_caught = zeroed.failed();
        if (zeroed.failed()) return {};
        // The program may rebuild them from its other files, as it does a cache.
        end_.tree.walk([&](const std::string&, crash_model::Inode, std::string_view,
                           crash_model::Inode inode) {
            if (S_ISREG(end_.tree[inode].attributes.mode))
                damaged.tree.edit(inode).content.erase(0, UINT64_MAX);
        });
        PROMTACT_TRY_ASSIGN(const Outcome wiped, check(damaged, outside_, lines_, 0));
        report_.control_caught = reads_changes && wiped.failed();
        if (report_.control_caught) {
            report_.warnings.emplace_back(
                "the checker reads the command's files, but accepts zeros there while the others "
                "are intact. That is right only if the program rebuilds them");
        } else {
            first_.doubts.push_back(
                {Seen::blind_checker, "the checker accepted files that were filled with zeros"});
        }
        return {};
    }

    // The checker must notice that the writer's latest run is lost.
    Step lose_a_run() {
        std::string lines = lines_;
        if (plan_.cuts_per_disk > 1 && first_.sound) {
            Enough some{
                std::min<std::uint64_t>(first_.enough.lines, 200), {}, few_lines(plan_).most};
            some.grace = some.most * (first_.enough.grace / std::chrono::seconds(5));
            ModelTrial trial(executor_, end_, outside_);
            PROMTACT_TRY_ASSIGN(const Outcome again, trial.run_writer(2, lines, some));
            subject_.restarts = !again.failed();
            if (again.failed()) {
                first_.doubts.push_back(blame(
                    Seen::broken, again,
                    again.symptom + " when it was restarted with nothing lost. If it cannot "
                                    "continue on existing data, use --cuts-per-disk 1"));
            } else {
                outside_ = trial.first->outside.layers.at(trial.first->recording.ops.size());
                first_.reopening.emplace(subject_.recovery(
                    {&*first_.scenario, {settled_}, Check::restart}, *std::move(trial.first)));
            }
        }
        const bool twice = lines != lines_;
        PROMTACT_TRY_ASSIGN(
            const Outcome lost, check(twice ? end_ : start_, outside_, lines, twice ? 2 : 1));
        report_.control_caught = lost.failed();
        if (!lost.failed()) first_.doubts.push_back({Seen::blind_checker, missed_a_lost_run});
        return {};
    }

    Executor& executor_;
    Subject& subject_;
    const Plan& plan_;
    FirstRun& first_;
    Report& report_;
    crash_model::Image start_ = empty_disk();
    crash_model::Index settled_ = 0; // the point of end_
    crash_model::Image end_{};
    sandbox::Layer outside_{}; // after the latest run; a control loses only what a cut can
    std::string lines_{};
    // Of the latest command:
    std::string declined_{};
    std::set<crash_model::Inode> read_{};
    crash_model::Image left_{}; // only for a test
};

} // namespace

Step run_setup(Executor& executor, Subject& subject, Report& report) {
    FirstRun none;
    return FirstRunner(executor, subject, none, report).prepare();
}

Step record_first_run(Executor& executor, Subject& subject, FirstRun& first, Report& report) {
    return FirstRunner(executor, subject, first, report).run(false);
}

Step record_preview(Executor& executor, Subject& subject, FirstRun& first, Report& report) {
    PROMTACT_ASSERT(!subject.runs_once());
    return FirstRunner(executor, subject, first, report).run(true);
}

} // namespace promtact::powercut
