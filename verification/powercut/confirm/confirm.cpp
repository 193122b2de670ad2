// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <map>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <promtact/base/durations.hpp>
#include <promtact/block/file_changes.hpp>
#include <promtact/crash_model/image.hpp>
#include <promtact/crash_model/observe.hpp>

#include "confirm_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::powercut {

namespace {

using crash_model::Index;

constexpr Errc answered_otherwise = Errc::unsupported;

std::jthread delay_writes_briefly(block::Volume& volume) {
    static constexpr std::chrono::milliseconds delay{500};
    volume.set({.flush_time = {}, .write_time = delay});
    return std::jthread([&volume] {
        std::this_thread::sleep_for(delay);
        volume.set({.flush_time = {}});
    });
}

// A file that has no name at `from` and gets one later cannot be part of a starting tree.
Index start_of_replay(const crash_model::Model& model, Index from, Index point) {
    std::set<crash_model::Inode> linked;
    for (Index index = point; index-- > 0;) {
        const crash_model::Op& op = model.op(index);
        if (op.call == crash_model::Call::link && index >= from) linked.insert(op.inode);
        if (op.call == crash_model::Call::create && op.directory == 0 && linked.contains(op.inode))
            from = std::min(from, index);
    }
    return from;
}

Result<void> write_back_kept(
    crash_model::Replayer& replayer, const crash_model::Op& op, const crash_model::Loss* loss) {
    const std::uint64_t end = op.offset + op.length;
    if (loss == nullptr || loss->size_only())
        return replayer.write_back(op.inode, op.offset, op.length);
    const std::uint64_t before = loss->from / crash_model::page_bytes * crash_model::page_bytes;
    if (before > op.offset)
        PROMTACT_TRY(replayer.write_back(op.inode, op.offset, before - op.offset));
    if (loss->to >= end) return {};
    const std::uint64_t after = crash_model::whole_pages(loss->to);
    return after < end ? replayer.write_back(op.inode, after, end - after) : Result<void>();
}

// The kernel may write back the first pages of a write while the call is still copying the rest.
Result<void>
write_in_two(crash_model::Replayer& replayer, crash_model::Op op, std::uint64_t split) {
    crash_model::Op start = op;
    start.length = split - op.offset;
    start.data = op.data.substr(0, start.length);
    PROMTACT_TRY(replayer.apply(start));
    PROMTACT_TRY(replayer.write_back(op.inode, start.offset, start.length));
    op.offset = split;
    op.length -= start.length;
    op.data.remove_prefix(start.length);
    return replayer.apply(op);
}

// Makes the call while the file system is really full, or while its disk fails.
Result<void>
provoke(block::Volume& volume, crash_model::Replayer& replayer, const crash_model::Op& op) {
    const bool read = !op.failed && op.attempt == crash_model::Call::read;
    const bool full = !op.failed && !read;
    if (full) PROMTACT_TRY(volume.fill(true));
    volume.set({.flush_time = {}, .failing = op.failed, .unreadable = read});
    const bool alike = replayer.fails_alike(op);
    volume.set({.flush_time = {}});
    if (full) PROMTACT_TRY(volume.fill(false));
    return alike ? Result<void>() : Error{answered_otherwise, 0, "the call did not fail"};
}

// With nothing left to write, the sync only asks the disk to flush.
Result<void>
fail_flush(block::Volume& volume, crash_model::Replayer& replayer, const crash_model::Op& op) {
    volume.set({.flush_time = {}, .failing = true});
    const Result<void> synced =
        replayer.apply({.call = crash_model::Call::sync, .inode = op.inode, .length = UINT64_MAX});
    volume.set({.flush_time = {}});
    if (!synced && synced.error().sys_errno == EIO) return {};
    return Error{answered_otherwise, 0, "the sync did not fail"};
}

// The first operation that must still be unsynced at the recording's error.
Index start_of_error(const crash_model::Model& model) {
    const Index error = model.first_error();
    for (Index index = 0; index < error; ++index)
        if (model.facts(index).dropped_at == error) return index;
    return error;
}

Result<void> replay_change(
    crash_model::Replayer& replayer, const crash_model::Op& op, const crash_model::Loss* loss,
    Attempt::WriteBack how, std::set<crash_model::Inode>& damaged) {
    if (op.call != crash_model::Call::write || how == Attempt::WriteBack::nothing)
        return replayer.apply(op);
    if (loss != nullptr) damaged.insert(op.inode);
    const bool cut_at_page = loss != nullptr && loss->to == UINT64_MAX && loss->from > op.offset &&
                             loss->from < op.offset + op.data.size() &&
                             loss->from % crash_model::page_bytes == 0;
    if (cut_at_page && !op.direct && how == Attempt::WriteBack::what_is_kept)
        return write_in_two(replayer, op, loss->from);
    PROMTACT_TRY(replayer.apply(op));
    if (how == Attempt::WriteBack::other_files && damaged.contains(op.inode)) return {};
    return write_back_kept(replayer, op, how == Attempt::WriteBack::everything ? nullptr : loss);
}

// Everything before the first loss is synced, as the kernel's timers would do in time.
Result<crash_model::Originals> replay(
    block::Volume& volume, const crash_model::Model& model, const crash_model::Crash& crash,
    const Attempt& attempt) {
    const Index first_loss = crash.losses.empty() ? crash.point : crash.losses[0].op;
    const bool provokes = attempt.provoke != Attempt::Provoke::nothing;
    const Index error = provokes ? model.first_error() : crash_model::never;
    const bool needs_dirty_pages = attempt.provoke == Attempt::Provoke::call;
    const Index unsynced = std::min(first_loss, needs_dirty_pages ? start_of_error(model) : error);
    const Index from = start_of_replay(model, unsynced, crash.point);
    PROMTACT_TRY_ASSIGN(auto replayer, crash_model::Replayer::open(volume.data().parent_path()));
    const crash_model::Image start = model.image({from});
    for (const crash_model::Op& op : crash_model::operations_of(start.tree))
        PROMTACT_TRY(replayer.apply(op));
    // A sync is replayed when it was called, before what other threads wrote while it ran.
    std::multimap<Index, Index> syncs;
    for (Index index = from; index < crash.point; ++index) {
        if (model.op(index).call == crash_model::Call::sync)
            syncs.emplace(model.op(index).began, index);
    }
    auto next = crash.losses.begin();
    std::set<crash_model::Inode> damaged;
    bool shut_down = false;
    std::jthread slow_disk;
    for (Index index = from; index <= crash.point && !shut_down; ++index) {
        if (index == first_loss || index == unsynced)
            PROMTACT_TRY(replayer.apply({.call = crash_model::Call::sync_all}));
        if (index == crash.point) break;
        while (!syncs.empty() && syncs.begin()->first <= index)
            PROMTACT_TRY(replayer.apply(model.op(syncs.extract(syncs.begin()).mapped())));
        const crash_model::Op& op = model.op(index);
        // ENOSPC may follow a short write. The later errors only repeat these.
        if (index == error ||
            (provokes && index == error + 1 && op.call == crash_model::Call::error)) {
            const bool at_flush = op.failed && attempt.provoke == Attempt::Provoke::flush;
            PROMTACT_TRY((at_flush ? fail_flush : provoke)(volume, replayer, op));
            shut_down = op.failed && !at_flush && model.facts(index).directory;
        }
        if (op.call == crash_model::Call::sync) continue;
        const crash_model::Loss* loss =
            next != crash.losses.end() && next->op == index ? &*next++ : nullptr;
        if (index == attempt.delayed) slow_disk = delay_writes_briefly(volume);
        PROMTACT_TRY(replay_change(replayer, op, loss, attempt.write_back, damaged));
    }
    if (attempt.in_flight != crash_model::never) {
        const crash_model::Op& op = model.op(attempt.in_flight);
        slow_disk = delay_writes_briefly(volume);
        PROMTACT_TRY(replayer.start_write_back(op.inode, op.offset, op.length));
    }
    if (attempt.commit && !shut_down) PROMTACT_TRY(volume.commit_journal());
    volume.power_off(); // before the replayer closes its files, which may start write-back
    volume.release();
    crash_model::Originals originals = replayer.originals();
    for (Index index = first_loss; index < crash.point; ++index)
        if (model.op(index).mutates()) originals.wanted.insert(model.op(index).inode);
    return originals;
}

} // namespace

