// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include <promtact/base/json_line.hpp>
#include <promtact/base/private_files.hpp>
#include <promtact/harness/outputs.hpp>

#include "chaos/verdict/causes_internal.hpp"
#include "outcomes_internal.hpp"
#include "reduce_internal.hpp"
#include "shrink_internal.hpp"

namespace promtact::chaos {
namespace {

// The cut that the evidence names, as it happened: without the event and the faults that led to it.
std::optional<JsonValue> suspect_of(const Report& report, const Scenario& scenario) {
    const FaultReport* cut = first_cited_cut(report);
    if (cut == nullptr) return std::nullopt;
    JsonValue nodes{.kind = JsonKind::array};
    for (const NodeId node : cut->fault.a)
        nodes.children.push_back(json_number(node.value()));
    const std::uint64_t start = std::min(cut->begin_ns / scenario.tick_ns, scenario.steps - 1);
    JsonValue fault{.kind = JsonKind::object};
    set_member(fault, "type", json_text("power"));
    set_member(fault, "nodes", std::move(nodes));
    set_member(fault, "start", json_number(start));
    set_member(fault, "end", json_number(std::max(cut->end_ns / scenario.tick_ns, start + 1)));
    return fault;
}

// When the run first showed that something was wrong, if its report says so.
std::uint64_t evidence_ns(const Report& report) {
    const std::vector<history::Operation>& all = report.history.operations;
    std::uint64_t first = UINT64_MAX;
    for (const LostWrite& lost : report.lost_writes)
        first = std::min(first, all.at(lost.first_missing.value_or(lost.read)).end_ns);
    for (const Violation& one : report.violations)
        if (one.kind != ViolationKind::outage) first = std::min(first, one.time_ns);
    std::vector<std::size_t> conflict = report.analysis.conflict;
    if (report.workload && report.workload->checked &&
        !report.workload->checked->report.anomalies.empty())
        conflict = report.workload->checked->report.anomalies[0].operations;
    std::uint64_t last = 0;
    for (const std::size_t index : conflict)
        last = std::max(last, all.at(index).end_ns);
    if (last > 0) first = std::min(first, last);
    return first > 0 ? first : UINT64_MAX;
}

// The causes name only faults, so the last action before the evidence follows them.
void weigh_evidence(
    const std::vector<ItemOutcome>& items, const Report& report, ShrinkHooks& hooks) {
    for (const FaultReport* fault : cited_faults(report)) {
        const std::optional planned(
            fault->repeats.value_or(static_cast<std::size_t>(fault - report.faults.data())));
        const auto index = static_cast<std::size_t>(
            std::ranges::find(items, planned, &ItemOutcome::fault) - items.begin());
        if (index < items.size() && std::ranges::count(hooks.cited, index) == 0)
            hooks.cited.push_back(index);
    }
    // Lost packets alone seldom break a server.
    std::ranges::stable_sort(hooks.cited, {}, [&](std::size_t index) {
        const Fault& fault = report.faults[*items[index].fault].fault;
        return is_network_fault(fault.kind) && fault.params.index() != 0;
    });
    const std::uint64_t seen_ns = evidence_ns(report);
    std::optional<std::size_t> action;
    for (std::size_t index = 0; index < items.size(); ++index) {
        const ItemOutcome& one = items[index];
        if (one.occurrences == 0 || one.begin_ns > seen_ns) {
            hooks.idle.push_back(index);
        } else if (!one.fault && (!action || one.begin_ns > items[*action].begin_ns)) {
            action = index;
        }
    }
    if (action) hooks.cited.insert(hooks.cited.begin() + (hooks.cited.empty() ? 0 : 1), *action);
}

class Reducer {
  public:
    Reducer(
        const SearchOptions& options, const ScenarioFile& file, Trials& trials,
        SearchFailure& failure)
        : options_(options), file_(file), trials_(trials), failure_(failure) {}

    /// The directory of `found` stays.
    Result<void> reduce(const Schedule& schedule, const TrialRun& found) {
        original_ = found.directory;
        note(found);
        accept(schedule);
        const Stopwatch watch;
        ShrinkHooks hooks{
            .fails = [this](const Schedule& candidate) { return try_candidate(candidate); },
            .out_of_time = [&] { return stopped() || watch.elapsed() >= options_.shrink_time; },
            .accepted = [this](const Schedule& smaller) { accept(smaller); },
            .suspect = suspect_of(found.report, file_.plan().scenario)};
        weigh_evidence(outcomes_of(file_, schedule, found.report), found.report, hooks);
        failure_.shrink_complete = shrink_schedule(schedule, file_.plan().scenario.steps, hooks);
        failure_.shrink_complete = failure_.shrink_complete && !stopped();
        trials_.cancel();
        rerun();
        if (2 * failure_.reruns.reproduced < failure_.reruns.count && accepted_.size() > 1)
            step_back();
        if (const auto& disk = file_.plan().cluster.disk; disk && disk->file_system == "posix")
            confirm();
        release(latest_.directory);
        for (const Failing& one : std::exchange(accepted_, {}))
            release(one.directory);
        return status_;
    }

  private:
    // A schedule, and a run of it that showed the violation.
    struct Failing {
        Schedule schedule{};
        std::filesystem::path directory{};
        std::vector<std::string> reasons{};
        std::vector<std::string> causes{};
    };

    void note(const TrialRun& run) {
        latest_ = {
            .directory = run.directory, .reasons = run.report.reasons, .causes = run.report.causes};
    }

