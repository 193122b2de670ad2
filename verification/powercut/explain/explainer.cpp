// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/hash.hpp>

#include "confirm/real_failures_internal.hpp"
#include "explainer_internal.hpp"
#include "findings_internal.hpp"
#include "report/saved_case_internal.hpp"
#include "source_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::CauseKind;

Observation another_hang() {
    return {Seen::hung, "another check may hang; --keep-going waits for it"};
}

bool drops_data(const crash_model::Cause& cause) {
    return cause.kind == CauseKind::failed_sync || cause.kind == CauseKind::trusted_cache;
}

bool has_data(const crash_model::Tree& tree) {
    bool found = false;
    tree.walk([&](const std::string& path, crash_model::Inode, std::string_view,
                  crash_model::Inode inode) {
        found = found || (path.starts_with("data/") && tree[inode].content.size() > 0);
    });
    return found;
}

// Whether a window that opens before the first line is still open at it.
bool outlasts_first_start(const crash_model::Model& model, const crash_model::Cause& cause) {
    return cause.kind == CauseKind::not_atomic && model.acknowledged(cause.witness) > 0;
}

// The point after the last operation of `model` that is like this one, or 0.
crash_model::Index
after_last_like(const crash_model::Model& model, const crash_model::Facts& facts) {
    crash_model::Index point = model.size();
    while (point > 0 && (model.facts(point - 1).shape != facts.shape ||
                         model.facts(point - 1).caller != facts.caller))
        --point;
    return point;
}

// Such a recovery runs again for its stacks, which must wait until its logs are saved.
bool lacks_stacks(const Scenario& scenario) {
    return scenario.parent != nullptr && scenario.model.recording().stacks.empty();
}

// A command that stops at an error on one file is right about that file. If another is left half
// changed, the call that began that change is to blame.
crash_model::Cause at_unfinished_change(const Scenario& scenario, crash_model::Cause cause) {
    if (scenario.run == 0 && crash_model::strands_another_file(scenario.model, cause))
        cause.culprit = cause.witness;
    return cause;
}

void raise_impact(Impact& impact, const Subject& subject, const crash_model::Recording& first) {
    const OldOrNew& files = *subject.files;
    const std::string wanted = "data/" + subject.watched_file;
    for (const crash_model::Tree* tree : {&files.old.tree, &files.fresh.tree}) {
        tree->walk([&](const std::string& path, crash_model::Inode, std::string_view,
                       crash_model::Inode inode) {
            if (path != wanted) return;
            if (files.old.tree.contains(inode) && first.read.contains(inode)) impact.read = true;
            if (!files.logs.contains(subject.watched_file))
                impact.bytes = std::max(impact.bytes, (*tree)[inode].content.size());
        });
    }
}

// For each path, a hash of the calls that led to its state, and of which the crash lost.
std::map<std::string, std::uint64_t> file_histories(const FailingState& failing) {
    const crash_model::Model& model = failing.scenario->model;
    std::map<std::string, std::uint64_t> histories;
    for (crash_model::Index index = 0; index < failing.crash.point; ++index) {
        const crash_model::Facts& facts = model.facts(index);
        const bool moved = model.op(index).call == crash_model::Call::rename;
        const bool lost =
            std::ranges::binary_search(failing.crash.losses, index, {}, &crash_model::Loss::op);
        std::uint64_t& history = histories[model.path(facts.path)];
        history = crash_model::mixed(
            {history, facts.site, lost, index == model.first_error(),
             moved ? histories[model.path(facts.from_path)] : 0});
    }
    return histories;
}

} // namespace

Impact Explainer::impact_of(const Finding& cause) const {
    const auto found = impacts_.find(cause.signature);
    return found == impacts_.end() ? Impact{} : found->second;
}

// Shrinking may meet many hangs, so they get little more than the usual time of a check. Before one
// is known, that is a guess, which find_cause() takes back unless it leads to a real hang.
void Explainer::limit_checks(bool guesses) {
    using namespace std::chrono_literals;
    const bool suspected = executor_.has_hung || executor_.hasty_outcomes > 0;
    executor_.first_limit.reset();
    if (executor_.has_hung || (guesses && !slow_ && plan_.share.empty()))
        executor_.first_limit = patience_ * executor_.usual_limit() + (suspected ? 0s : 2s);
}

