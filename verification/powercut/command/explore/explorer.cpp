// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <thread>
#include <utility>
#include <vector>

#include <promtact/posix/hash.hpp>

#include "explore/explorer_internal.hpp"
#include "explore/failed_syncs_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::durability {
namespace {

using posix::Index;
using posix::mixed;
using posix::SyncFault;

constexpr std::size_t faults_max = 24;       // of each kind
constexpr std::uint64_t recoveries_max = 24; // of the checker

// What a repair rules out, and which set a hash belongs to.
enum Tag : std::uint64_t {
    any_loss,
    acknowledged_loss,
    torn,
    cut_at_sector,
    cut_at_page,
    short_write,
    failed_call,
    dropped,
    dropped_before_restart,
    crash_after,
    state_tag,
    damage_tag,
    recovery_tag,
    overtaken,
    crash_at_line_after
};

std::uint64_t sample_size(const Plan& plan) {
    return std::max<std::uint64_t>(plan.states.value_or(0), states_default);
}

// A cause that needs SIGKILL or an error says nothing about the other phases.
std::uint64_t repair_key(Tag tag, std::uint64_t what, Phase phase) {
    return mixed({tag, what, phase >= Phase::after_kill ? static_cast<std::uint64_t>(phase) : 0});
}

// `witness` is the site of the operation that overtakes.
std::uint64_t place_of(Tag tag, const posix::Facts& facts, Limits limits, std::uint64_t witness) {
    const bool window = tag == crash_after || tag == crash_at_line_after;
    return mixed({window ? facts.shape : facts.site, limits, witness});
}

std::uint64_t place_in(const Scenario& scenario, std::uint64_t place) {
    return mixed({place, reinterpret_cast<std::uintptr_t>(&scenario)});
}

// Recovery meets zeros and a missing end in different code, and ext4 cuts only at a page.
Tag tear_tag(const posix::Loss& loss) {
    if (loss.size_kept) return torn;
    return loss.from % posix::page_bytes == 0 ? cut_at_page : cut_at_sector;
}

std::uint64_t hash_of(const Scenario& scenario, const posix::Crash& crash, Check check) {
    std::uint64_t hash = mixed(
        {state_tag, reinterpret_cast<std::uintptr_t>(&scenario), crash.point,
         static_cast<std::uint64_t>(check)});
    for (const posix::Loss& loss : crash.losses)
        hash = mixed({hash, loss.op, loss.from, loss.to, loss.size_kept});
    return hash;
}

// The kinds of change that a recording makes; 0 if it makes none.
std::uint64_t hash_of_changes(const posix::Model& model) {
    std::set<std::uint64_t> sites;
    for (Index index = 0; index < model.size(); ++index)
        if (model.op(index).mutates()) sites.insert(model.facts(index).site);
    std::uint64_t hash = 0;
    for (const std::uint64_t site : sites)
        hash = mixed({recovery_tag, hash, site});
    return hash;
}

} // namespace

Explorer::Explorer(const Subject& subject, const Scenario& first, const Enough& enough)
    : subject_(subject), first_(first), enough_(enough), schedule_(subject.plan.seed) {
    schedule_.add(groups_of(subject, first, sample_size(subject.plan)));
    add_faults(first.model);
    counts_.lines = first.model.acknowledged(first.model.size());
    counts_.operations = first.model.size() - counts_.lines;
}

// Syncs differ by their file and by the change that came before them.
void Explorer::add_faults(const posix::Model& model) {
    std::set<std::uint64_t> kills;
    std::uint64_t syncs = 0;
    std::uint64_t change = 0;
    for (Index index = 0; index < model.size(); ++index) {
        const posix::Facts& facts = model.facts(index);
        if (model.op(index).mutates()) change = facts.shape;
        if (model.op(index).call != posix::Call::sync) continue;
        const std::uint64_t kind = mixed({facts.site, change, facts.acknowledged == 0});
        if (subject_.restarts && kills.size() < faults_max && kills.insert(kind).second)
            schedule_.add({.fault = {SyncFault::Kind::hold, syncs}}, later_rank);
        ++syncs;
    }
    if (!subject_.plan.posix || !subject_.plan.failed_syncs) return;
    const SyncsToFail order = syncs_to_fail(model, faults_max, subject_.plan.seed);
    for (const std::uint64_t sync : order.first_of_kind)
        schedule_.add({.fault = {SyncFault::Kind::fail, sync}}, later_rank);
    schedule_.add_failed_syncs(order.others);
    counts_.syncs_to_fail = order.first_of_kind.size() + order.others.size();
}

