// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include <promtact/base/cores.hpp>
#include <promtact/base/error_text.hpp>

#include "confirm/confirm_internal.hpp"
#include "explain/findings_internal.hpp"
#include "explain/source_internal.hpp"
#include "explain/stray_line_internal.hpp"
#include "explore/explorer_internal.hpp"
#include "report/saved_case_internal.hpp"
#include "search_internal.hpp"
#include "trial/first_run_internal.hpp"

namespace promtact::durability {
namespace {

using std::chrono::steady_clock;

constexpr std::uint64_t shrink_checks_max = 300;

// A cut that left every name as it was has not done its harm by losing one.
bool changed_only_content(const Failure& cut) {
    using Kind = powercut::FileChange::Kind;
    return cut.changes && std::ranges::all_of(cut.change_kinds, [](Kind kind) {
               return kind == Kind::content || kind == Kind::partly_compared;
           });
}

bool drops_data(const posix::Cause& cause) {
    return cause.kind == posix::CauseKind::failed_sync ||
           cause.kind == posix::CauseKind::trusted_cache;
}

class Search {
  public:
    Search(
        const Plan& plan, const RunOptions& options, OutsideLedger& ledger, bool real,
        Report& report, std::optional<std::set<std::string>> focus = {}, bool only_content = false)
        : plan_(plan), options_(options), real_(real),
          report_(report), subject_{
                               .plan = plan,
                               .ledger = ledger,
                               .focus = std::move(focus),
                               .focus_on_content = only_content} {}

    Step run() {
        Step ending = record_and_explore();
        for (const Station& station : stations_)
            station.report_differences(report_);
        return ending;
    }

  private:
    Step record_and_explore() {
        PROMTACT_TRY_ASSIGN(accepted_, AcceptedCauses::load(plan_.accept));
        options_.progress(0, "recording");
        const std::uint64_t jobs =
            plan_.jobs > 0 ? plan_.jobs : std::min<std::uint64_t>(usable_cores(), 256);
        while (stations_.size() < jobs) {
            PROMTACT_TRY_ASSIGN(Station station, Station::create(plan_, options_, subject_.ledger));
            stations_.push_back(std::move(station));
        }
        PROMTACT_TRY(record_first_run(stations_[0], subject_, first_, report_));
        explorer_.emplace(subject_, *first_.scenario, first_.enough);
        Step explored = first_.lead ? investigate(*first_.lead) : Step{};
        if (explored) explored = explore();
        const Coverage covered = coverage();
        const bool cut_short = settled() && !covered.essential;
        report_.states = explorer_->counts();
        report_.states->writer_stopped = first_.stopped;
        if (first_.lead) { // the end of the recording, which a control has checked
            ++report_.states->checked;
            ++report_.states->by_phase[static_cast<std::size_t>(Phase::run)];
            report_.states->groups_checked =
                std::max<std::uint64_t>(report_.states->groups_checked, 1);
        }
        if (subject_.focus) return explored;
        if (explored && real_ && !failed() && any_loss_counts(plan_, report_))
            explored = cut_after_rare_operations();
        if (explored && !first_.lead && !options_.interrupted()) inject_errors(!cut_short);
        // A failure stands, whatever went wrong while looking for more.
        if (options_.interrupted() && !failed()) return Conclusion{Verdict::invalid, "interrupted"};
        if (!explored && !failed()) return explored;
        if (subject_.files) report_.risks = find_leftovers(subject_, *first_.scenario, accepted_);
        if (options_.interrupted() || !explored) {
            report_.warnings.emplace_back(
                "the search was interrupted, so there may be more causes");
        } else if (cut_short || errors_left_) {
            report_.warnings.emplace_back(
                plan_.keep_going ? "the search stopped at its limit of 100 causes"
                                 : "the search stopped early; --keep-going looks for more causes");
        } else {
            accepted_.report_stale(report_);
        }
        return verdict(covered);
    }

    Step explore() {
        began_ = steady_clock::now();
        for (;;) {
            PROMTACT_TRY_ASSIGN(
                const auto lead, explorer_->run(stations_, [this] { return done(); }));
            if (!lead) break;
            // The budgets are for checking states, however long explaining one takes.
            const steady_clock::duration spent = steady_clock::now() - began_;
            PROMTACT_TRY(investigate(*lead));
            began_ = steady_clock::now() - spent;
        }
        return {};
    }

