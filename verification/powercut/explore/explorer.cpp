// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <thread>
#include <utility>

#include <promtact/crash_model/hash.hpp>

#include "explorer_internal.hpp"
#include "io_errors_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::mixed;

// So many recoveries of the checker get crash states, and so many failed syncs get stacks.
constexpr std::uint64_t recordings_max = 24;

// The kinds of change that a recording makes.
std::uint64_t hash_of_changes(const Scenario& scenario) {
    std::set<std::uint64_t> sites;
    std::uint64_t hash = row_of(scenario.origin_hazard);
    for (crash_model::Index index = 0; index < scenario.model.size(); ++index) {
        const std::uint64_t site = scenario.model.facts(index).site;
        if (scenario.model.op(index).mutates() && sites.insert(site).second) hash += site;
    }
    return hash;
}

void count_group(const Group& group, StateCounts& counts) {
    const std::uint64_t checked = group.checked ? 1 : 0;
    if (group.lane.checks_states()) {
        ++counts.groups;
        counts.groups_checked += checked;
        counts.total += group.total;
    } else if (group.lane.injects_errors()) {
        const bool sync = group.lane.work == Work::failed_sync &&
                          std::get<Fault>(group.tasks[0]).base->parent == nullptr;
        ++(sync ? counts.syncs_to_fail : counts.errors_to_inject);
        (sync ? counts.syncs_failed : counts.errors_injected) += checked;
        counts.errors_to_inject += group.total - 1;
        counts.errors_injected += group.repeats_checked;
    }
}

} // namespace

Explorer::Explorer(const Subject& subject, const FirstRun& first, const Repairs& repairs)
    : outside_control(subject), subject_(subject), first_(first), repairs_(repairs),
      schedule_(subject.plan.seed) {
    schedule_.add(states_of(subject, *first.scenario));
    if (first.reopening) schedule_.add(states_of(subject, *first.reopening));
    schedule_.add(faults_of(subject, first));
    const crash_model::Model& model = first.scenario->model;
    counts_.lines = model.acknowledged(model.size());
    counts_.operations = model.size() - counts_.lines;
    counts_.writer_stopped = first.stopped;
    turnover_.add(model, subject.runs_once() ? 0 : first.scenario->first_line());
    if (first.failing && count_state(*first.failing)) failing_states_[0] = *first.failing;
}

Result<std::optional<FailingState>>
Explorer::run(std::span<Executor> executors, const Schedule::Allows& allows) {
    using std::chrono::steady_clock;
    const std::chrono::nanoseconds before = spent.time;
    const steady_clock::time_point began = steady_clock::now();
    const Schedule::Allows timed = [&](Lane lane, Depth depth) {
        spent.time = before + (steady_clock::now() - began);
        return allows(lane, depth);
    };
    std::vector<std::thread> workers;
    for (Executor& executor : executors)
        workers.emplace_back([&] { work(executor, timed); });
    for (std::thread& worker : workers)
        worker.join();
    PROMTACT_ASSERT(in_flight_.empty());
    counts_.jobs = executors.size();
    if (spent.stage != Stage::errors)
        counts_.duration_ns += static_cast<std::uint64_t>((steady_clock::now() - began).count());
    if (failing_states_.empty() && error_) return *error_;
    if (failing_states_.empty()) return std::optional<FailingState>();
    return std::optional(std::move(failing_states_.extract(failing_states_.begin()).mapped()));
}

Result<void> Explorer::add_access_faults(Executor& executor, Report& report) {
    PROMTACT_TRY_ASSIGN(
        std::vector<Group> groups, access_faults_of(executor, subject_, first_, report));
    schedule_.add(std::move(groups));
    return {};
}