void Explorer::turn_to_errors(const std::set<posix::Inode>& read, std::uint64_t runs, bool cuts) {
    PROMTACT_ASSERT(in_flight_.empty());
    const Plan& plan = subject_.plan;
    schedule_.drop_waiting();
    leads_.clear();
    cuts_after_errors_ = cuts;
    if (plan.io_errors.value_or(plan.failed_syncs)) {
        const std::vector<ErrorToInject> errors = errors_to_inject(first_.model, read);
        counts_.errors_to_inject = errors.size();
        for (std::size_t i = 0; i < std::min<std::uint64_t>(errors.size(), runs); ++i)
            schedule_.add({.brief = true, .error = errors[i]}, i < runs / 2 ? 0 : 2);
        // A restart at the last acknowledgement has the most to lose.
        Index point = first_.model.size();
        while (point > 0 && first_.model.op(point - 1).call != posix::Call::acknowledge)
            --point;
        if (cuts && subject_.restarts && runs > 0 && point > 0 && first_.outside.is_sure(point))
            schedule_.add({.member = {&first_, {point}}, .reads_to_fail = (runs + 3) / 4}, 3);
    }
    if (!plan.failed_syncs || (plan.posix && cuts)) return;
    const SyncsToFail order = syncs_to_fail(first_.model, faults_max, plan.seed);
    // The last kinds are those under load.
    const std::span<const std::uint64_t> kinds = order.first_of_kind;
    for (const std::uint64_t sync :
         kinds.last(std::min<std::uint64_t>(kinds.size(), (runs + 1) / 2)))
        schedule_.add({.fault = {SyncFault::Kind::fail, sync}, .brief = true}, 1);
    counts_.syncs_to_fail = order.first_of_kind.size() + order.others.size();
}

void Explorer::skip_errors_like(const posix::Model& model, Index error) {
    const Tag tag = model.op(error).error == 0 ? short_write : failed_call;
    repaired_.insert(repair_key(tag, model.facts(error).site, Phase::run));
}

Result<std::optional<Lead>>
Explorer::run(std::span<Station> stations, const std::function<bool()>& done) {
    const auto began = std::chrono::steady_clock::now();
    std::vector<std::thread> workers;
    for (Station& station : stations)
        workers.emplace_back([&] { work(station, done); });
    for (std::thread& worker : workers)
        worker.join();
    counts_.jobs = stations.size();
    counts_.duration_ns += static_cast<std::uint64_t>(
        std::chrono::nanoseconds(std::chrono::steady_clock::now() - began).count());
    if (leads_.empty() && error_) return *error_;
    if (leads_.empty()) return std::optional<Lead>();
    return std::optional(std::move(leads_.extract(leads_.begin()).mapped()));
}

void Explorer::work(Station& station, const std::function<bool()>& done) {
    std::unique_lock lock(mutex_);
    while (leads_.empty() && !error_ && !done()) {
        // A task in flight may yet show without an error what a failed sync would be blamed for.
        const bool waits = !in_flight_.empty() && schedule_.begins_failed_syncs();
        const std::optional<Task> task = waits ? std::nullopt : schedule_.take();
        if (!task && in_flight_.empty()) break;
        if (!task) {
            changed_.wait(lock); // NOLINT(bugprone-spuriously-wake-up-functions): in a loop
            continue;
        }
        in_flight_.insert(task->number);
        lock.unlock();
        const Result<void> performed = perform(station, *task);
        lock.lock();
        in_flight_.erase(task->number);
        if (!performed && !error_) error_ = performed.error();
        changed_.notify_all();
    }
}

Result<void> Explorer::perform(Station& station, const Task& task) {
    if (task.reads_to_fail > 0) return schedule_failed_reads(station, task);
    if (task.error.fault.call == posix::Call::read) return start_with_failed_read(station, task);
    if (task.member.scenario != nullptr) return check_state(station, task);
    const bool is_short = task.error.fault.kind == posix::CallFault::Kind::short_write;
    if (repaired_.contains(
            repair_key(is_short ? short_write : failed_call, task.error.site, Phase::run)))
        return {};
    return run_with_fault(station, task);
}

