// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <tuple>
#include <utility>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "confirm/real_failures_internal.hpp"
#include "explain/baseline_internal.hpp"
#include "explain/explainer_internal.hpp"
#include "explain/findings_internal.hpp"
#include "explore/explorer_internal.hpp"
#include "search_internal.hpp"

namespace promtact::powercut {
namespace {

// Each executor builds its own sandbox, and a default search has only a few hundred states.
constexpr JobCost executor_cost{
    .memory_mib = 256, .descriptors = 64, .descriptors_per_mount = 4, .jobs_max = 16};

// A cut that left every name as it was has not done its harm by losing one.
bool changed_only_content(const Failure& cut) {
    using Kind = block::FileChange::Kind;
    return cut.changes && std::ranges::all_of(cut.change_kinds, [](Kind kind) {
               return kind == Kind::content || kind == Kind::partly_compared;
           });
}

class Search {
  public:
    Search(Session& session, Subject subject, bool aims)
        : session_(session), subject_(std::move(subject)), aims_(aims) {}

    Step run() {
        Step ending = record();
        if (ending || session_.failed()) {
            ending = conclude(ending ? explore() : ending);
        } else {
            report_.causes.clear();
        }
        if (options_.interrupted() && report_.new_entries.empty())
            report_.new_entries = entries_for(accepted_.adopted(), {});
        for (const Executor& executor : executors_) {
            const Result<void> fair = executor.conclude(report_, session_.evidence);
            if (fair) continue;
            Error error = fair.error();
            if (const Observation* seen = ending.observation()) {
                error.context += "\nafter that, " + seen->text + "\n" + quoted_output(seen->output);
                error.context.pop_back();
            }
            ending = error;
        }
        return ending;
    }

  private:
    Step record() {
        const bool is_new = plan_.write_accept && file_kind(plan_.accept) == FileKind::absent;
        PROMTACT_TRY_ASSIGN(accepted_, AcceptedCauses::load(is_new ? "" : plan_.accept));
        if (plan_.write_accept) accepted_.adopt_new_causes();
        options_.progress(0, "recording");
        const std::uint64_t jobs = plan_.jobs > 0 ? plan_.jobs : jobs_within_limits(executor_cost);
        while (executors_.empty() ||
               (executors_.size() < jobs && executors_[0].backend().abilities().parallel)) {
            PROMTACT_TRY_ASSIGN(
                Executor executor, Executor::create(plan_, options_, subject_.ledger));
            executors_.push_back(std::move(executor));
        }
        explainer_.emplace(session_, subject_, executors_[0], accepted_);
        PROMTACT_TRY(run_setup(executors_[0], subject_, report_));
        if (is_thorough()) {
            Step recorded = record_preview(executors_[0], subject_, preview_, report_);
            first_ = &preview_;
            if (!preview_.stopped || recorded.host_error() != nullptr) return recorded;
            // A few lines cannot tell a broken checker or a stray line from a bug.
            if (recorded && preview_.sound) PROMTACT_TRY(check_preview());
            options_.progress(0, "recording");
        }
        PROMTACT_TRY(record_first_run(executors_[0], subject_, whole_, report_));
        first_ = &whole_;
        return {};
    }

    // A preview and a long run would take longer than a small budget does.
    [[nodiscard]] bool is_thorough() const {
        return !plan_.quick && !subject_.runs_once() && !subject_.focus &&
               plan_.states.value_or(states_default) >= 200;
    }

    void start_explorer() {
        explainer_->compare_with(*first_->scenario);
        explorer_.emplace(subject_, *first_, explainer_->repairs());
    }

    // A store that lacks a sync in every commit fails within these, and a short recording shrinks
    // in few steps.
    Step check_preview() {
        constexpr std::uint64_t states = 8;
        start_explorer();
        const auto allows = [&](Lane lane, Depth depth) {
            return !options_.interrupted() && explorer_->spent.states < states &&
                   depth < Depth::repeat && lane.phase == Phase::run && lane.checks_states() &&
                   is_wanted(plan_, lane.hazard());
        };
        PROMTACT_TRY_ASSIGN(const auto failing, run_explorer(allows));
        return failing ? follow(*failing) : Step{};
    }