Result<RealFailure>
Confirmer::cut(const Scenario& scenario, const crash_model::Crash& crash, const Attempt& attempt) {
    if (options_.interrupted()) return Error{Errc::cancelled, 0, "interrupted"};
    PROMTACT_TRY_ASSIGN(Rig rig, Rig::create(subject_.plan, subject_.ledger, kind_));
    rig.restore_outside(scenario.outside.layers.at(crash.point));
    block::Volume& volume = rig.volume();
    volume.set({.flush_time = {}});
    PROMTACT_TRY_ASSIGN(
        const crash_model::Originals originals,
        replay(volume, scenario.model, scenario.model.closed(crash), attempt));
    const auto view = block::capture_tree(volume.data());
    const block::Keep keep = block::survivable(kind_, attempt.keep);
    PROMTACT_TRY_ASSIGN(const block::Cut effect, volume.power_on(keep, attempt.seed));
    rig.acknowledged = subject_.promised(scenario, crash, crash.point);
    Failure cut{
        .cut = 1,
        .run = scenario.run,
        .file_system = kind_,
        .moment = scenario.phase == Phase::recovery ? Moment::recovery : Moment::load,
        .keep = keep,
        .effect = effect,
        .acknowledged = count_lines(rig.acknowledged),
        .situation = attempt.commit ? Situation::journal_commit : Situation::ordinary,
        .replayed = true};
    if (view) static_cast<void>(rig.compare_files(*view, cut)); // the cut counts without them
    crash_model::Crash observed{crash.point};
    if (!crash.losses.empty()) {
        PROMTACT_TRY_ASSIGN(
            const crash_model::Image disk,
            crash_model::read_image(volume.data(), "data", subject_.plan.memory_bytes, &originals));
        observed =
            crash_model::observed_crash(scenario.model, crash.losses[0].op, crash.point, disk.tree);
    }
    return RealFailure{std::move(rig), std::move(cut), {}, std::move(observed)};
}