    [[nodiscard]] std::size_t saved_items() const {
        return failure_.faults.size() + failure_.actions.size();
    }
    [[nodiscard]] bool stopped() const { return !status_ || options_.run.interrupted(); }

    // Removes the files of a run, unless something still refers to them.
    void release(const std::filesystem::path& directory) {
        if (directory == original_ || directory == failure_.report) return;
        if (std::ranges::count(accepted_, directory, &Failing::directory) == 0)
            Trials::discard(directory);
    }

    void save(const Failing& failing) {
        failure_.report = failing.directory;
        failure_.reasons = failing.reasons;
        failure_.causes = failing.causes;
        failure_.faults.clear();
        failure_.actions.clear();
        for (const JsonValue& fault : failing.schedule.faults) {
            (is_action(fault) ? failure_.actions : failure_.faults)
                .push_back(json_line(fault, JsonStyle::readable));
        }
        const auto write = [&] {
            return harness::write_output(
                failure_.scenario, file_.text(failing.schedule, failure_.scenario));
        };
        // It is a copy of the scenario, whose `files` and `env` may hold keys.
        status_ = is_world_readable(options_.file) ? write() : create_privately(write);
        std::error_code ignored;
        if (status_) give_to_invoker(std::filesystem::canonical(failure_.scenario, ignored));
    }

    // Saves at once, so that an interrupt or a crash leaves the best schedule so far.
    void accept(const Schedule& schedule) {
        latest_.schedule = schedule;
        save(accepted_.emplace_back(latest_));
    }

    // The last step of shrinking may have been luck, so the schedule before it is measured too.
    void step_back() {
        if (stopped()) return;
        options_.run.progress("that is unreliable; trying the previous schedule");
        Reruns other = failure_.reruns;
        save(accepted_[accepted_.size() - 2]);
        rerun();
        if (failure_.reruns.reproduced <= other.reproduced) {
            std::swap(failure_.reruns, other);
            if (status_) save(accepted_.back());
        }
        failure_.alternative = other;
    }

    bool shows_violation(const Result<TrialRun>& run, const std::string& label) {
        if (!run) {
            status_ = run.error();
            return false;
        }
        const std::vector<std::string> kinds = violations_of(run->report);
        const bool same = std::ranges::count(kinds, failure_.violation) > 0;
        std::string outcome(to_string(run->report.verdict));
        if (!kinds.empty()) outcome = same ? failure_.violation : "only " + kinds.front();
        options_.run.progress(label + ": " + outcome);
        if (!same) {
            Trials::discard(run->directory);
            return false;
        }
        release(latest_.directory);
        note(*run);
        return true;
    }

    bool try_candidate(const Schedule& candidate) {
        const std::size_t count = candidate.faults.size();
        const std::string label = fmt::format(
            "shrink run {}, {} fault{}{}", ++failure_.shrink_runs, count, count == 1 ? "" : "s",
            count == saved_items() ? ", shorter" : "");
        // Most candidates need 2 runs or more, so the next ones start at once.
        std::string text = file_.text(candidate, failure_.scenario);
        if (text != candidate_) trials_.cancel();
        candidate_ = std::move(text);
        while (trials_.in_flight() < std::min<std::size_t>(trials_.jobs(), 3))
            trials_.start(file_, candidate);
        return shows_violation(trials_.next(), label);
    }

    // The model allows more than real file systems do.
    void confirm() {
        const Result<ScenarioFile> saved = ScenarioFile::load(failure_.scenario);
        if (!saved) return;
        const ScenarioFile real = saved->on_file_system("ext4");
        Reruns& reruns = failure_.on_ext4.emplace(Reruns{.faults = saved_items()});
        while (reruns.count < options_.reruns && !stopped()) {
            trials_.start(real, real.schedule());
            const std::string label =
                fmt::format("on ext4 {}/{}", reruns.count + 1, options_.reruns);
            const bool same = shows_violation(trials_.next(), label);
            if (stopped()) return;
            ++reruns.count;
            std::erase(failure_.causes, confirm_on_ext4);
            if (!same || reruns.reproduced++ > 0) continue;
            failure_.report = latest_.directory;
            failure_.reasons = latest_.reasons;
            failure_.causes = latest_.causes;
        }
    }

    void rerun() {
        Reruns& reruns = failure_.reruns = {.faults = saved_items()};
        while (reruns.count < options_.reruns && !stopped()) {
            const std::string label = fmt::format("rerun {}/{}", reruns.count + 1, options_.reruns);
            trials_.start_file(failure_.scenario);
            const bool same = shows_violation(trials_.next(), label);
            if (stopped()) return;
            ++reruns.count;
            reruns.reproduced += same ? 1 : 0;
        }
    }

    const SearchOptions& options_;
    const ScenarioFile& file_;
    Trials& trials_;
    SearchFailure& failure_;
    std::filesystem::path original_{};
    std::string candidate_{}; // whose runs are in flight
    Failing latest_{};        // the last run that showed the violation
    std::vector<Failing> accepted_{};
    Result<void> status_{};
};

} // namespace

Result<void> reduce_failure(
    const SearchOptions& options, const ScenarioFile& file, Trials& trials,
    const Schedule& schedule, const TrialRun& found, SearchFailure& failure) {
    return Reducer(options, file, trials, failure).reduce(schedule, found);
}

} // namespace promtact::chaos
