// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include <promtact/base/counted.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/outputs.hpp>

#include "chaos/verdict/report_internal.hpp"
#include "kinds_internal.hpp"
#include "outcomes_internal.hpp"
#include "shrink_internal.hpp"

namespace promtact::chaos {
namespace {

struct ItemEvidence {
    std::vector<std::size_t> suspects{};    // as in ShrinkHooks
    std::map<std::string, Item> observed{}; // likewise
    /// By name, of a drawn fault that began at a time: the event that its node had just shown.
    std::map<std::string, Trigger> events{};
};

// When the run first showed that something was wrong, if its report says so.
std::uint64_t evidence_ns(const Report& report) {
    const std::vector<history::Operation>& all = report.history.operations;
    std::uint64_t first = UINT64_MAX;
    for (const LostWrite& lost : report.lost_writes)
        first = std::min(first, all.at(lost.first_missing.value_or(lost.read)).end_ns);
    for (const Violation& one : report.violations)
        first = std::min(first, one.time_ns);
    for (const NodeExit& one : report.exits)
        first = std::min(first, one.time_ns);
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

// The rarest of the last 200 ms says most about the node's state.
std::optional<Trigger> event_before(const ItemOutcome& item, const Report& report) {
    const SeenEvent* best = nullptr;
    for (const SeenEvent& event : report.events) {
        const bool near =
            event.time_ns <= item.begin_ns && item.begin_ns < event.time_ns + 200'000'000;
        if (near && NodeId(event.node) == item.nodes[0] &&
            (best == nullptr || event.count <= best->count))
            best = &event;
    }
    if (best == nullptr) return std::nullopt;
    return Trigger{
        .kind = best->kind,
        .match = best->shape,
        .delay_ns = (item.begin_ns - best->time_ns) / 1'000'000 * 1'000'000};
}

// A stuck run has no moment of evidence, but some node has served nothing since one of the
// episodes.
std::uint64_t last_likely_slot(
    const Schedule& schedule, std::span<const ItemOutcome> outcomes, const Report& report) {
    std::map<std::string, std::uint64_t> served;
    for (const history::Operation& one : report.history.operations)
        if (one.completed()) served[one.node] = std::max(served[one.node], one.begin_ns);
    if (report.verdict != Verdict::stuck || served.empty()) return UINT64_MAX;
    const std::uint64_t silent_ns = std::ranges::min(std::views::values(served));
    for (std::size_t index = 0; index < outcomes.size(); ++index) {
        if (schedule.items[index].slot_end > 0 && outcomes[index].end_ns >= silent_ns)
            return schedule.items[index].slot_end;
    }
    return UINT64_MAX;
}

ItemEvidence weigh_evidence(
    const ScenarioFile& file, const Schedule& schedule, const Report& report,
    std::uint64_t seen_ns) {
    const std::vector<ItemOutcome> outcomes = outcomes_of(file, schedule, report);
    const std::vector<Position> positions = positions_of(file.plan());
    ItemEvidence evidence;
    Dice dice(0, 0);
    for (std::size_t index = 0; index < outcomes.size(); ++index) {
        const ItemOutcome& one = outcomes[index];
        if (one.occurrences == 0 || one.begin_ns > seen_ns) continue;
        evidence.suspects.push_back(index);
        Item item = schedule.items[index];
        if (item.slot_end == 0 || scenario::is_quiet(item.fault) || one.nodes.empty()) continue;
        const Position& position =
            positions[position_at(positions, report, one.nodes[0].value(), one.begin_ns)];
        const bool by_role = position.led && one.nodes.size() == 1;
        if (!item.awaited().empty()) item.timing.on.reset();
        if (item.timing.on) {
            if (by_role && !item.timing.on->nodes.empty())
                item.timing.on->nodes = position.draw(dice);
        } else {
            item.fault.start = Step(item.slot_begin);
            if (!scenario::needs_leader(item.fault)) {
                (item.is_inbound() ? item.fault.b : item.fault.a) =
                    by_role ? position.draw(dice) : one.nodes;
            }
            if (const auto on = event_before(one, report)) evidence.events[item.timing.name] = *on;
        }
        item.role = position.role;
        evidence.observed[item.timing.name] = item;
    }
    std::optional<std::size_t> cited;
    if (const auto all = cited_faults(report); !all.empty())
        cited = all[0]->repeats.value_or(static_cast<std::size_t>(all[0] - report.faults.data()));
    const std::uint64_t likely = last_likely_slot(schedule, outcomes, report);
    std::ranges::stable_sort(evidence.suspects, std::greater(), [&](std::size_t index) {
        return std::tuple(
            schedule.items[index].slot_end <= likely, cited && outcomes[index].fault == cited,
            outcomes[index].begin_ns);
    });
    return evidence;
}

// The next run may need a little longer, and must still reach the file's own actions.
std::optional<std::uint64_t> cut_step(const ScenarioFile& file, std::uint64_t seen_ns) {
    if (seen_ns == UINT64_MAX) return std::nullopt;
    const Scenario& scenario = file.plan().scenario;
    const std::uint64_t step = seen_ns / scenario.tick_ns + 1 + scenario.steps / 4;
    return file.accepts({}, step) ? step : std::max(step, scenario.steps);
}

// Each fault that began at a time waits for the event that came before it.
std::optional<Schedule> on_events(Schedule schedule, const std::map<std::string, Trigger>& events) {
    bool changed = false;
    for (Item& item : schedule.items) {
        if (item.timing.on || item.is_action() || !events.contains(item.timing.name)) continue;
        item.timing.on = events.at(item.timing.name);
        item.timing.on->nodes = item.is_inbound() ? item.fault.b : item.fault.a;
        changed = true;
    }
    return changed ? std::optional(schedule) : std::nullopt;
}

// A race that one try in 5 wins fails 5 of 6 runs with 8 tries. The faults of one episode can recur
// without making the schedule longer to read.
std::optional<Schedule> recurring(const Schedule& schedule, const ScenarioFile& file) {
    constexpr std::uint64_t rounds_max = 8;
    const auto first = std::ranges::find_if(schedule.items, &Item::slot_end);
    if (first == schedule.items.end() || first->slot_end != schedule.end() ||
        first->timing.times >= rounds_max)
        return std::nullopt;
    const std::uint64_t period = first->slot_end - first->slot_begin;
    std::uint64_t rounds = rounds_max;
    while (rounds > 1 && !file.fits(first->slot_begin + rounds * period))
        --rounds;
    Schedule longer{schedule.seed, schedule.items, UINT64_MAX, schedule.variation};
    for (Item& item : longer.items) {
        if (item.slot_end == 0) continue;
        if (rounds == 1 || item.is_action() || item.once) return std::nullopt;
        item.slot_end = item.slot_begin + rounds * period;
        item.timing.times *= rounds;
        if (item.timing.every_ns > 0) continue;
        // The event that a fault waits for may come a little earlier in the next round.
        const bool follows = item.timing.on && item.timing.name != first->timing.name;
        item.timing.every_ns = (period - (follows ? period / 8 : 0)) * file.plan().scenario.tick_ns;
    }
    return longer;
}

// Actions cannot recur, and several episodes must keep their order, so these are copied.
std::optional<Schedule> repeated(const Schedule& schedule, const ScenarioFile& file) {
    if (auto same = recurring(schedule, file)) return same;
    const auto first = std::ranges::find_if(schedule.items, &Item::slot_end);
    if (first == schedule.items.end() || std::ranges::any_of(schedule.items, &Item::once))
        return std::nullopt;
    const std::uint64_t period = schedule.end() - first->slot_begin;
    Schedule longer{schedule.seed, schedule.items, UINT64_MAX, schedule.variation};
    for (std::uint64_t round = 1; round < 4 && file.fits(longer.end() + period); ++round) {
        std::map<std::string, std::string> names;
        for (Item item : schedule.items) {
            if (item.slot_end == 0) continue;
            item.move_to(item.slot_begin + round * period);
            item.timing.name = names[item.timing.name] = file.unused_name(longer.items);
            if (!item.awaited().empty()) item.timing.on->match = names.at(item.timing.on->match);
            longer.items.push_back(std::move(item));
        }
    }
    return longer.end() > schedule.end() ? std::optional(longer) : std::nullopt;
}

class Reducer {
  public:
    Reducer(
        const SearchOptions& options, const ScenarioFile& file, Trials& trials,
        const WantedSymptoms& wanted, SearchFailure& failure)
        : options_(options), file_(file), trials_(trials), wanted_(wanted), failure_(failure) {}

    /// The directory of `found` stays.
    Result<void> reduce(const Schedule& schedule, const TrialRun& found) {
        original_ = found.directory;
        note(found, wanted_.any_of.at(0));
        accept(schedule);
        // The first evidence may be that of a symptom which is not wanted here.
        const bool mixed = !found.accepted.empty() || found.symptoms != wanted_.any_of;
        const std::uint64_t seen_ns = mixed ? UINT64_MAX : evidence_ns(found.report);
        const ItemEvidence evidence = weigh_evidence(file_, schedule, found.report, seen_ns);
        failure_.shrink_complete = true;
        shrink_schedule(
            schedule, file_.plan().scenario.steps,
            {.first_failing = [this](std::span<const Schedule> all) { return first_failing(all); },
             .always_fails =
                 [this](const Schedule& one, std::uint64_t runs) {
                     return always_fails(one, runs);
                 },
             .accepted = [this](const Schedule& smaller) { accept(smaller); },
             .suspects = evidence.suspects,
             .observed = evidence.observed,
             .cut_step = cut_step(file_, seen_ns),
             .jobs = trials_.jobs(),
             .recurring = [this](const Schedule& one) { return recurring(one, file_); },
             .needed =
                 [this](const std::string& name) {
                     if (failure_.shrink_complete && !stopped()) failure_.needed.push_back(name);
                 }});
        const std::size_t last = accepted_.size() - 1;
        // A client without a timeout hangs every time, and each rerun takes over a minute.
        const bool hangs = found.report.verdict == Verdict::stuck && !found.report.requests.empty();
        const std::uint64_t reruns = std::min(options_.reruns, hangs ? 1 : UINT64_MAX);
        failure_.reruns = rerun(file_, accepted_[last].schedule, "rerun", 0, reruns);
        try_instead(on_events(accepted_[last].schedule, evidence.events), "the observed events");
        try_instead(repeated(accepted_.back().schedule, file_), "its faults several times");
        // The last step of shrinking may have been luck.
        if (last > 0) try_instead(accepted_[last - 1].schedule, "the previous schedule");
        if (const auto& disk = file_.plan().cluster.disk; disk && disk->file_system == "posix")
            confirm();
        for (const auto& [name, value] : schedule.variation.to_texts())
            if (!failure_.variation.contains(name)) failure_.not_needed.push_back(name);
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
        Symptom symptom{};
    };

    void note(const TrialRun& run, const Symptom& symptom) {
        latest_ = {
            .directory = run.directory,
            .reasons = run.report.reasons,
            .causes = run.report.causes,
            .symptom = symptom};
        if (!run.accepted.empty()) failure_.accept_file = options_.accept;
    }

    [[nodiscard]] bool stopped() const { return !status_ || options_.run.interrupted(); }

    // Removes the files of a run, unless something still refers to them.
    void release(const std::filesystem::path& directory) {
        if (directory == original_ || directory == failure_.report) return;
        if (std::ranges::count(accepted_, directory, &Failing::directory) == 0)
            Trials::discard(directory);
    }

    void show_latest() {
        failure_.report = latest_.directory;
        failure_.reasons = latest_.reasons;
        failure_.causes = latest_.causes;
        failure_.violation = latest_.symptom.title;
        failure_.accept = latest_.symptom.entry;
    }

    // Saves at once, so that an interrupt or a crash leaves the best schedule so far.
    void accept(const Schedule& schedule) {
        latest_.schedule = schedule;
        const Failing& failing = accepted_.emplace_back(latest_);
        show_latest();
        failure_.faults = failing.schedule.to_lines(false);
        failure_.actions = failing.schedule.to_lines(true);
        failure_.variation = schedule.variation.to_texts();
        failure_.cuts_power = false;
        for (const Item& item : schedule.items) {
            if (item.disk != DiskAction::power) continue;
            failure_.file_system = file_.plan().cluster.disk.value_or(Disk{}).file_system;
            failure_.cuts_power |= !item.written;
        }
        status_ = save_schedule(options_, file_, schedule, failure_.scenario);
        if (!status_ || accepted_.size() == 1) return;
        options_.run.progress(format_text(
            "saved: {}, with {}", failure_.scenario.string(),
            strings::counted(schedule.items.size(), "fault")));
    }

    // While fewer than 8 in 10 reruns fail, the more reliable of the two is saved. More faults are
    // worth that only below 5 in 10.
    void try_instead(const std::optional<Schedule>& other, const std::string& name) {
        Reruns& saved = failure_.reruns;
        if (!other || 5 * saved.reproduced >= 4 * saved.count || stopped()) return;
        if (options_.shrink_time.count() == 0 || !file_.accepts(other->items, other->steps_max))
            return;
        if (other->items.size() > saved.faults && 2 * saved.reproduced >= saved.count) return;
        options_.run.progress("that is unreliable; trying " + name);
        failure_.alternative = rerun(file_, *other, "rerun", saved.reproduced + 1, options_.reruns);
        if (failure_.alternative->reproduced <= saved.reproduced || !status_) return;
        std::swap(saved, *failure_.alternative);
        accept(*other);
    }

    [[nodiscard]] const Symptom* wanted_among(const std::vector<Symptom>& shown) const {
        const auto part = wanted_.exact ? &Symptom::entry : &Symptom::title;
        for (const Symptom& one : wanted_.any_of) {
            if (const auto same = std::ranges::find(shown, one.*part, part); same != shown.end())
                return &*same;
        }
        return nullptr;
    }

    bool shows_violation(const Result<TrialRun>& run, const std::string& label) {
        if (!run) {
            status_ = run.error();
            return false;
        }
        const std::vector<Symptom>& kinds = run->symptoms;
        const Symptom* same = wanted_among(kinds);
        std::string outcome(to_string(run->report.verdict));
        if (!kinds.empty()) outcome = same != nullptr ? same->title : "only " + kinds.front().title;
        options_.run.progress(label + ": " + outcome);
        if (same == nullptr) {
            Trials::discard(run->directory);
            return false;
        }
        release(latest_.directory);
        note(*run, *same);
        return true;
    }

    bool may_shrink() {
        if (stopped() || watch_.elapsed() >= options_.shrink_time) failure_.shrink_complete = false;
        return failure_.shrink_complete;
    }

    CandidateResults first_failing(std::span<const Schedule> all) {
        CandidateResults results;
        std::map<std::uint64_t, std::size_t> indices; // by the number of the run
        for (std::size_t next = 0; !results.failed;) {
            for (; next < all.size() && trials_.in_flight() < trials_.jobs(); ++next) {
                if (may_shrink() && file_.accepts(all[next].items, all[next].steps_max))
                    indices[trials_.start(file_, all[next])] = next;
            }
            if (trials_.in_flight() == 0) break;
            const Result<TrialRun> run = trials_.next();
            const std::size_t index = run ? indices.at(run->number) : 0;
            const std::string size = strings::counted(all[index].items.size(), "fault");
            if (shows_violation(
                    run, format_text("shrink run {}, {}", ++failure_.shrink_runs, size))) {
                results.failed = index;
            } else {
                results.passed.push_back(index);
            }
        }
        trials_.cancel();
        return results;
    }

    bool always_fails(const Schedule& schedule, std::uint64_t runs) {
        if (!may_shrink() || !file_.accepts(schedule.items, schedule.steps_max)) return false;
        const Reruns done = rerun(file_, schedule, "a check of reliability, run", runs, runs);
        failure_.shrink_runs += done.count;
        return done.reproduced == runs;
    }

    // Gives up once fewer than `needed` can fail.
    Reruns rerun(
        const ScenarioFile& file, const Schedule& schedule, std::string_view label,
        std::uint64_t needed, std::uint64_t total) {
        Reruns reruns{.faults = schedule.items.size()};
        while (reruns.count < total && reruns.reproduced + total - reruns.count >= needed &&
               !stopped()) {
            while (trials_.in_flight() <
                   std::min<std::uint64_t>(trials_.jobs(), total - reruns.count))
                trials_.start(file, schedule);
            const bool same = shows_violation(
                trials_.next(), format_text("{} {}/{}", label, reruns.count + 1, total));
            if (stopped()) break;
            ++reruns.count;
            reruns.reproduced += same ? 1 : 0;
        }
        trials_.cancel();
        return reruns;
    }

    // The model allows more than real file systems do.
    void confirm() {
        failure_.on_ext4 = rerun(
            file_.on_file_system("ext4"), accepted_.back().schedule, "on ext4", 0, options_.reruns);
        if (failure_.on_ext4->count > 0) std::erase(failure_.causes, confirm_on_ext4);
        if (failure_.on_ext4->reproduced > 0) show_latest();
    }

    const SearchOptions& options_;
    const ScenarioFile& file_;
    Trials& trials_;
    const WantedSymptoms& wanted_;
    SearchFailure& failure_;
    std::filesystem::path original_{};
    Stopwatch watch_{};
    Failing latest_{}; // the last run that showed the violation
    std::vector<Failing> accepted_{};
    Result<void> status_{};
};

} // namespace

Result<void> save_schedule(
    const SearchOptions& options, const ScenarioFile& file, const Schedule& schedule,
    const std::filesystem::path& path) {
    const auto write = [&] { return harness::write_output(path, file.text(schedule, path)); };
    // It is a copy of the scenario, whose `files` and `env` may hold keys.
    const bool open = is_world_readable(options.file) && !file.has_password();
    PROMTACT_TRY(open ? write() : create_privately(write));
    std::error_code ignored;
    give_to_invoker(std::filesystem::canonical(path, ignored));
    const bool first = path == options.save || path == options.run.out / "failure.json";
    if (!first || options.save_schedule.empty()) return {};
    PROMTACT_TRY(harness::write_output(options.save_schedule, file.schedule_text(schedule)));
    give_to_invoker(std::filesystem::canonical(options.save_schedule, ignored));
    return {};
}

Result<void> reduce_failure(
    const SearchOptions& options, const ScenarioFile& file, Trials& trials,
    const Schedule& schedule, const TrialRun& found, const WantedSymptoms& wanted,
    SearchFailure& failure) {
    return Reducer(options, file, trials, wanted, failure).reduce(schedule, found);
}

} // namespace promtact::chaos