Result<Outcome> Confirmer::test(Rig& rig, const FailingState& failing) {
    RealTrial trial(rig, subject_.plan, options_);
    if (!subject_.files) {
        return trial.test(
            failing.check, failing.scenario->run, rig.acknowledged, few_lines(subject_.plan));
    }
    PROMTACT_TRY_ASSIGN(const crash_model::Image disk, trial.files());
    PROMTACT_TRY(rig.volume().healthy());
    return subject_.check_files(*failing.scenario, disk.tree, rig.acknowledged);
}

Result<std::optional<RealFailure>> Confirmer::try_attempt(
    const FailingState& failing, const Attempt& attempt, const crash_model::Cause* cause) {
    PROMTACT_TRY_ASSIGN(RealFailure real, cut(*failing.scenario, failing.crash, attempt));
    if (hang_limit && cause != nullptr &&
        crash_model::shows(failing.scenario->model, real.observed, *cause))
        real.rig.timeout = std::min(real.rig.timeout, *hang_limit);
    PROMTACT_TRY_ASSIGN(real.outcome, test(real.rig, failing));
    if (real.outcome.stuck() && real.rig.timeout < subject_.plan.timeout)
        real.outcome.symptom += " (" + format_duration(subject_.plan.timeout) + " in the model)";
    if (real.rig.nearly_full()) return Error{Errc::no_space, 0, "the disk is full; raise --size"};
    if (!real.outcome.failed()) return std::optional<RealFailure>();
    return std::optional(std::move(real));
}

Result<void> Confirmer::run_control(const FailingState& failing, Index point) {
    const FailingState control{failing.scenario, {point}, failing.check};
    PROMTACT_TRY_ASSIGN(const auto broken, try_attempt(control, {}));
    if (broken) return Error{Errc::refused, 0, broken->outcome.symptom + " with nothing lost"};
    return {};
}