std::optional<posix::Crash>
Explorer::without_known_causes(const Scenario& scenario, posix::Crash crash) const {
    const posix::Model& model = scenario.model;
    if (repaired_.empty()) return crash;
    const Phase phase = scenario.phase_at(crash.point);
    const bool empty = scenario.earlier_lines.empty() && model.acknowledged(crash.point) == 0;
    const Limits circumstances =
        (empty ? only_first_start : 0) | (phase >= Phase::recovery ? only_recovery : 0);
    const auto known = [&](Tag tag, std::uint64_t what) {
        return repaired_.contains(repair_key(tag, what, Phase::run)) ||
               repaired_.contains(repair_key(tag, what, phase));
    };
    const auto repaired = [&](Tag tag, const posix::Facts& facts, std::uint64_t witness = 0) {
        return std::ranges::any_of(limits_, [&](Limits limits) {
            const std::uint64_t place = place_of(tag, facts, limits, witness);
            return applies(limits, circumstances | (facts.resizes ? only_at_end : 0)) &&
                   (known(tag, place) || known(tag, mixed({place, facts.caller})) ||
                    known(tag, place_in(scenario, place)));
        });
    };
    Index last = crash.point;
    while (last > 0 && !model.op(last - 1).mutates())
        --last;
    // An error that strands the program in a known window needs no crash, so it is another cause.
    const bool stranded = phase == Phase::after_io_error && subject_.runs_once();
    const Tag window = model.acknowledged(last) < model.acknowledged(crash.point)
                           ? crash_at_line_after
                           : crash_after;
    if (last > 0 && !stranded && repaired(window, model.facts(last - 1))) return std::nullopt;
    // What is kept also keeps the operations that it depends on.
    std::set<Index> kept;
    const bool restarted =
        phase == Phase::after_failed_sync && end_of_failed_run(model) < crash.point;
    const std::vector<posix::Loss> all = model.closed(crash).losses;
    std::set<std::uint64_t> on_disk; // the witnesses among the operations from `next` on
    Index next = crash.point;
    for (auto loss = all.rbegin(); loss != all.rend(); ++loss) {
        const posix::Facts& facts = model.facts(loss->op);
        while (!witnesses_.empty() && next > loss->op + 1) {
            const std::uint64_t site = model.facts(--next).site;
            if (model.op(next).mutates() && witnesses_.contains(site)) on_disk.insert(site);
        }
        const auto overtakes = [&](std::uint64_t site) { return repaired(overtaken, facts, site); };
        if (kept.contains(loss->op) || repaired(any_loss, facts) ||
            std::ranges::any_of(on_disk, overtakes) ||
            (facts.acknowledged < model.acknowledged(crash.point) &&
             repaired(acknowledged_loss, facts)) ||
            (!loss->whole() && repaired(tear_tag(*loss), facts)) ||
            (facts.dropped_at < crash.point &&
             (repaired(dropped, facts) ||
              (restarted && repaired(dropped_before_restart, facts))))) {
            kept.insert({loss->op, facts.after[0], facts.after[1], facts.after[2]});
        } else if (loss->whole()) {
            next = loss->op;
        }
    }
    std::erase_if(crash.losses, [&](const posix::Loss& loss) { return kept.contains(loss.op); });
    return crash;
}