    // A late check among several jobs must be repeated alone anyway, so it is ended early. A single
    // job just waits, and so do checks that could leave shared files half changed.
    Result<std::optional<FailingState>> run_explorer(const Schedule::Allows& allows) {
        const std::chrono::nanoseconds usual = executors_[0].usual_limit();
        explorer_->state_limit = explorer_->fault_limit =
            explainer_->is_impatient() ? std::optional(usual) : std::nullopt;
        if (!explainer_->is_impatient() && executors_.size() > 1 && plan_.share.empty())
            explorer_->state_limit = usual + std::chrono::seconds(2);
        return explorer_->run(executors_, allows);
    }

    // Only the whole timeout tells a hang from a slow recovery.
    Step follow_late_check(FailingState failing) {
        const auto rest = explainer_->repairs().apply(*failing.scenario, failing.crash);
        if (!rest) return {};
        failing.crash = *rest;
        Executor& executor = executors_[0];
        options_.progress(explorer_->spent.states, "crash states; waiting for a late check");
        if (explainer_->is_impatient()) executor.first_limit = executor.usual_limit();
        Result<Outcome> again = subject_.test(executor, failing);
        executor.first_limit.reset();
        PROMTACT_TRY_ASSIGN(failing.outcome, std::move(again));
        if (failing.outcome.failed()) return explainer_->explain(failing);
        if (failing.restarted == nullptr) return {};
        return follow_late_check({failing.restarted, {failing.restarted->model.size()}});
    }

    Step follow(const FailingState& failing) {
        if (failing.outcome.hasty) return follow_late_check(failing);
        const bool interrupted_before = options_.interrupted();
        options_.progress(explorer_->spent.states, "crash states; shrinking");
        Step ending = repeat_and_explain(failing);
        if (!interrupted_before && options_.interrupted() && report_.causes.empty()) {
            report_.warnings.push_back(
                failing.outcome.symptom + " on a crash state, but the interrupt came before its "
                                          "cause was found. Repeat this command");
        }
        return ending;
    }

    Step repeat_and_explain(const FailingState& failing) {
        PROMTACT_TRY_ASSIGN(const bool repeated, fails_alone(failing));
        if (repeated) return explainer_->explain(failing);
        if (failing.restarted == nullptr) return use_one_job(failing.outcome);
        // A writer need not do the same twice, but its recording still has the rejected files.
        PROMTACT_ASSERT(failing.restarted->parent == failing.scenario);
        return follow(
            {failing.restarted,
             {failing.restarted->model.size()},
             Check::checker,
             failing.outcome});
    }

    Step add_long_run(const Budget& budget) {
        if (wants_long_run()) {
            PROMTACT_TRY_ASSIGN(
                auto run, record_long_run(executors_[0], subject_, *first_, report_));
            // A third of the time has passed, so that says how many states a duration is worth.
            if (run) {
                // A recovery from a crash may take longer than that check did.
                for (Executor& executor : executors_)
                    executor.timeout = std::max(executor.timeout, 4 * run->check_time);
                explorer_->add_long_run(
                    *std::move(run), plan_.time ? 3 * explorer_->spent.states : budget.states());
            }
        }
        long_run_waits_ = false;
        return {};
    }

    // A portability risk or an unsafe first start leaves open whether the store keeps its data on
    // Linux, which is what most users came to learn.
    [[nodiscard]] bool wants_long_run() const {
        const auto decides = [this](const Finding& cause) {
            return fails_the_run(plan_, cause) && *cause.hazards.begin() != Hazard::posix &&
                   cause.harm != Harm::unusable;
        };
        return long_run_waits_ &&
               (plan_.keep_going || std::ranges::none_of(report_.causes, decides));
    }

    // The everyday work has the first third of the budget to itself.
    [[nodiscard]] bool is_long_run_due(const Budget& budget, const Spent& spent) const {
        return long_run_waits_ && (spent.states >= std::min(budget.states(), states_default) / 3 ||
                                   spent.errors >= budget.errors() / 3 ||
                                   (plan_.time && spent.time >= *plan_.time / 3));
    }