    [[nodiscard]] Coverage coverage() const {
        Coverage covered = explorer_->coverage(steady_clock::now() - began_);
        covered.budget = state_budget(first_.check_cpu);
        return covered;
    }

    [[nodiscard]] bool failed() const { return has_failed(real_, report_); }

    [[nodiscard]] bool settled() const {
        constexpr std::uint64_t guesses_max = 10;
        if (!subject_.focus) return is_settled(plan_, real_, report_, repeats_, coverage());
        return confirmed_causes(report_) > 0 || report_.causes.size() + repeats_ >= guesses_max;
    }

    bool done() {
        options_.progress(explorer_->checked(), "crash states");
        const Next next = next_step(plan_, real_, coverage());
        if (next == Next::fail_syncs) explorer_->prefer_failed_syncs();
        return options_.interrupted() || next == Next::stop || settled();
    }

    Result<Outcome> test(const Lead& lead, const posix::Crash& crash, posix::Index lines) {
        const Scenario& scenario = *lead.scenario;
        PROMTACT_TRY_ASSIGN(
            const Checked checked, subject_.test(
                                       stations_[0], scenario, lead.check, crash,
                                       subject_.promised(scenario, crash, lines)));
        return checked.outcome;
    }

    // Commands that share a file outside {data} disturb each other, so check again alone.
    Step repeat_alone(const Lead& lead, bool& repeated) {
        for (int tries = 0; tries < 3 && !repeated; ++tries) {
            PROMTACT_TRY_ASSIGN(const Outcome again, test(lead, lead.crash, lead.crash.point));
            repeated = again.failed();
        }
        if (repeated) return {};
        if (stations_.size() == 1) {
            report_.output = lead.outcome.output;
            return Conclusion{
                Verdict::error, lead.outcome.symptom +
                                    " on a crash state, and then succeeded on it "
                                    "3 times. It must depend only on {data}"};
        }
        report_.warnings.push_back(
            lead.outcome.symptom + " beside another job but not alone, so the search began again "
                                   "with one. Let the commands share no file, or use --jobs 1");
        while (stations_.size() > 1)
            stations_.pop_back();
        explorer_.emplace(subject_, *first_.scenario, first_.enough);
        return {};
    }

    // A loss of acknowledged data must not shrink to a known fault of the first start.
    [[nodiscard]] posix::Index shrink_floor(const Lead& lead) const {
        const Scenario& scenario = *lead.scenario;
        const bool needs_line =
            (!subject_.accepts_unused_disk && lead.check == Check::checker) ||
            (knows_first_start_ && scenario.model.acknowledged(lead.crash.point) > 0);
        return needs_line && scenario.earlier_lines.empty() ? scenario.first_line() : 0;
    }

    Result<posix::Cause> shrink(Lead& lead) {
        using namespace std::chrono_literals;
        const Scenario& scenario = *lead.scenario;
        std::map<posix::Crash, Outcome> failures;
        std::optional<Error> error;
        std::uint64_t checks = 0;
        Station& station = stations_[0];
        if (lead.outcome.stuck())
            station.timeout = std::min<std::chrono::nanoseconds>(plan_.timeout, 5s);
        const posix::Cause cause = posix::shrink(
            scenario.model, lead.crash, shrink_floor(lead),
            [&](const posix::Crash& crash, posix::Index lines) {
                if (error || ++checks > shrink_checks_max) return false;
                const Result<Outcome> outcome = test(lead, crash, lines);
                if (!outcome) error = outcome.error();
                if (outcome && lines == crash.point) failures[crash] = *outcome;
                return outcome && outcome->failed();
            });
        station.timeout = plan_.timeout;
        if (error) return *error;
        if (checks > shrink_checks_max)
            report_.warnings.emplace_back("shrinking stopped early, so a cause may be imprecise");
        // Once more, for the logs and with the whole timeout. Otherwise the crash stays as found.
        PROMTACT_TRY_ASSIGN(const Outcome last, test(lead, cause.crash, cause.crash.point));
        const auto known = failures.find(scenario.model.closed(cause.crash));
        if (last.failed() || known != failures.end())
            lead.outcome = last.failed() ? last : known->second;
        lead.crash = cause.crash;
        return cause;
    }