Result<void> Explorer::add_stepped_runs(Executor& executor, Report& report) {
    // Each store costs a page of memory, and about 0.2 ms.
    const std::uint64_t states =
        subject_.plan.states.value_or(subject_.plan.quick ? 0 : states_default);
    const std::uint64_t stores = std::min(
        3 * std::clamp<std::uint64_t>(states, 300, 10'000),
        1 + subject_.plan.memory_bytes / 16 / crash_model::page_bytes);
    if (!first_.sound || subject_.focus || !is_wanted(subject_.plan, Hazard::kill)) return {};
    for (const std::optional<Scenario>* base : {&first_.scenario, &first_.reopening}) {
        if (!*base ||
            std::ranges::none_of((*base)->model.recording().ops, &crash_model::Op::mapped))
            continue;
        if (!executor.backend().abilities().steps_stores) {
            for (const Hazard hazard : including(Hazard::kill)) {
                tallies_[row_of(hazard)].needs_store_order |=
                    stores_may_matter((*base)->model, first_);
            }
            continue;
        }
        PROMTACT_TRY_ASSIGN(
            auto run,
            record_fault(executor, subject_, first_, {.base = &**base, .stepped_stores = stores}));
        PROMTACT_ASSERT(run.has_value());
        const Scenario& stepped = scenarios_.emplace_back(std::move(run->scenario));
        schedule_.add(kills_at_stores_of(stepped));
        if (stepped.parent == nullptr) note_unstepped(stepped.model, report);
    }
    return {};
}

void Explorer::note_unstepped(const crash_model::Model& model, Report& report) {
    const crash_model::Recording& recording = model.recording();
    if (recording.store_points.empty()) {
        for (const Hazard hazard : including(Hazard::kill))
            tallies_[row_of(hazard)].needs_store_order = true;
    }
    const crash_model::Index last =
        recording.store_points.empty() ? 0 : recording.store_points.back();
    const auto is_store = [](const crash_model::Op& op) { return op.mapped; };
    if (model.acknowledged(last) > 0 ||
        std::none_of(recording.ops.begin() + last, recording.ops.end(), is_store))
        return;
    report.warnings.push_back(
        "only the first " + std::to_string(recording.store_points.size()) +
        " stores to a mapping were recorded one by one, which is less than one commit. A long "
        "copy is skipped; for other stores, raise --states, or allow ptrace and perf events");
}

void Explorer::add_long_run(LongRun run, std::uint64_t states) {
    using namespace std::chrono_literals;
    counts_.long_run_lines = run.lines;
    counts_.long_run_bytes = run.bytes;
    counts_.writer_stopped = run.stopped;
    if (!run.scenario) return;
    if (spent.failed) spent.states_before_long_run = spent.states;
    const Scenario& scenario = scenarios_.emplace_back(*std::move(run.scenario));
    turnover_.add(scenario.model, scenario.first_line());
    // Its checks may take as long as all the others, but 100 cover the calls of a compaction.
    const auto time = std::max<std::chrono::microseconds>(
        first_.check_cpu * static_cast<std::int64_t>(states), 20s);
    const auto checks = static_cast<std::uint64_t>(time / (run.check_cpu + 1ms));
    long_state_cost_ = Schedule::allowance / std::max<std::uint64_t>(checks, 100);
    std::vector<Group> groups = states_of(subject_, scenario);
    for (Group& group : groups)
        group.cost = long_state_cost_;
    // Each fault repeats the run up to its call. By default they add up to one more long run.
    untraced_long_run_ = &scenario;
    long_fault_operations_ =
        long_run_operations * std::max<std::uint64_t>(states / states_default, 1);
    for (Group& group : faults_in_new_work(subject_, first_, scenario)) {
        const std::uint64_t weight = group.lane.injects_errors() ? 1 : 4; // kills come first
        group.cost = 1 + weight * Schedule::allowance * group.op / long_fault_operations_;
        groups.push_back(std::move(group));
    }
    // A first start makes many of the same calls, but has nothing to lose.
    for (Group& group : groups) {
        for (std::uint64_t* hash : {&group.key, &group.site, &group.kind})
            *hash = mixed({*hash, long_run_operations});
    }
    schedule_.add(std::move(groups));
    const FailingState end{&scenario, {scenario.model.size()}, Check::checker, run.at_end};
    if (run.at_end.failed() && is_wanted(subject_.plan, Hazard::kill) && count_state(end))
        failing_states_[0] = end;
}

Result<void> Explorer::add_later_access_faults(Executor& executor) {
    const Scenario* run = std::exchange(untraced_long_run_, nullptr);
    if (run == nullptr || (spent.failed && !subject_.plan.keep_going)) return {};
    PROMTACT_TRY_ASSIGN(auto groups, later_access_faults_of(executor, subject_, first_, *run));
    for (Group& group : groups) {
        group.tasks.resize(1);
        const crash_model::Index point = std::get<Fault>(group.tasks[0]).error.op;
        group.cost = 1 + Schedule::allowance * point / long_fault_operations_;
    }
    schedule_.add(std::move(groups));
    return {};
}

void Explorer::work(Executor& executor, const Schedule::Allows& allows) {
    std::unique_lock lock(mutex_);
    while (failing_states_.empty() && !error_) {
        const std::optional<Turn> turn = schedule_.take(allows);
        if (!turn && in_flight_.empty()) break;
        if (!turn) {
            changed_.wait(lock); // NOLINT(bugprone-spuriously-wake-up-functions): in a loop
            continue;
        }
        if (turn->group->lane.injects_errors()) ++spent.errors;
        if (turn->group->lane.work == Work::failed_sync) ++spent.syncs;
        if (turn->group->lane.injects_errors() && turn->repeat) ++spent.repeated_errors;
        in_flight_.insert(turn->number);
        lock.unlock();
        const bool of_state = std::holds_alternative<State>(turn->task) ||
                              std::holds_alternative<Restart>(turn->task);
        executor.first_limit = of_state ? state_limit : fault_limit;
        const Result<void> performed = std::visit(
            [&](const auto& task) { return perform(executor, *turn, task); }, turn->task);
        executor.first_limit.reset();
        lock.lock();
        in_flight_.erase(turn->number);
        if (!performed && !error_) error_ = performed.error();
        changed_.notify_all();
    }
}

// Empty if nothing can be learnt from the crash.
std::optional<FailingState>
Explorer::prepare(const Scenario& scenario, const crash_model::Crash& crash, Check check) const {
    const std::optional<crash_model::Crash> rest = repairs_.apply(scenario, crash);
    if (!rest) return std::nullopt;
    // Only the writer can say whether a store that the checker does not know yet is usable.
    const bool unknown =
        !subject_.accepts_unused_disk && subject_.promised(scenario, *rest, rest->point).empty();
    if (unknown && subject_.plan.cuts_per_disk == 1) return std::nullopt;
    return FailingState{&scenario, *rest, unknown ? Check::restart : check};
}

// False if it has been counted before.
bool Explorer::count_state(const FailingState& failing) {
    const Scenario& scenario = *failing.scenario;
    std::uint64_t hash = mixed({reinterpret_cast<std::uintptr_t>(&scenario), failing.crash.point});
    for (const crash_model::Loss& loss : scenario.model.closed(failing.crash).losses)
        hash = mixed({hash, loss.op, loss.from, loss.to, loss.size_kept});
    if (!seen_.insert(hash).second) return false;
    counts_.checked = ++spent.states;
    if (const Phase phase = scenario.phase_at(failing.crash.point); phase != Phase::after_io_error)
        ++counts_.by_phase[static_cast<std::size_t>(phase)];
    if (scenario.model.first_error() < failing.crash.point) ++spent.states_after_errors;
    ++tallies_[row_of(scenario.hazard_of(failing.crash))].checks;
    if (scenario.long_time) ++counts_.long_run_states;
    return true;
}

bool Explorer::was_accepted(const Turn& turn, const Digest128& digest) {
    const std::lock_guard lock(mutex_);
    if (!accepted_.contains(digest)) return false;
    turn.group->checked = true;
    ++counts_.reused_checks;
    return true;
}

// What the checker or the writer does to recover a state of the first recording is crashed in turn.
Result<bool> Explorer::survives(Executor& executor, const Turn& turn, FailingState failing) {
    const Scenario& scenario = *failing.scenario;
    const std::string lines = subject_.promised(scenario, failing.crash, failing.crash.point);
    const std::optional<Digest128> digest =
        check_digest(subject_, failing, lines, first_.check_cpu);
    if (digest && was_accepted(turn, *digest)) return true;
    PROMTACT_TRY_ASSIGN(
        Checked checked, subject_.test(executor, scenario, failing.check, failing.crash, lines));
    std::unique_lock lock(mutex_);
    turn.group->checked = true;
    const std::set<std::string>& damaged = checked.outcome.damaged;
    const auto is_known = [&](const std::string& file) {
        return !repairs_.apply(scenario, failing.crash, file);
    };
    if (!damaged.empty() && std::ranges::all_of(damaged, is_known)) return true;
    const bool can_keep =
        scenario.phase == Phase::run && scenario.outside.is_sure(failing.crash.point);
    if (checked.outcome.failed()) {
        if (!is_wanted(subject_.plan, turn.group->lane.hazard())) return false;
        // A fault that has led to a hang is repeated only for its stacks.
        const auto earlier = failing_states_.find(turn.number);
        const bool repeats = earlier != failing_states_.end() && earlier->second.outcome.stuck();
        failing.outcome =
            repeats && checked.outcome.hasty ? earlier->second.outcome : checked.outcome;
        if (failing.outcome.stuck()) executor.first_limit = executor.usual_limit();
        if (!failing.outcome.hasty) {
            ++turn.group->failures;
            ++spent.failures[{turn.group->lane.phase, turn.group->lane.hazard()}];
        }
        if (can_keep && failing.check == Check::restart && failing.outcome.role == Role::checker) {
            failing.restarted =
                &scenarios_.emplace_back(subject_.recovery(failing, std::move(checked)));
        }
        failing_states_.insert_or_assign(turn.number, std::move(failing));
        return false;
    }
    if (digest) accepted_.insert(*digest);
    const bool restart = std::holds_alternative<Restart>(turn.task);
    const bool wanted =
        restart || (failing.check == Check::checker && recoveries_.size() < recordings_max);
    lock.unlock();
    PROMTACT_TRY(outside_control.test(executor, failing, lines));
    if (!wanted || !can_keep ||
        std::ranges::none_of(checked.recording.ops, &crash_model::Op::mutates))
        return true;
    std::list<Scenario> recovery;
    const std::uint64_t changes =
        hash_of_changes(recovery.emplace_back(subject_.recovery(failing, std::move(checked))));
    lock.lock();
    if (!restart && !recoveries_.insert(changes).second) return true;
    lock.unlock();
    keep(turn, recovery, states_of(subject_, recovery.front()));
    return true;
}

// Leaves the groups of a run with an error that no earlier one has. False if there is none, or if
// the recording would take too much memory.
bool Explorer::make_room(const Scenario& scenario, std::vector<Group>& groups) {
    const crash_model::Recording& recording = scenario.model.recording();
    const std::uint64_t bytes =
        recording.start.arenas.back()->bytes() +
        recording.ops.size() * (sizeof(crash_model::Op) + sizeof(crash_model::Facts));
    const std::lock_guard lock(mutex_);
    std::erase_if(
        groups, [&](const Group& group) { return schedule_.groups().contains(group.key); });
    const bool fits = kept_bytes_ + bytes <= subject_.plan.memory_bytes / 16;
    if (!fits) {
        for (const Group& group : std::exchange(groups, {}))
            forgotten_.emplace(group.key, group.lane);
    }
    if (!groups.empty()) kept_bytes_ += bytes;
    return !groups.empty();
}

void Explorer::keep(const Turn& turn, std::list<Scenario>& one, std::vector<Group> groups) {
    const Scenario& kept = one.front();
    std::unique_lock lock(mutex_);
    scenarios_.splice(scenarios_.end(), one);
    // A group's first member is checked first, so the workers' speed must not choose it.
    PROMTACT_ASSERT(in_flight_.contains(turn.number));
    changed_.wait(lock, [&] { return *in_flight_.begin() == turn.number; });
    if (turn.group->cost > 0) {
        for (Group& group : groups)
            group.cost = long_state_cost_;
    }
    schedule_.add(std::move(groups));
    if (turn.group->lane.work == Work::restart)
        schedule_.add(recovery_errors_of(subject_, first_, kept, schedule_));
}

Result<void> Explorer::perform(Executor& executor, const Turn& turn, const State& state) {
    const Scenario& scenario = *state.scenario;
    const auto failing = prepare(
        scenario, crash_model::crash_of(scenario.model, state.candidate, subject_.plan.seed),
        Check::checker);
    if (!failing) return {};
    std::unique_lock lock(mutex_);
    turn.group->checked = true;
    if (!count_state(*failing)) return {};
    lock.unlock();
    PROMTACT_TRY(survives(executor, turn, *failing));
    return {};
}

Result<void> Explorer::perform(Executor& executor, const Turn& turn, const Restart& restart) {
    const Scenario& scenario = *restart.state.scenario;
    const auto failing = prepare(
        scenario,
        crash_model::crash_of(scenario.model, restart.state.candidate, subject_.plan.seed),
        Check::restart);
    if (failing) PROMTACT_TRY(survives(executor, turn, *failing));
    return {};
}

Result<void> Explorer::perform(Executor& executor, const Turn& turn, const SomeStores& stores) {
    const Scenario& scenario = *stores.scenario;
    const Hazard hazard = turn.group->lane.hazard();
    if (!subject_.accepts_unused_disk && !subject_.restarts && scenario.lines(stores.from).empty())
        return {};
    PROMTACT_TRY_ASSIGN(const bool accepted, accepts_any_order(executor, subject_, stores));
    const std::lock_guard lock(mutex_);
    turn.group->checked = true;
    counts_.checked = ++spent.states;
    ++counts_.by_phase[static_cast<std::size_t>(turn.group->lane.phase)];
    ++tallies_[row_of(hazard)].checks;
    if (!accepted) doubts_.emplace_back(hazard, stores);
    return {};
}

// The retries that a quick search did not wait for may repair the files, so a run that it has cut
// short must not decide the verdict.
Result<bool> Explorer::needs_patience(Executor& executor, const FaultRun& run) const {
    if (!run.cut_short || spent.failed) return false;
    const auto end = prepare(run.scenario, {end_of_failed_run(run.scenario.model)}, Check::checker);
    if (!end) return false;
    PROMTACT_TRY_ASSIGN(const Outcome outcome, subject_.test(executor, *end));
    return outcome.failed();
}

// Giving up after an error is right, and after SIGKILL a stale lock may be all that is wrong. A
// writer that did not restart is therefore blamed only if it also fails on those files after a
// reboot.
Result<void> Explorer::perform(Executor& executor, const Turn& turn, Fault fault) {
    const Lane lane = turn.group->lane;
    std::unique_lock lock(mutex_);
    const bool with_stacks = lane.work == Work::kill || (lane.work == Work::failed_sync &&
                                                         turn.group->depth == Depth::call_site &&
                                                         spent.syncs <= recordings_max);
    lock.unlock();
    // Stacks tell call sites apart, in states and in known causes. A failure is repeated for its
    // own.
    fault.stacks = fault.stacks || with_stacks || spent.causes > 0 || !subject_.plan.accept.empty();
    PROMTACT_TRY_ASSIGN(auto run, record_fault(executor, subject_, first_, fault));
    if (!run) return {};
    PROMTACT_TRY_ASSIGN(const bool repeat, needs_patience(executor, *run));
    fault.patient = fault.patient || repeat;
    if (repeat) return perform(executor, turn, fault);
    PROMTACT_TRY(find_altered_files(executor, subject_, first_, fault, run->scenario));
    std::list<Scenario> one;
    const Scenario& scenario = one.emplace_back(std::move(run->scenario));
    // Once the search has stopped early, another loss may have a cause that it has not met.
    const bool with_losses =
        subject_.plan.keep_going || !spent.failed || !spent.failed_rows.contains(Hazard::posix);
    std::vector<Group> groups = states_of(subject_, scenario);
    if (lane.injects_errors() && !with_losses)
        std::erase_if(groups, [](const Group& group) { return group.lane.work != Work::window; });
    const std::vector<crash_model::Crash> decisive =
        lane.injects_errors() ? take_share_of_run(groups, subject_.plan.seed)
                              : std::vector{crash_model::Crash{scenario.first}};
    bool survived = true;
    for (const crash_model::Crash& crash : decisive) {
        const bool restart = std::exchange(run->restart_failed, false);
        const auto failing = prepare(scenario, crash, restart ? Check::restart : Check::checker);
        if (!failing || !survived) continue;
        PROMTACT_TRY_ASSIGN(survived, survives(executor, turn, *failing));
    }
    const bool again = !survived && !std::exchange(fault.stacks, true);
    if (again) groups.clear();
    if (!lane.injects_errors() || make_room(scenario, groups) || !survived)
        keep(turn, one, std::move(groups));
    if (again) return perform(executor, turn, fault);
    lock.lock();
    if (turn.repeat) ++turn.group->repeats_checked;
    return {};
}

// A known window explains a part of the stores within it, but SIGBUS needs no crash to get there.
void Explorer::note_doubts(Tallies& tallies) const {
    const std::vector<std::string> files =
        subject_.files ? subject_.files->changed_files() : std::vector<std::string>(1);
    for (const auto& doubt : doubts_) {
        const Hazard mildest = doubt.first;
        const SomeStores& stores = doubt.second;
        const auto in_window = [&](const std::string& file) {
            return repairs_.in_window(*stores.scenario, stores.from, file) ||
                   repairs_.in_window(*stores.scenario, stores.to, file);
        };
        if (mildest == Hazard::kill && std::ranges::any_of(files, in_window)) continue;
        for (const Hazard hazard : including(mildest))
            tallies[row_of(hazard)].needs_store_order = true;
    }
}

Tallies Explorer::summarise(Report& report) const {
    StateCounts& counts = report.states.emplace(counts_);
    counts.rotated.assign(turnover_.rotated.begin(), turnover_.rotated.end());
    counts.replaced.assign(turnover_.replaced.begin(), turnover_.replaced.end());
    counts.removed.assign(turnover_.removed.begin(), turnover_.removed.end());
    Tallies tallies = tallies_;
    std::map<std::pair<Hazard, Phase>, Gap> gaps;
    std::multimap<std::pair<Depth, crash_model::Index>, const Group*> missed;
    for (const auto& [key, group] : schedule_.groups()) {
        if (!is_wanted(subject_.plan, group.lane.hazard())) continue;
        count_group(group, counts);
        if (group.checked && group.lane.injects_errors())
            tallies[row_of(group.lane.hazard())].checks += 1 + group.repeats_checked;
        ++gaps[{group.lane.hazard(), group.lane.phase}].total;
        if (!group.checked) missed.insert({{group.depth, group.op}, &group});
    }
    for (const auto& [key, lane] : forgotten_) {
        ++gaps[{lane.hazard(), lane.phase}].total;
        ++gaps[{lane.hazard(), lane.phase}].missed;
    }
    note_doubts(tallies);
    if (first_.failing) counts.groups_checked = std::max<std::uint64_t>(counts.groups_checked, 1);
    bool losses_left = false;
    for (const auto& [order, group] : missed) {
        const Lane lane = group->lane;
        Gap& gap = gaps[{lane.hazard(), lane.phase}];
        if (++gap.missed <= 10 && group->op != crash_model::never)
            gap.calls.push_back(crash_model::call_text(*group->model, group->op));
        losses_left = losses_left || lane.hazard() == Hazard::power_cut;
        const bool needed = group->depth == Depth::call_site && group->cost == 0 &&
                            (lane.injects_errors() || lane.phase <= Phase::recovery);
        if (!spent.failed || !needed || group->taken > 0) continue;
        for (const Hazard hazard : including(lane.hazard()))
            tallies[row_of(hazard)].abandoned = true;
    }
    for (const auto& [where, gap] : gaps) {
        if (gap.missed > 0) {
            report.not_reached.push_back(
                {where.first, where.second, gap.missed, gap.total, gap.calls});
        }
    }
    if (!subject_.restarts && !subject_.runs_once())
        report.not_reached.push_back({Hazard::kill, Phase::recovery});
    // A state also counts for the harsher hazards, but those that lose nothing do not stand for
    // them.
    std::uint64_t& cuts = tallies[row_of(Hazard::power_cut)].checks;
    if (cuts > 0 || !losses_left) cuts += tallies[row_of(Hazard::kill)].checks;
    tallies[row_of(Hazard::posix)].checks += cuts;
    for (const Hazard hazard : all_hazards)
        if (!is_wanted(subject_.plan, hazard)) tallies[row_of(hazard)] = {};
    return tallies;
}

} // namespace promtact::powercut