    [[nodiscard]] std::vector<Observation> doubts() {
        std::vector<Observation> all = first_->doubts;
        std::erase_if(all, [&](const auto& one) { return aims_ && one.seen != Seen::undecided; });
        if (const auto doubt = explorer_->outside_control.doubt()) all.push_back(*doubt);
        return all;
    }

    // The search goes on, because it may still find a failure.
    void announce_doubts() {
        if (subject_.focus) return;
        for (const Observation& doubt : doubts())
            session_.announce(doubt.text);
        for (const Untested& one : report_.untested)
            session_.announce(one.reason);
    }

    // The default budget grows with the program's call sites, so it has no total.
    void show_progress(const Budget& budget, const Spent& spent) const {
        const bool errors = spent.stage == Stage::errors;
        std::string activity = errors ? "I/O errors" : "crash states";
        if (plan_.states || (plan_.quick && !plan_.time)) {
            const std::uint64_t total = errors ? budget.errors() : budget.states();
            activity = "of at most " + std::to_string(total) + " " + activity;
        }
        options_.progress(errors ? spent.errors : spent.states, activity);
    }

    Step explore() {
        start_explorer();
        const Stage first_wanted = is_wanted(plan_, Hazard::kill) ? Stage::states : Stage::errors;
        const std::size_t jobs = executors_.size();
        for (const Stage stage : {Stage::states, Stage::errors, Stage::last_states}) {
            long_run_waits_ =
                stage == first_wanted && is_thorough() && needs_long_run(plan_, *first_);
            PROMTACT_TRY(spend(stage));
            if (executors_.size() < jobs) return explore();
            if (subject_.focus) break;
            if (!needs_real_failure(plan_) || stage != Stage::states) continue;
            if (session_.failed() || !any_loss_counts(plan_, report_)) continue;
            PROMTACT_TRY(cut_after_rare_operations(
                session_, subject_, *first_->scenario,
                [&](const FailingState& failing) { return explainer_->explain(failing); }));
        }
        return {};
    }

    Step spend(Stage stage) {
        constexpr std::uint64_t guesses_max = 10;
        const Budget budget{plan_, state_budget(first_->check_cpu)};
        Spent& spent = explorer_->spent;
        PROMTACT_ASSERT(spent.stage <= stage);
        spent.stage = stage;
        spent.time = {};
        const std::size_t jobs = executors_.size();
        if (stage == Stage::states)
            PROMTACT_TRY(explorer_->add_stepped_runs(executors_[0], report_));
        if (stage == Stage::errors)
            PROMTACT_TRY(explorer_->add_access_faults(executors_[0], report_));
        const auto allows = [&](Lane lane, Depth depth) {
            announce_doubts();
            show_progress(budget, spent);
            return !options_.interrupted() && !is_long_run_due(budget, spent) &&
                   budget.allows(spent, lane, depth);
        };
        for (std::uint64_t attempts = 0;
             !subject_.focus || (!session_.failed() && attempts < guesses_max); ++attempts) {
            note_causes(spent);
            if (stage == Stage::errors)
                PROMTACT_TRY(explorer_->add_later_access_faults(executors_[0]));
            PROMTACT_TRY_ASSIGN(const auto failing, run_explorer(allows));
            if (!failing && (!long_run_waits_ || options_.interrupted())) break;
            PROMTACT_TRY(failing ? follow(*failing) : add_long_run(budget));
            if (executors_.size() < jobs) return {};
        }
        return options_.interrupted() ? Observation{Seen::interrupted, "interrupted"} : Step{};
    }

    void note_causes(Spent& spent) const {
        spent.failed = session_.failed();
        spent.causes = report_.causes.size();
        for (const Finding& cause : report_.causes) {
            spent.failed_rows.insert(cause.hazards.begin(), cause.hazards.end());
            const bool doubted = cause.confirmed_on.empty() && !cause.not_confirmed_on.empty();
            if (cause.harm == Harm::destroyed && !doubted) spent.grave = true;
        }
    }