void Explorer::assume_repaired(
    const Scenario& scenario, const posix::Cause& cause, Scope scope, std::optional<Limits> exact) {
    using posix::CauseKind;
    if (cause.culprit == posix::never || cause.kind == CauseKind::io_error) return;
    const posix::Model& model = scenario.model;
    const Phase phase = scenario.phase_at(cause.crash.point);
    const bool partial =
        cause.kind == CauseKind::torn_write || cause.kind == CauseKind::size_without_data;
    Tag tag = cause.kind <= CauseKind::unsynced_attributes ? acknowledged_loss : any_loss;
    if (partial) tag = tear_tag(cause.crash.losses.front());
    if (cause.kind == CauseKind::failed_sync) tag = dropped;
    if (cause.kind == CauseKind::trusted_cache) tag = dropped_before_restart;
    // Ordering two operations makes neither durable, so a crash may still lose both.
    std::uint64_t witness = 0;
    if (exact && cause.kind == CauseKind::ordering && cause.witness > cause.culprit) {
        PROMTACT_ASSERT(cause.witness < model.size());
        tag = overtaken;
        witnesses_.insert(witness = model.facts(cause.witness).site);
    }
    limits_.insert(exact.value_or(0));
    const auto repair = [&](Tag what, const posix::Facts& facts) {
        const std::uint64_t place = place_of(what, facts, exact.value_or(0), witness);
        if (scope == Scope::scenario) {
            repaired_.insert(repair_key(what, place_in(scenario, place), phase));
            return;
        }
        const bool by_caller = scope == Scope::call_stack;
        repaired_.insert(repair_key(what, by_caller ? mixed({place, facts.caller}) : place, phase));
        repaired_.insert(repair_key(what, mixed({place, 0}), phase));
    };
    if (cause.kind != CauseKind::not_atomic) {
        repair(tag, model.facts(cause.culprit));
        if (tag == cut_at_page) repair(cut_at_sector, model.facts(cause.culprit));
    } else {
        const Index end = cause.witness == posix::never ? cause.culprit + 1 : cause.witness;
        const bool has_line = cause.witness == posix::never ||
                              model.acknowledged(cause.culprit) < model.acknowledged(end);
        for (Index index = cause.culprit; index < end; ++index) {
            repair(crash_after, model.facts(index));
            if (!exact || has_line) repair(crash_at_line_after, model.facts(index));
        }
    }
}

Result<void> Explorer::check_state(Station& station, const Task& task) {
    const Scenario& scenario = *task.member.scenario;
    const std::optional<posix::Crash> crash = without_known_causes(
        scenario, posix::crash_of(scenario.model, task.member.candidate, subject_.plan.seed));
    if (!crash) return {};
    const std::string lines = subject_.promised(scenario, *crash, crash->point);
    // Only the writer can say whether a store that the checker does not know yet is usable.
    const bool unknown = lines.empty() && !subject_.accepts_unused_disk;
    if (unknown && subject_.plan.cuts_per_disk == 1) return {};
    const Check check = unknown ? Check::restart : task.check;
    const std::uint64_t hash = hash_of(scenario, scenario.model.closed(*crash), check);
    {
        const std::lock_guard lock(mutex_);
        if (task.group != nullptr) task.group->checked = true;
        if (!seen_.insert(hash).second) return {};
        if (task.group != nullptr) {
            ++counts_.checked;
            ++counts_.by_phase[static_cast<std::size_t>(scenario.phase_at(crash->point))];
        }
    }
    PROMTACT_TRY_ASSIGN(Checked checked, subject_.test(station, scenario, check, *crash, lines));
    if (!checked.outcome.failed()) {
        if (!unknown) follow_up(task, *crash, std::move(checked));
        return {};
    }
    const std::lock_guard lock(mutex_);
    if (task.group != nullptr) ++task.group->failures;
    leads_[task.number] = {&scenario, *crash, check, std::move(checked.outcome)};
    return {};
}

// Appending behind a torn record is a classic bug of logs, which only a restart shows.
void Explorer::schedule_restart(const Task& task) {
    constexpr std::uint64_t early_restarts_max = 4;
    if (!subject_.restarts || !seen_.insert(mixed({damage_tag, task.group->damage})).second) return;
    const Task restart{.member = task.member, .check = Check::restart};
    const posix::Variant variant = task.member.candidate.variant;
    const bool tail =
        variant == posix::Variant::first_page_of_append || variant == posix::Variant::data_of_one;
    if (task.group->classic || (tail && early_restarts_++ < early_restarts_max)) {
        schedule_.add_first(restart);
    } else {
        schedule_.add(restart, essential_rank);
    }
}