    Step investigate(Lead lead) {
        options_.progress(explorer_->checked(), "crash states; shrinking");
        // Another worker may have found this before its cause was known.
        const auto rest = explorer_->without_known_causes(*lead.scenario, lead.crash);
        if (!rest) return {};
        if (*rest != lead.crash) {
            lead.crash = *rest;
            PROMTACT_TRY_ASSIGN(lead.outcome, test(lead, lead.crash, lead.crash.point));
            if (!lead.outcome.failed()) return {};
        }
        bool repeated = false;
        PROMTACT_TRY(repeat_alone(lead, repeated));
        if (!repeated) return {};
        const Lead found = lead;
        const posix::Index floor = shrink_floor(found);
        PROMTACT_TRY_ASSIGN(posix::Cause cause, shrink(lead));
        PROMTACT_TRY(refuse_stray_line(stations_[0], subject_, *lead.scenario, cause));
        cause = posix::blame_error(lead.scenario->model, found.crash, cause);
        lead.crash = cause.crash;
        PROMTACT_TRY(list_cause(lead, cause));
        if ((plan_.accept.empty() && !plan_.keep_going) || settled()) return {};
        // The crash may have had a second cause.
        const bool differs =
            floor != shrink_floor(found) ||
            explorer_->without_known_causes(*found.scenario, found.crash) != found.crash;
        return differs ? investigate(found) : Step{};
    }

    // Whether the line of a listed cause would accept this one.
    [[nodiscard]] bool is_known(const Signature& signature) const {
        Signature wider = signature;
        for (const Phase phase : {Phase::run, signature.phase}) {
            wider.phase = phase;
            for (wider.limits = 0; wider.limits <= all_limits; ++wider.limits) {
                if (applies(wider.limits, signature.circumstances()) &&
                    known_.contains(wider.line()))
                    return true;
            }
        }
        return false;
    }

    // A cause that no file system has confirmed gets a second chance with another instance, which
    // replaces it unless that has further limits.
    bool is_repeat(Signature signature, const posix::Cause& cause) {
        const bool known = is_known(signature);
        Signature other = signature;
        if (!known) {
            known_.insert(signature.line());
            signature.function.clear(); // as a recovery would show it
            if (signature.phase == Phase::run) known_.insert(signature.line());
        }
        const bool may_differ = cause.kind == posix::CauseKind::torn_write ||
                                cause.kind == posix::CauseKind::io_error || drops_data(cause);
        for (other.limits = 0; may_differ && other.limits <= all_limits; ++other.limits) {
            const auto earlier =
                std::ranges::find(report_.causes, other.line(), &Finding::signature);
            if (earlier == report_.causes.end() || !earlier->confirmed_on.empty() ||
                earlier->not_confirmed_on.empty() || !retried_.insert(other.line()).second)
                continue;
            if (!applies(signature.limits, other.limits)) return false;
            std::error_code ignored;
            if (!earlier->directory.empty())
                std::filesystem::remove_all(earlier->directory, ignored);
            report_.causes.erase(earlier);
            return false;
        }
        return known;
    }

    Step list_cause(const Lead& lead, const posix::Cause& cause) {
        const posix::Model& model = lead.scenario->model;
        Finding described = describe(lead, cause);
        // A recovery without stacks runs again for them, but its logs are still needed.
        const bool in_recovery =
            lead.scenario->parent != nullptr && model.recording().stacks.empty();
        if (!in_recovery) find_source(stations_[0], plan_, *lead.scenario, cause, described);
        const Signature signature = signature_of(model, cause, described);
        described.signature = signature.line();
        std::optional<Limits> exact = accepted_.match(signature);
        const bool accepted = exact.has_value();
        if (!accepted && plan_.keep_going) exact = signature.limits;
        if (exact && applies(only_first_start, *exact)) knows_first_start_ = true;
        // One failed sync may do no harm on the file system, so it must not hide the next.
        const bool may_retry = real_ && drops_data(cause) && !accepted && !is_known(signature);
        using Scope = Explorer::Scope;
        const Scope scope = signature.function.empty() ? Scope::everywhere : Scope::call_stack;
        explorer_->assume_repaired(
            *lead.scenario, cause, may_retry ? Scope::scenario : scope, exact);
        if (accepted) {
            if (std::ranges::count(report_.accepted, described.signature, &Finding::signature) == 0)
                report_.accepted.push_back(std::move(described));
            return {};
        }
        if (is_repeat(signature, cause)) {
            ++repeats_;
            return {};
        }
        Finding& finding = report_.causes.emplace_back(std::move(described));
        if (!real_) {
            const Result<void> saved =
                save_state(subject_, lead, stations_[0], options_.out, finding);
            if (!saved)
                report_.warnings.push_back("a case was not saved: " + describe(saved.error()));
        }
        if (in_recovery) find_source(stations_[0], plan_, *lead.scenario, cause, finding);
        PROMTACT_TRY(try_other_tears(lead, cause, finding));
        constexpr std::size_t confirmations_max = 3; // each takes seconds
        if (!plan_.keep_going && confirmed_causes(report_, finding.harm) >= confirmations_max)
            return {};
        std::vector<Lead> others;
        for (const powercut::FileSystem kind : real_ ? plan_.file_systems : plan_.confirm)
            PROMTACT_TRY(confirm(lead, cause, kind, finding, others));
        if (may_retry && finding.not_confirmed_on.empty())
            explorer_->assume_repaired(*lead.scenario, cause, scope, exact);
        if (cause.kind == posix::CauseKind::io_error && !finding.confirmed_on.empty() &&
            !plan_.keep_going)
            explorer_->skip_errors_like(model, cause.culprit);
        for (const Lead& other : others)
            PROMTACT_TRY(explain_real(other));
        return {};
    }