    // Commands that share a file outside {data} disturb each other.
    Result<bool> fails_alone(const FailingState& failing) {
        Executor& executor = executors_[0];
        if (failing.outcome.stuck() && executors_.size() == 1) // it has hung alone already
            executor.first_limit = executor.usual_limit();
        Result<Outcome> again = Outcome{};
        for (int tries = 0; tries < 3 && again && !again->failed(); ++tries)
            again = subject_.test(executor, failing);
        executor.first_limit.reset();
        if (!again) return again.error();
        return again->failed();
    }

    Step use_one_job(const Outcome& outcome) {
        if (executors_.size() == 1) {
            return Observation{
                Seen::broken,
                outcome.symptom + " on a crash state, and then succeeded on it 3 times. It must "
                                  "depend only on {data}",
                outcome.output};
        }
        report_.warnings.push_back(
            outcome.symptom + " beside another job but not alone, so the search began again with "
                              "one. Let the commands share no file, or use --jobs 1");
        while (executors_.size() > 1)
            executors_.pop_back();
        return {};
    }

    static std::string obstacle_of(const Step& ending) {
        PROMTACT_ASSERT(!ending);
        const Error* error = ending.host_error();
        return error != nullptr ? describe(*error) : ending.observation()->text;
    }

    Step conclude(Step ending) {
        Tallies& tallies = session_.evidence.tallies = explorer_->summarise(report_);
        if (subject_.focus) return ending;
        const bool complete = static_cast<bool>(ending);
        const bool in_errors = explorer_->spent.stage != Stage::states;
        for (const Hazard hazard : all_hazards) {
            const bool finished =
                complete || (in_errors && including(Hazard::kill).contains(hazard));
            if (!finished || !first_->doubts.empty()) tallies[row_of(hazard)] = {};
        }
        session_.evidence.observations.append_range(doubts());
        if (!complete && in_errors && !options_.interrupted()) {
            const std::string why = "I/O errors were tested only in part: " + obstacle_of(ending);
            report_.untested.push_back(
                {"io-errors", why + ". --failed-syncs false leaves them out"});
            ending = needs_real_failure(plan_) ? Step{} : Observation{Seen::broken, why};
        }
        if (first_->stopped && !is_thorough()) report_.left_out.emplace_back("long-run");
        order_causes();
        const bool failed = session_.failed();
        const auto has_cases = [](const Gap& gap) { return gap.total > 0; };
        const bool cases_left = std::ranges::any_of(report_.not_reached, has_cases);
        if (failed && !complete) {
            report_.warnings.push_back(
                options_.interrupted() ? "the search was interrupted, so there may be more causes"
                                       : "the search could not go on, so there may be more causes" +
                                             (in_errors ? "" : ": " + obstacle_of(ending)));
        } else if (failed && cases_left && !plan_.keep_going) {
            report_.warnings.emplace_back(
                "the search stopped early; --keep-going looks for more causes");
        } else if (complete && !plan_.quick) {
            accepted_.report_stale(report_);
        }
        accepted_.report_renamed(report_);
        if (failed) return {}; // whatever went wrong while looking for more
        if (cases_left && complete && !plan_.quick) {
            report_.warnings.emplace_back(
                "not every case was reached; raise --duration or --states");
            report_.routine_warnings.emplace_back(
                report_.warnings.back(), "not every case (raise --states)");
        }
        warn_of_risks();
        if (ending && !accepted_.adopted().empty()) return list_new_entries();
        return ending;
    }

    Result<void> list_new_entries() {
        GeneratedNames names;
        names.add_run(first_->scenario->model);
        // The name that a cause blames may come up only once in a run.
        for (int runs = subject_.runs_once() ? 4 : 2; runs > 0; --runs) {
            PROMTACT_TRY_ASSIGN(
                const auto again,
                record_fault(executors_[0], subject_, *first_, {&*first_->scenario}));
            PROMTACT_ASSERT(again.has_value());
            names.add_run(again->scenario.model);
        }
        report_.new_entries = entries_for(accepted_.adopted(), names);
        return {};
    }