// What the checker or the writer did to recover a state is a recording to crash in turn.
void Explorer::follow_up(const Task& task, const posix::Crash& crash, Checked checked) {
    posix::Recording& recording = checked.recording;
    const Scenario& parent = *task.member.scenario;
    if (parent.phase != Phase::run || !parent.outside.is_sure(crash.point)) return;
    const bool restart = task.check == Check::restart;
    bool wanted = restart;
    if (!restart) {
        const std::lock_guard lock(mutex_);
        schedule_restart(task);
        wanted = recoveries_ < recoveries_max;
    }
    if (!wanted || std::ranges::none_of(recording.ops, &posix::Op::mutates)) return;
    Scenario scenario{
        .model = {std::move(recording), subject_.plan.sector_bytes},
        .phase = Phase::recovery,
        .run = parent.run + (restart ? 1 : 0),
        .earlier_lines = subject_.promised(parent, crash, crash.point),
        .parent = &parent,
        .origin = crash,
        .outside = std::move(checked.outside)};
    if (!restart) {
        const std::uint64_t changes = hash_of_changes(scenario.model);
        const std::lock_guard lock(mutex_);
        if (!seen_.insert(changes).second) return;
        ++recoveries_;
    }
    add(task, std::move(scenario));
}

const Scenario& Explorer::add(const Task& task, Scenario scenario) {
    std::unique_lock lock(mutex_);
    const Scenario& added = scenarios_.emplace_back(std::move(scenario));
    lock.unlock();
    Groups groups = groups_of(subject_, added, sample_size(subject_.plan));
    lock.lock();
    // A group's first member is checked first, so the workers' speed must not choose it.
    PROMTACT_ASSERT(in_flight_.contains(task.number));
    changed_.wait(lock, [&] { return *in_flight_.begin() == task.number; });
    schedule_.add(std::move(groups));
    return added;
}

Result<void> Explorer::run_with_fault(Station& station, const Task& task) {
    const SyncFault& fault = task.fault;
    const bool kill = fault.kind == SyncFault::Kind::hold;
    // A slower run must still get as far as the last sync of the first.
    const Enough enough{
        std::max(enough_.lines, counts_.lines + 1), enough_.least,
        enough_.most + enough_.grace + subject_.plan.timeout};
    posix::Mount& mount = station.mount();
    PROMTACT_TRY(station.boot(
        first_.model.image({}), subject_.after_setup,
        {.enough_lines = recorded_lines_max,
         .races = true,
         .fault = fault,
         .error = task.error.fault,
         .stacks = true}));
    Result<Outcome> outcome =
        subject_.runs_once()
            ? station.run(Role::command, 0)
            : station.write(1, "", enough, kill ? fault.kind : SyncFault::Kind::fail);
    if (outcome && subject_.runs_once() && !outcome->failed())
        mount.add(posix::Call::acknowledge, success_line);
    // After a failed sync of a directory, the file system needs a new mount.
    const bool restarts = subject_.restarts && (kill || subject_.plan.io_errors.value_or(true)) &&
                          task.error.fault.call != posix::Call::sync;
    if (outcome && restarts && mount.status().fault_fired) {
        mount.add(posix::Call::kill);
        outcome = station.write(2, mount.lines(), few_lines(subject_.plan));
    }
    PROMTACT_TRY_ASSIGN(posix::Recording recording, station.shut_down());
    if (!outcome) return outcome.error();
    const auto at = std::ranges::find_if(recording.ops, [](const posix::Op& op) {
        return op.failed || op.call == posix::Call::kill || op.call == posix::Call::error;
    });
    if (at == recording.ops.end() && task.error.fault.name != 0) {
        Task again = task;
        again.error.fault.name = 0;
        again.error.fault.skipped = task.error.skipped_on_any_file;
        return run_with_fault(station, again);
    }
    if (at == recording.ops.end()) return {}; // this run did not get as far as the first
    const auto first = static_cast<Index>(at - recording.ops.begin());
    const Phase after_error = at->failed ? Phase::after_failed_sync : Phase::after_io_error;
    Scenario recorded{
        .model = {std::move(recording), subject_.plan.sector_bytes},
        .phase = kill ? Phase::after_kill : after_error,
        .run = first_.run + (restarts ? 1 : 0),
        .first = first,
        .outside = station.take_outside()};
    if (!kill)
        return check_error(station, task, std::move(recorded), restarts && outcome->failed());
    const Scenario& scenario = add(task, std::move(recorded));
    // Giving up after EIO is right. After SIGKILL a stale lock may be all that is wrong, so the
    // writer is blamed only if it also fails on these files after a reboot.
    const std::lock_guard lock(mutex_);
    if (outcome->failed())
        schedule_.add({.member = {&scenario, {first}}, .check = Check::restart}, 0);
    return {};
}