    // `lead` has what a real file system lost when the program failed on it.
    Step explain_real(Lead lead) {
        if (confirmed_causes(report_) > 0 && settled()) return {};
        PROMTACT_TRY_ASSIGN(lead.outcome, test(lead, lead.crash, lead.crash.point));
        return lead.outcome.failed() ? investigate(std::move(lead)) : Step{};
    }

    // One unsafe append breaks a program in several ways, which users report as different bugs.
    Step try_other_tears(const Lead& lead, const posix::Cause& cause, Finding& finding) {
        const posix::Model& model = lead.scenario->model;
        const bool torn = cause.kind == posix::CauseKind::torn_write ||
                          cause.kind == posix::CauseKind::size_without_data;
        if (!torn || finding.stuck || subject_.files || !model.facts(cause.culprit).resizes)
            return {};
        const posix::Op& op = model.op(cause.culprit);
        std::vector<posix::Loss> tears{{.op = cause.culprit, .size_kept = true}};
        for (std::uint64_t page = op.offset / posix::page_bytes + 1;
             tears.size() < 4 && page * posix::page_bytes < op.offset + op.length; ++page)
            tears.push_back({cause.culprit, page * posix::page_bytes});
        std::set<std::string> outputs{posix::path_pattern(finding.output)};
        for (const posix::Loss& tear : tears) {
            const posix::Crash crash{cause.crash.point, {tear}};
            if (crash == cause.crash) continue;
            PROMTACT_TRY_ASSIGN(const Outcome outcome, test(lead, crash, crash.point));
            if (outcome.failed() && outputs.insert(posix::path_pattern(outcome.output)).second)
                finding.other_tears.push_back({posix::loss_text(model, tear), outcome.output});
        }
        return {};
    }

    Step confirm(
        const Lead& lead, const posix::Cause& cause, powercut::FileSystem kind, Finding& finding,
        std::vector<Lead>& others) {
        Confirmer confirmer(subject_, options_, kind);
        if (!confirmer.can_try(lead)) return {};
        options_.progress(
            explorer_->checked(), fmt::format("crash states; confirming on {}", to_string(kind)));
        const Result<void> host = powercut::check_host(kind);
        const auto other = [&](RealFailure& failure) {
            others.push_back({lead.scenario, failure.observed, lead.check});
            if (!report_.failure && plan_.accept.empty()) adopt(failure, lead.check);
        };
        auto real = host ? confirmer.confirm(lead, cause, other) : host.error();
        if (!real && options_.interrupted()) return real.error();
        if (!real) {
            const std::string why = fmt::format(
                "a cause was not tried on {}: {}", to_string(kind), describe(real.error()));
            report_.warnings.push_back(why);
            if (real_) rule_out_pass(why + ". --fs posix shows it");
            return {};
        }
        if (*real && confirmed_causes(report_, finding.harm) == 0) adopt(**real, lead.check);
        (*real ? finding.confirmed_on : finding.not_confirmed_on).push_back(kind);
        if (!*real) finding.tries.push_back(confirmer.tries());
        return {};
    }

    void rule_out_pass(const std::string& why) {
        if (report_.cannot_pass.empty()) report_.cannot_pass = why;
        if (!first_.doubt) first_.doubt = {Verdict::vacuous, why};
    }