    void order_causes() {
        if (subject_.files)
            report_.causes.append_range(find_leftovers(subject_, *first_->scenario, accepted_));
        std::ranges::stable_sort(report_.causes, {}, [this](const Finding& cause) {
            const Impact impact = explainer_->impact_of(cause);
            return std::tuple(
                !fails_the_run(plan_, cause), cause.confirmed_on.empty(), !impact.read,
                mildness(cause.harm), UINT64_MAX - impact.bytes);
        });
        if (subject_.files && session_.failed() && !report_.causes.empty() &&
            report_.causes[0].acknowledged == 0) {
            report_.warnings.emplace_back(
                "only the files' bytes were compared. If the program repairs them when it opens "
                "them, as a database does, give a --checker");
        }
    }

    [[nodiscard]] std::string risk_text(const Finding& risk) const {
        if (!plan_.survives.empty()) return hazard_text(risk) + " fails, because ";
        return plan_.linux_only ? "POSIX permits a loss that ext4, XFS and btrfs do not: "
                                : "--fs posix fails, because ";
    }

    void warn_of_risks() {
        std::vector<std::string>& warnings = report_.warnings;
        report_.risks = std::exchange(report_.causes, {});
        bool named = false; // a missing sync
        for (const Finding& risk : report_.risks) {
            if (risk.harm == Harm::leftover) {
                warnings.push_back(
                    "a crash can leave a leftover, but loses nothing by that: " + risk.output);
                continue;
            }
            named = named || risk.phase < Phase::after_failed_sync;
            warnings.push_back(risk_text(risk) + risk.explanation + "; " + risk.remedy);
        }
        // The model has lost everything else, but without a checker nobody looks at attributes.
        const bool real = needs_real_failure(plan_);
        if (named || !any_loss_counts(plan_, report_) || (!real && !subject_.files)) return;
        std::vector<std::string> unsynced =
            unsynced_at_acknowledgements(first_->scenario->model, first_->read, !real);
        unsynced.resize(std::min<std::size_t>(unsynced.size(), 3));
        warnings.insert(warnings.end(), unsynced.begin(), unsynced.end());
    }

    Session& session_;
    const Plan& plan_ = session_.plan;
    const RunOptions& options_ = session_.options;
    Report& report_ = session_.report;
    Subject subject_;
    bool aims_;
    std::vector<Executor> executors_{};
    FirstRun preview_{};
    FirstRun whole_{};
    const FirstRun* first_ = nullptr; // the latest of those two
    bool long_run_waits_ = false;
    AcceptedCauses accepted_{};
    std::optional<Explainer> explainer_{};
    std::optional<Explorer> explorer_{};
};

} // namespace

Step search(Session& session, bool aims) {
    return Search(session, {session.plan, session.ledger}, aims).run();
}

Result<void> explain_failure(Session& session, const std::set<std::string>& changed) {
    Report& report = session.report;
    PROMTACT_ASSERT(report.failure.has_value());
    Plan narrow = session.plan;
    narrow.posix = narrow.keep_going = narrow.write_accept = false;
    narrow.accept.clear();
    narrow.file_systems = {report.failure->file_system};
    if (narrow.states != 0U) narrow.states.reset();
    narrow.survives.clear();
    Session inner{narrow, session.options, session.ledger};
    Report& found = inner.report;
    const bool only_content =
        changed_only_content(*report.failure) &&
        (!report.unchecked_cut || changed_only_content(*report.unchecked_cut));
    const Step ending = Search(
                            inner,
                            {.plan = narrow,
                             .ledger = session.ledger,
                             .focus = changed,
                             .focus_on_content = only_content},
                            false)
                            .run();
    const Error* error = ending.host_error();
    if (error != nullptr && error->code == Errc::invalid_argument) return *error;
    const auto unconfirmed = [](const Finding& finding) { return finding.confirmed_on.empty(); };
    if (!std::ranges::all_of(found.causes, unconfirmed)) std::erase_if(found.causes, unconfirmed);
    for (Finding& finding : found.causes)
        finding.matches_cut = !finding.lost.empty();
    report.causes = std::move(found.causes);
    if (!report.states && !report.causes.empty()) report.states = found.states;
    return {};
}

} // namespace promtact::powercut