Step Explainer::explain(const FailingState& failing) {
    PROMTACT_ASSERT(first_ != nullptr);
    hang_.reset();
    if (failing.outcome.stuck() && !failing.outcome.hasty)
        hang_ = failing.scenario->hazard_of(failing.crash);
    Step ending = find_causes(failing);
    executor_.first_limit.reset();
    return ending;
}

Step Explainer::find_causes(FailingState failing) {
    constexpr int causes_max = 100;
    const std::string& file = subject_.watched_file;
    if (subject_.files && file.empty()) return explain_each_file(failing);
    for (int round = 0; round < causes_max; ++round) {
        const std::optional<crash_model::Crash> rest =
            repairs_.apply(*failing.scenario, failing.crash, file);
        if (!rest) return {};
        limit_checks(true);
        if (std::exchange(failing.crash, *rest) != *rest || !failing.outcome.failed()) {
            hang_.reset();
            PROMTACT_TRY_ASSIGN(failing.outcome, subject_.test(executor_, failing));
        }
        if (!failing.outcome.failed()) return {};
        if (failing.outcome.hasty && is_impatient()) return another_hang();
        const bool has_lines = !subject_.promised(*failing.scenario, *rest, rest->point).empty();
        if (failing.check == Check::restart && (has_lines || subject_.accepts_unused_disk)) {
            PROMTACT_TRY_ASSIGN(
                const Outcome plain, subject_.test(executor_, {failing.scenario, *rest}));
            if (plain.failed()) failing = {failing.scenario, *rest, Check::checker, plain};
        }
        const crash_model::Index floor = shrink_floor(failing);
        PROMTACT_TRY(find_cause(failing));
        // The crash may have had a second cause.
        const bool differs =
            floor != shrink_floor(failing) ||
            repairs_.apply(*failing.scenario, failing.crash, file) != failing.crash;
        if (!differs || (round > 0 && session_.failed() && !plan_.keep_going)) break;
    }
    return {};
}

// Otherwise the damage to one file could shrink to that of another, which may be accepted.
Step Explainer::explain_each_file(const FailingState& failing) {
    constexpr std::size_t causes_max = 3; // one state may damage thousands of files
    constexpr std::size_t few_files = 10; // cheap enough to shrink them all
    PROMTACT_TRY_ASSIGN(const Outcome outcome, subject_.test(executor_, failing));
    const bool samples = outcome.damaged.size() > few_files &&
                         failing.scenario->model.first_error() < failing.crash.point;
    std::map<std::string, std::uint64_t> histories;
    if (samples) histories = file_histories(failing);
    const std::size_t known = report_.causes.size();
    for (const std::string& file : outcome.damaged) {
        if (samples && !add_to_sample(failing, outcome, file, histories[file])) continue;
        subject_.watched_file = file;
        Step explained = find_causes({failing.scenario, failing.crash, failing.check});
        subject_.watched_file.clear();
        if (!explained) return explained;
        if (session_.options.interrupted()) break;
        if (session_.failed() && report_.causes.size() >= known + causes_max) break;
    }
    return {};
}

// No repair rules out an I/O error, so every error would be shrunk again for every file that it
// strands. A few files stand for all with such a name, such a history and such an error.
bool Explainer::add_to_sample(
    const FailingState& failing, const Outcome& outcome, const std::string& file,
    std::uint64_t history) {
    constexpr std::size_t files_max = 3;
    const crash_model::Model& model = failing.scenario->model;
    // An error that damages its own file is named through that file, whose history has the error.
    const crash_model::Facts& error = model.facts(model.first_error());
    const std::uint64_t site = outcome.damaged.contains(model.path(error.path)) ? 0 : error.site;
    const std::uint64_t circumstances = crash_model::mixed(
        {history, site, static_cast<std::uint64_t>(model.op(model.first_error()).attempt),
         static_cast<std::uint64_t>(failing.scenario->hazard_of(failing.crash)),
         model.acknowledged(failing.crash.point)});
    std::set<std::string>& files = sampled_[{crash_model::path_pattern(file), circumstances}];
    return files.size() < files_max && files.insert(file).second;
}