// A restart without an error is the control, and shows which files are read.
Result<void> Explorer::schedule_failed_reads(Station& station, const Task& task) {
    const auto crash = without_known_causes(first_, {task.member.candidate.point});
    if (!crash) return {};
    PROMTACT_TRY_ASSIGN(
        Checked control,
        subject_.test(station, first_, Check::restart, *crash, first_.lines(crash->point)));
    const std::lock_guard lock(mutex_);
    if (control.outcome.failed()) {
        leads_[task.number] = {&first_, *crash, Check::restart, std::move(control.outcome)};
        return {};
    }
    const std::vector<ErrorToInject> errors = reads_to_fail(control.recording);
    counts_.errors_to_inject += errors.size();
    for (std::size_t i = 0; i < std::min<std::uint64_t>(errors.size(), task.reads_to_fail); ++i)
        schedule_.add({.member = task.member, .brief = true, .error = errors[i]}, 3);
    return {};
}

// The start may fail, but the next one, which can read the file, must find everything.
Result<void> Explorer::start_with_failed_read(Station& station, const Task& task) {
    const posix::Crash crash{task.member.candidate.point};
    const std::string lines = first_.lines(crash.point);
    const Enough few = few_lines(subject_.plan);
    posix::Mount& mount = station.mount();
    PROMTACT_TRY(station.boot(
        first_.model.image(crash), first_.outside.layers.at(crash.point),
        {.enough_lines = recorded_lines_max, .races = true, .error = task.error.fault}));
    Result<Outcome> outcome = station.write(first_.run + 1, lines, few, SyncFault::Kind::fail);
    if (outcome && mount.status().fault_fired) {
        mount.add(posix::Call::kill);
        outcome = station.write(first_.run + 2, lines + mount.lines(), few);
    }
    PROMTACT_TRY_ASSIGN(posix::Recording recording, station.shut_down());
    if (!outcome) return outcome.error();
    Scenario recorded{
        .model = {std::move(recording), subject_.plan.sector_bytes},
        .phase = Phase::after_io_error,
        .run = first_.run + 2,
        .earlier_lines = lines,
        .parent = &first_,
        .origin = crash,
        .outside = station.take_outside()};
    recorded.first = recorded.model.first_error();
    if (recorded.first == posix::never) return {};
    return check_error(station, task, std::move(recorded), outcome->failed());
}

// Its states join the groups of the other failed syncs and might never be drawn, so the decisive
// ones are checked at once. A brief run is then forgotten, which bounds the memory.
Result<void>
Explorer::check_error(Station& station, const Task& task, Scenario scenario, bool restart_failed) {
    std::optional<Lead> lead;
    for (const posix::Crash& decisive : crashes_after_error(scenario.model, cuts_after_errors_)) {
        const bool restart = std::exchange(restart_failed, false);
        const std::optional<posix::Crash> crash = without_known_causes(scenario, decisive);
        if (!crash) continue;
        const std::string lines = subject_.promised(scenario, *crash, crash->point);
        const bool unknown = lines.empty() && !subject_.accepts_unused_disk;
        if (unknown && subject_.plan.cuts_per_disk == 1) continue;
        const Check check = unknown || restart ? Check::restart : Check::checker;
        PROMTACT_TRY_ASSIGN(
            Checked checked, subject_.test(station, scenario, check, *crash, lines));
        if (!checked.outcome.failed()) continue;
        lead = Lead{nullptr, *crash, check, std::move(checked.outcome)};
        break;
    }
    const std::uint64_t sync = syncs_before(scenario.model, scenario.first);
    const Scenario* kept = nullptr;
    std::unique_lock lock(mutex_);
    if (task.fault.kind == SyncFault::Kind::fail) {
        failed_syncs_.insert(sync);
    } else {
        ++counts_.errors_injected;
    }
    if (!task.brief) {
        lock.unlock();
        kept = &add(task, std::move(scenario));
        lock.lock();
    } else if (lead) {
        kept = &scenarios_.emplace_back(std::move(scenario));
    }
    if (!lead) return {};
    lead->scenario = kept;
    leads_[task.number] = *std::move(lead);
    return {};
}

StateCounts Explorer::counts() const {
    StateCounts counts = counts_;
    schedule_.count(counts);
    counts.syncs_failed = failed_syncs_.size();
    return counts;
}

} // namespace promtact::durability