    // Replaces an earlier failure, whose cause was milder or not confirmed.
    void adopt(RealFailure& real, Check check) {
        if (!real_ || subject_.focus) return;
        std::error_code ignored;
        if (report_.failure) std::filesystem::remove_all(report_.failure->directory, ignored);
        symptom_ = real.outcome;
        report_.failure = real.cut;
        report_.failure->command = name_of(real.outcome.role);
        report_.failure->harmful_cut = real.cut.cut;
        report_.failure->checked = check == Check::checker;
        report_.failure->output = real.outcome.output;
        report_.cuts = 1;
        report_.by_moment = {};
        report_.by_situation = report_.by_file_system = {};
        ++report_.by_moment[static_cast<std::size_t>(real.cut.moment)];
        ++report_.by_situation[static_cast<std::size_t>(real.cut.situation)];
        ++report_.by_file_system[static_cast<std::size_t>(real.cut.file_system)];
        report_.lossy_cuts = real.cut.effect.kept_bytes < real.cut.effect.unflushed_bytes ? 1 : 0;
        report_.torn_cuts = real.cut.effect.torn_writes > 0 ? 1 : 0;
        Result<void> saved = save_case(plan_, real.rig, options_.out, report_);
        if (saved && subject_.files)
            saved = save_old_and_new(*subject_.files, report_.failure->directory);
        if (!saved)
            report_.warnings.push_back("the case was not saved: " + describe(saved.error()));
    }

    // The model is only sampled, and is not the file system. These cuts do not depend on it.
    Step cut_after_rare_operations() {
        const Scenario& scenario = *first_.scenario;
        const std::vector<posix::Index> points = scenario.rare_points(
            std::max<std::uint64_t>(plan_.cuts / 5 / plan_.file_systems.size(), 2),
            subject_.accepts_unused_disk ? 0 : scenario.first_line());
        for (const powercut::FileSystem kind : plan_.file_systems) {
            if (kind == powercut::FileSystem::ext4_nojournal) continue;
            for (const posix::Index point : points) {
                if (!scenario.outside.is_sure(point)) continue;
                const Lead lead{
                    &scenario,
                    posix::crash_of(scenario.model, {point, 0, posix::Variant::everything}, 0)};
                auto cut =
                    Confirmer(subject_, options_, kind).cut_once(lead, report_.replayed_cuts++);
                if (!cut && cut.error().code == Errc::refused) { // SIGKILL may be enough
                    PROMTACT_TRY(explain_real({&scenario, {point}}));
                    if (failed() || !any_loss_counts(plan_, report_)) return {};
                    continue;
                }
                PROMTACT_TRY_ASSIGN(auto real, std::move(cut));
                if (!real) continue;
                adopt(*real, Check::checker);
                const Lead observed{&scenario, real->observed};
                real.reset();
                static_cast<void>(explain_real(observed)); // the failure stands without a cause
                return {};
            }
        }
        return {};
    }

    // These come last, so that an error is not blamed for what a crash alone does.
    void inject_errors(bool with_cuts) {
        const auto began = steady_clock::now();
        const std::uint64_t runs = error_budget(plan_, coverage().budget);
        const std::uint64_t failures_max =
            report_.causes.size() + repeats_ + std::clamp<std::uint64_t>(runs / 5, 2, 8);
        const auto enough = [&] {
            errors_left_ =
                failed() && !plan_.keep_going && report_.causes.size() + repeats_ >= failures_max;
            return errors_left_ || options_.interrupted() ||
                   (plan_.time && steady_clock::now() - began >= *plan_.time / 2);
        };
        options_.progress(explorer_->checked(), "crash states; injecting I/O errors");
        Step step;
        for (std::size_t jobs = 0; step;) {
            if (std::exchange(jobs, stations_.size()) != stations_.size()) // see repeat_alone()
                explorer_->turn_to_errors(first_.read, runs, with_cuts);
            const Result<std::optional<Lead>> lead = explorer_->run(stations_, enough);
            if (lead && !*lead) break;
            step = lead ? investigate(**lead) : Step(lead.error());
        }
        if (!step && !options_.interrupted()) {
            const Error* error = step.host_error();
            const std::string why =
                "I/O errors were tested only in part: " +
                (error != nullptr ? describe(*error) : step.conclusion()->reason);
            if (!real_ && !failed() && !first_.doubt) {
                first_.doubt = {Verdict::error, why};
            } else {
                report_.output.clear();
                report_.warnings.push_back(why);
            }
        }
        const StateCounts counts = explorer_->counts();
        report_.states->syncs_failed = std::max(report_.states->syncs_failed, counts.syncs_failed);
        report_.states->syncs_to_fail = counts.syncs_to_fail;
        report_.states->errors_injected = counts.errors_injected;
        report_.states->errors_to_inject = counts.errors_to_inject;
    }