// Whether this file system can end up with exactly the files of the crash.
Result<bool> Confirmer::reaches(const Scenario& scenario, const crash_model::Crash& crash) {
    if (crash.losses.empty()) return true;
    const crash_model::Image wanted = scenario.model.image(crash);
    for (const Attempt& attempt : write_backs(subject_.plan, 0)) {
        ++tries_;
        PROMTACT_TRY_ASSIGN(RealFailure real, cut(scenario, crash, attempt));
        PROMTACT_TRY_ASSIGN(
            const crash_model::Image found,
            crash_model::read_image(real.rig.volume().data(), "data", subject_.plan.memory_bytes));
        if (same_files(wanted.tree, found.tree)) return true;
    }
    return false;
}

Result<std::optional<RealFailure>> Confirmer::confirm(
    const FailingState& failing, const crash_model::Cause& cause,
    const std::function<void(RealFailure&)>& other) {
    const Scenario& scenario = *failing.scenario;
    if (scenario.parent != nullptr) {
        PROMTACT_TRY_ASSIGN(const bool reached, reaches(*scenario.parent, scenario.origin));
        if (!reached) return std::optional<RealFailure>();
    }
    Result<void> control = run_control(failing, cause.passes_at);
    // After a fault, the state next to the failure may be harmed too, in a way that not every
    // recovery shows. A crash without losses leaves the very files that failed in the model, so the
    // state before the fault is control enough.
    if (!control && control.error().code == Errc::refused && failing.crash.losses.empty() &&
        scenario.phase >= Phase::after_kill && scenario.first < cause.passes_at) {
        control = run_control(failing, scenario.first);
    }
    if (!control) return control.error();
    std::optional<RealFailure> shown;
    tries_ = 1;
    PROMTACT_TRY_ASSIGN(const bool decided, rerun(failing, cause, shown));
    if (decided) return shown;
    bool other_seen = false;
    tries_ = 0;
    for (const Attempt& attempt :
         confirmation_plan(subject_.plan, scenario.model, failing.crash, kind_)) {
        const bool later = attempt.point > failing.crash.point;
        if (later) {
            if (!scenario.outside.is_sure(attempt.point)) continue;
            control = run_control(failing, attempt.point);
            if (!control && control.error().code == Errc::refused) continue; // another cause
            if (!control) return control.error();
        }
        ++tries_;
        auto failure = try_attempt(
            {&scenario, {attempt.point, failing.crash.losses}, failing.check}, attempt, &cause);
        if (!failure && failure.error().code == answered_otherwise) continue;
        if (!failure ||
            (*failure && crash_model::shows(scenario.model, (*failure)->observed, cause)))
            return failure;
        if (*failure && !later && !std::exchange(other_seen, true)) other(**failure);
    }
    return std::optional<RealFailure>();
}

bool Confirmer::can_try(const FailingState& failing) const {
    // Without a journal, the file system's own damage could pass for a confirmation.
    if (kind_ == block::FileSystem::ext4_nojournal) return false;
    const crash_model::Model& model = failing.scenario->model;
    if (model.first_error() >= failing.crash.point) return true;
    // Only ext4 keeps the pages of a failed sync readable, as the program saw them.
    const crash_model::Op& error = model.op(model.first_error());
    if (error.attempt == crash_model::Call::close) return false; // no local file system fails it
    if (error.failed) return kind_ == block::FileSystem::ext4;
    return error.error != EIO || error.attempt == crash_model::Call::read;
}

Result<std::optional<RealFailure>>
Confirmer::cut_once(const FailingState& failing, std::uint64_t number) {
    const std::vector<Attempt> ways = write_backs(subject_.plan, 1);
    const Attempt& attempt = ways[number % ways.size()];
    {
        auto failure = try_attempt(failing, attempt);
        if (!failure || !*failure) return failure;
    }
    PROMTACT_TRY(run_control(failing, failing.crash.point));
    return try_attempt(failing, attempt);
}

} // namespace promtact::powercut