// Whether a known window accounts for the crash. It never excuses the loss of what was promised.
bool Explainer::is_excused(const Scenario& scenario, const crash_model::Crash& crash) const {
    const crash_model::Model& model = scenario.model;
    if (repairs_.in_window(scenario, crash.point, subject_.watched_file)) return true;
    const bool breaks_promise =
        plan_.promise == Promise::durable && !crash.losses.empty() &&
        model.facts(crash.losses.front().op).acknowledged < model.acknowledged(crash.point);
    return !breaks_promise && repairs_.reopens_window(scenario, crash, subject_.watched_file);
}

// A loss of acknowledged data must not shrink to a known fault of the first start.
crash_model::Index Explainer::shrink_floor(const FailingState& failing) const {
    const Scenario& scenario = *failing.scenario;
    const bool needs_line =
        (!subject_.accepts_unused_disk && failing.check == Check::checker) ||
        (knows_first_start_ && scenario.model.acknowledged(failing.crash.point) > 0);
    return needs_line && scenario.earlier_lines.empty() ? scenario.first_line() : 0;
}

// The failing state gets the shrunk crash.
Result<crash_model::Cause>
Explainer::shrink(FailingState& failing, bool on_linux, bool avoids_windows) {
    constexpr std::uint64_t checks_max = 300;
    const Scenario& scenario = *failing.scenario;
    const auto state_of = [&](const crash_model::Crash& crash) {
        return on_linux ? crash_model::on_linux(scenario.model, crash) : crash;
    };
    std::optional<Error> error;
    std::uint64_t checks = 0;
    const crash_model::Cause cause = crash_model::shrink(
        scenario.model, failing.crash, shrink_floor(failing),
        [&](const crash_model::Crash& tried, crash_model::Index lines) {
            if (avoids_windows && is_excused(scenario, tried)) return false;
            if (error || ++checks > checks_max) return false;
            limit_checks(true);
            const crash_model::Crash crash = state_of(tried);
            const Result<Checked> checked = subject_.test(
                executor_, scenario, failing.check, crash,
                subject_.promised(scenario, crash, lines));
            if (!checked) error = checked.error();
            return checked && checked->outcome.failed();
        });
    if (error) return *error;
    if (checks > checks_max)
        report_.warnings.emplace_back("shrinking stopped early, so a cause may be imprecise");
    failing.crash = state_of(cause.crash);
    return cause;
}

// A crash that Linux cannot leave gives way to the closest that it can, if the program fails there
// too.
Result<Hazard> Explainer::mildest_hazard(FailingState& failing, crash_model::Cause& cause) {
    const Scenario& scenario = *failing.scenario;
    const crash_model::Model& model = scenario.model;
    if (failing.crash.losses.empty()) {
        // SIGKILL loses no store to a mapping, however late the recording has it.
        const crash_model::Index missing =
            cause.kind == CauseKind::not_atomic ? cause.witness : cause.culprit;
        const bool mapped = missing != crash_model::never && missing >= failing.crash.point &&
                            model.op(missing).mapped &&
                            model.op(missing).began < failing.crash.point;
        if (!mapped) return scenario.hazard_of(failing.crash);
        session_.evidence.need_store_order.insert(scenario.hazard_of(failing.crash));
        return std::max(scenario.origin_hazard, Hazard::power_cut);
    }
    FailingState closest{&scenario, crash_model::on_linux(model, failing.crash), failing.check};
    const std::vector<crash_model::Loss>& losses = closest.crash.losses;
    if (!losses.empty() && closest.crash != model.closed(failing.crash)) {
        PROMTACT_TRY_ASSIGN(closest.outcome, subject_.test(executor_, closest));
        if (closest.outcome.failed()) {
            if (losses.size() == 1 && !losses[0].whole()) cause.crash = closest.crash;
            failing = closest;
        }
    }
    return scenario.hazard_of(failing.crash);
}

// Checks the shrunk state once more, for its own logs. A hang needs the whole timeout, unless the
// state that it was shrunk from has had that and gives the same verdict.
Result<Outcome> Explainer::check_again(const FailingState& failing, Hazard hazard) {
    const bool vouched = std::exchange(hang_, {}) == hazard && plan_.accept.empty();
    limit_checks(false);
    if (!vouched && !is_impatient()) executor_.first_limit.reset();
    std::error_code ignored;
    for (const Role role : {Role::writer, Role::checker})
        std::filesystem::remove(executor_.log(role), ignored);
    PROMTACT_TRY_ASSIGN(Outcome last, subject_.test(executor_, failing));
    limit_checks(false);
    if (vouched && std::exchange(last.hasty, false))
        last.symptom = symptom_of(last.role, std::nullopt, plan_.timeout);
    return last;
}