    void warn_of_what_a_pass_leaves_open(const Coverage& covered) {
        std::vector<std::string>& warnings = report_.warnings;
        for (const Finding& risk : report_.causes) {
            warnings.push_back(
                fmt::format("--fs posix fails, because {}; {}", risk.explanation, risk.remedy));
        }
        for (const Finding& leftover : report_.risks) {
            warnings.push_back(
                "a crash can leave a leftover, but loses nothing by that: " + leftover.output);
        }
        // The model has lost everything else, but without a checker nobody looks at attributes.
        const bool only_errors = std::ranges::all_of(report_.causes, [](const Finding& risk) {
            return risk.phase >= Phase::after_failed_sync;
        });
        if (only_errors && any_loss_counts(plan_, report_) && (real_ || subject_.files)) {
            std::vector<std::string> unsynced =
                unsynced_at_acknowledgements(first_.scenario->model, first_.read, !real_);
            unsynced.resize(std::min<std::size_t>(unsynced.size(), 3));
            warnings.insert(warnings.end(), unsynced.begin(), unsynced.end());
        }
        if (!covered.every_group) {
            warnings.emplace_back(
                "not every group of states was tried; raise --duration or --states");
        }
        report_.risks.insert(report_.risks.begin(), report_.causes.begin(), report_.causes.end());
        report_.causes.clear();
    }

    Conclusion verdict(const Coverage& covered) {
        std::ranges::stable_sort(report_.causes, {}, [this](const Finding& finding) {
            const bool unconfirmed = finding.confirmed_on.empty();
            return std::tuple(real_ && unconfirmed, finding.harm, unconfirmed);
        });
        if (subject_.files && !report_.causes.empty() && report_.causes[0].acknowledged == 0) {
            report_.warnings.emplace_back(
                "only the files' bytes were compared. If the program repairs them when it opens "
                "them, as a database does, this is no bug: give a --checker");
        }
        Conclusion ending = search_verdict(plan_, real_, report_, symptom_, first_.doubt, covered);
        if (ending.verdict != Verdict::fail && ending.verdict != Verdict::stuck) {
            warn_of_what_a_pass_leaves_open(covered);
        } else {
            if (!real_) report_.output.clear();
            for (Finding& leftover : std::exchange(report_.risks, {}))
                report_.causes.push_back(std::move(leftover));
        }
        return ending;
    }

    const Plan& plan_;
    const RunOptions& options_;
    bool real_;
    Report& report_;
    Subject subject_;
    std::vector<Station> stations_{};
    FirstRun first_{};
    std::optional<Explorer> explorer_{};
    steady_clock::time_point began_{};
    AcceptedCauses accepted_{};
    std::set<std::string> known_{}; // signatures
    std::set<std::string> retried_{};
    bool knows_first_start_ = false; // a cause is limited to it
    bool errors_left_ = false;
    std::uint64_t repeats_ = 0;
    Outcome symptom_{};
};

} // namespace

bool any_loss_counts(const Plan& plan, const Report& report) {
    const auto needs_error = [](const Finding& known) { return !known.error.empty(); };
    return plan.promise == Promise::durable && std::ranges::all_of(report.accepted, needs_error);
}

Step search(
    const Plan& plan, const RunOptions& options, OutsideLedger& ledger, bool real, Report& report) {
    return Search(plan, options, ledger, real, report).run();
}

Result<void> explain_failure(
    const Plan& plan, const RunOptions& options, OutsideLedger& ledger,
    const std::set<std::string>& changed, Report& report) {
    PROMTACT_ASSERT(report.failure.has_value());
    Plan narrow = plan;
    narrow.posix = narrow.keep_going = false;
    narrow.accept.clear();
    narrow.file_systems = {report.failure->file_system};
    if (plan.states != 0U) narrow.states.reset();
    Report found;
    const bool only_content =
        changed_only_content(*report.failure) &&
        (!report.unchecked_cut || changed_only_content(*report.unchecked_cut));
    const Step ending = Search(narrow, options, ledger, true, found, changed, only_content).run();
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

} // namespace promtact::durability