Step Explainer::find_cause(const FailingState& found, bool avoids_windows) {
    const Scenario& scenario = *found.scenario;
    for (const bool on_linux : {false, true}) {
        FailingState failing = found;
        const std::uint64_t hasty_before = executor_.hasty_outcomes;
        PROMTACT_TRY_ASSIGN(crash_model::Cause cause, shrink(failing, on_linux, avoids_windows));
        PROMTACT_TRY(refuse_stray_line(executor_, subject_, scenario, cause));
        // Only the earlier recording can tell which hazard leaves the files that this one found.
        if (scenario.parent != nullptr && cause.crash.point == 0) {
            FailingState origin{scenario.parent, scenario.origin, failing.check};
            PROMTACT_TRY_ASSIGN(origin.outcome, subject_.test(executor_, origin));
            if (origin.outcome.failed()) return find_causes(origin);
        }
        const bool stranded =
            cause.kind == CauseKind::not_atomic && scenario.is_stranded(found.crash.point);
        // We may have ended a run with an error in a window that is there without the error too.
        if (cause.kind == CauseKind::not_atomic && !stranded &&
            scenario.model.first_error() < cause.culprit &&
            (!subject_.runs_once() || cause.witness != crash_model::never)) {
            FailingState control{
                first_,
                {after_last_like(first_->model, scenario.model.facts(cause.culprit))},
                failing.check};
            if (control.crash.point > 0 && control.crash.point >= shrink_floor(control)) {
                PROMTACT_TRY_ASSIGN(control.outcome, subject_.test(executor_, control));
                if (control.outcome.failed()) return find_causes(control);
            }
        }
        if (!stranded || subject_.runs_once() || !repairs_.in_window(scenario, cause.crash.point))
            cause = crash_model::blame_error(scenario.model, found.crash, cause);
        failing.crash.point = cause.crash.point;
        PROMTACT_TRY_ASSIGN(const Hazard hazard, mildest_hazard(failing, cause));
        // Shrinking must not turn a failure on Linux into a matter of portability.
        if (!on_linux && hazard == Hazard::posix && scenario.hazard_of(found.crash) != hazard)
            continue;
        if (const Hazard mildest = scenario.hazard_of(found.crash);
            mildest < std::min(hazard, Hazard::power_cut))
            session_.evidence.need_store_order.insert(mildest);
        const bool guessed = executor_.hasty_outcomes > hasty_before || found.outcome.hasty;
        PROMTACT_TRY_ASSIGN(const Outcome last, check_again(failing, hazard));
        if (last.hasty) return another_hang();
        if (guessed && (!last.failed() || !executor_.has_hung)) {
            slow_ = true;
            if (executor_.has_hung) patience_ *= 2;
            return find_causes({&scenario, found.crash, found.check});
        }
        if (last.failed()) failing.outcome = last;
        std::set<Hazard> hazards = including(hazard);
        if (stranded) hazards.insert(scenario.hazard_of({found.crash.point}));
        PROMTACT_TRY(list_cause(failing, cause, std::move(hazards)));
        const bool slipped = cause.kind == CauseKind::not_atomic && !avoids_windows;
        return slipped ? look_behind_window(found, cause) : Step{};
    }
    return {};
}

// The loss of any operation within a window shrinks to that window. Accepting the window must not
// hide that the operation is still unsynced at its acknowledgement.
Step Explainer::look_behind_window(FailingState found, const crash_model::Cause& window) {
    const Scenario& scenario = *found.scenario;
    const crash_model::Model& model = scenario.model;
    if (plan_.accept.empty() && !plan_.keep_going) return {};
    std::erase_if(found.crash.losses, [&](const crash_model::Loss& loss) {
        const bool beyond_repair = plan_.promise == Promise::atomic &&
                                   window.emptied != crash_model::never &&
                                   model.op(loss.op).inode == model.op(window.emptied).inode;
        return beyond_repair ||
               model.facts(loss.op).acknowledged == model.acknowledged(found.crash.point);
    });
    if (found.crash.losses.empty() || is_excused(scenario, found.crash)) return {};
    PROMTACT_TRY_ASSIGN(found.outcome, subject_.test(executor_, found));
    return found.outcome.failed() ? find_cause(found, true) : Step{};
}

// Whether the line of a listed cause would accept this one. One that no file system has confirmed
// gives way to an instance under a milder hazard, and gets a second chance with another.
bool Explainer::is_repeat(Signature signature, const crash_model::Cause& cause, Finding& finding) {
    auto earlier = report_.causes.end();
    Signature wider = signature;
    for (const Phase phase : {Phase::run, signature.phase}) {
        wider.phase = phase;
        for (wider.limits = 0; wider.limits <= all_limits; ++wider.limits) {
            const auto known = known_.find(wider.line());
            if (known != known_.end() && applies(wider.limits, signature.circumstances()))
                earlier = std::ranges::find(report_.causes, known->second, &Finding::signature);
        }
    }
    if (earlier != report_.causes.end()) {
        const auto order = *finding.hazards.begin() <=> *earlier->hazards.begin();
        const bool may_differ = cause.kind == CauseKind::torn_write ||
                                cause.kind == CauseKind::io_error || drops_data(cause);
        const bool better = earlier->confirmed_on.empty() &&
                            (finding.self_inflicted || !earlier->self_inflicted) &&
                            (std::is_lt(order) || (std::is_eq(order) && may_differ &&
                                                   !earlier->not_confirmed_on.empty() &&
                                                   retried_.insert(earlier->signature).second));
        if (!better && (fails_the_run(plan_, *earlier) || !fails_the_run(plan_, finding))) {
            earlier->hazards.insert(finding.hazards.begin(), finding.hazards.end());
            return true;
        }
        if (earlier->signature == finding.signature) {
            finding.hazards.merge(earlier->hazards);
            std::error_code ignored;
            if (!earlier->directory.empty())
                std::filesystem::remove_all(earlier->directory, ignored);
            report_.causes.erase(earlier);
        }
    }
    known_[finding.signature] = finding.signature;
    signature.function.clear(); // as a recovery would show it
    if (signature.phase == Phase::run) known_.emplace(signature.line(), finding.signature);
    return false;
}

void Explainer::announce(const Finding& finding) const {
    if (!session_.options.found || subject_.focus || session_.failed()) return;
    if (!needs_real_failure(plan_) && !fails_the_run(plan_, finding)) return;
    const auto same = [&](const Finding& known) { return is_same_fault(known, finding); };
    if (std::ranges::none_of(report_.causes, same)) session_.options.found(finding);
}

// Completes the finding, and returns its signature.
Signature Explainer::name_cause(
    const FailingState& failing, const crash_model::Cause& cause, Finding& finding) {
    const Scenario& scenario = *failing.scenario;
    if (!lacks_stacks(scenario)) find_source(executor_, subject_, scenario, cause, finding);
    Signature signature = signature_of(scenario.model, cause, finding);
    if (const crash_model::Cause blamed = at_unfinished_change(scenario, cause);
        blamed.culprit != cause.culprit) {
        name_call(scenario.model, blamed.culprit, finding);
        finding.stack.clear();
        find_source(executor_, subject_, scenario, blamed, finding);
        Signature of_failed_call =
            std::exchange(signature, signature_of(scenario.model, blamed, finding));
        signature.kind = "half_done";
        signature.former.push_back(std::move(of_failed_call));
    }
    finding.signature = signature.line();
    if (subject_.files)
        raise_impact(impacts_[finding.signature], subject_, first_->model.recording());
    return signature;
}

Step Explainer::list_cause(
    const FailingState& failing, const crash_model::Cause& cause, std::set<Hazard> hazards) {
    const Scenario& scenario = *failing.scenario;
    const crash_model::Model& model = scenario.model;
    Finding described = describe(failing, cause);
    described.hazards = std::move(hazards);
    const Signature signature = name_cause(failing, cause, described);
    const Limits limits =
        signature.limits & ~(outlasts_first_start(model, cause) ? only_first_start : 0);
    const bool wrote_on = failing.check == Check::restart && failing.outcome.role == Role::checker;
    if (applies(only_first_start, limits) && !wrote_on &&
        !has_data(first_->model.recording().start.tree))
        described.harm = Harm::unusable;
    const std::optional<Limits> accepted = accepted_.match(signature);
    Reach reach{
        signature.function.empty() ? Reach::Scope::everywhere : Reach::Scope::call_stack,
        accepted.value_or(plan_.keep_going ? signature.limits : limits),
        accepted || plan_.keep_going,
        !accepted && scenario.origin_hazard != Hazard::posix &&
            scenario.hazard_of(failing.crash) == Hazard::posix,
        subject_.watched_file};
    if (applies(only_first_start, reach.limits)) knows_first_start_ = true;
    if (accepted &&
        std::ranges::count(report_.accepted, described.signature, &Finding::signature) == 0)
        report_.accepted.push_back(described);
    if (accepted || is_repeat(signature, cause, described)) {
        repairs_.assume(scenario, cause, reach);
        return {};
    }
    announce(described);
    Finding& finding = report_.causes.emplace_back(std::move(described));
    const auto save = [&] {
        const bool has_disk = needs_real_failure(plan_) && !finding.confirmed_on.empty();
        if (has_disk || !fails_the_run(plan_, finding) || !finding.directory.empty()) return;
        const crash_model::Index point = failing.crash.point;
        ModelTrial trial(executor_, model.image(failing.crash), scenario.outside.layers.at(point));
        finding.directory = save_case(
            session_, trial, subject_.promised(scenario, failing.crash, point), subject_.files);
    };
    if (!needs_real_failure(plan_)) save();
    if (lacks_stacks(scenario)) find_source(executor_, subject_, scenario, cause, finding);
    find_node_source(executor_, subject_, scenario, at_unfinished_change(scenario, cause), finding);
    PROMTACT_TRY(try_other_tears(failing, cause, finding));
    constexpr std::size_t confirmations_max = 3; // each takes seconds
    std::vector<FailingState> others;
    if (plan_.keep_going || confirmed_causes(report_, finding.harm) < confirmations_max) {
        PROMTACT_TRY_ASSIGN(
            others,
            confirm_cause(session_, subject_, failing, cause, finding, executor_.usual_limit()));
    }
    save(); // it may now belong to a milder hazard
    if (!finding.confirmed_on.empty()) {
        reach.portability = false;
    } else if (
        drops_data(cause) && needs_real_failure(plan_) && !retried_.contains(finding.signature)) {
        reach.scope = Reach::Scope::scenario; // the next failed sync may do harm on the file system
    }
    repairs_.assume(scenario, cause, reach);
    for (const FailingState& other : others)
        if (confirmed_causes(report_, Harm::destroyed) == 0) PROMTACT_TRY(find_causes(other));
    return {};
}

// One unsafe append breaks a program in several ways, which users report as different bugs.
Step Explainer::try_other_tears(
    const FailingState& failing, const crash_model::Cause& cause, Finding& finding) {
    const crash_model::Model& model = failing.scenario->model;
    const bool torn = cause.kind == crash_model::CauseKind::torn_write ||
                      cause.kind == crash_model::CauseKind::size_without_data;
    if (!torn || finding.stuck || subject_.files || !model.facts(cause.culprit).resizes) return {};
    const crash_model::Op& op = model.op(cause.culprit);
    std::vector<crash_model::Loss> tears{{.op = cause.culprit, .size_kept = true}};
    for (std::uint64_t page = op.offset / crash_model::page_bytes + 1;
         tears.size() < 4 && page * crash_model::page_bytes < op.offset + op.length; ++page)
        tears.push_back({cause.culprit, page * crash_model::page_bytes});
    std::set<std::string> outputs{crash_model::path_pattern(finding.output)};
    for (const crash_model::Loss& tear : tears) {
        const crash_model::Crash crash{cause.crash.point, {tear}};
        if (crash == cause.crash) continue;
        PROMTACT_TRY_ASSIGN(
            const Outcome outcome,
            subject_.test(executor_, {failing.scenario, crash, failing.check}));
        if (outcome.failed() && !outcome.hasty &&
            outputs.insert(crash_model::path_pattern(outcome.output)).second)
            finding.other_tears.push_back({crash_model::loss_text(model, tear), outcome.output});
    }
    return {};
}

} // namespace promtact::powercut
