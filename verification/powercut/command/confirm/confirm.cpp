// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <map>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include <promtact/base/durations.hpp>
#include <promtact/posix/image.hpp>
#include <promtact/posix/observe.hpp>
#include <promtact/powercut/file_changes.hpp>

#include "confirm/confirm_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::durability {

struct Confirmer::Attempt {
    enum class WriteBack : std::uint8_t { nothing, what_is_kept, other_files, everything };
    WriteBack write_back = WriteBack::nothing;
    bool commit = false;
    powercut::Keep keep = powercut::Keep::everything;
    std::uint64_t seed = 0;
    bool provokes_errors =
        false; // the file system must return the recording's, or the attempt fails
    posix::Index slow_at = posix::never; // the disk delays the writes that this operation starts
    bool only_flush_fails = false;       // the data of a failed sync has already been written back
};

namespace {

using Attempt = Confirmer::Attempt;
using posix::Index;

constexpr std::uint64_t untorn_attempts = 5;
constexpr std::uint64_t torn_attempts = 8;
constexpr Errc answered_otherwise = Errc::unsupported;

Attempt attempt_number(std::uint64_t number, const Plan& plan) {
    using WriteBack = Attempt::WriteBack;
    using powercut::Keep;
    if (number == 0) return {.keep = Keep::nothing};
    if (number == 1) return {.commit = true};
    // Writing back a later part of a file takes along what shares its page, or its folio.
    if (number == 4) return {WriteBack::other_files, true};
    if (number < untorn_attempts) return {WriteBack::what_is_kept, number == 3};
    const Keep tear = plan.sector_bytes == 512 ? Keep::sectors_512 : Keep::sectors_4096;
    return {WriteBack::everything, false, tear, plan.seed + number};
}

// Only an overwrite can tear within the disk's cache: a new block counts once it is flushed.
std::uint64_t attempts_for(const posix::Model& model, const posix::Crash& crash) {
    if (crash.losses.empty()) return 1;
    const bool overwrites = std::ranges::any_of(crash.losses, [&](const posix::Loss& loss) {
        return model.op(loss.op).call == posix::Call::write && !model.facts(loss.op).resizes;
    });
    return untorn_attempts + (overwrites ? torn_attempts : 0);
}

// ext4 starts to write a file when it is renamed over another, and does not wait. Whether a commit
// of the journal overtakes that write is a race, which the commit wins on a slow disk.
Index rename_of_lost_data(const posix::Model& model, const posix::Crash& crash) {
    if (model.first_error() < crash.point) return posix::never; // provoke() controls the disk
    for (const posix::Loss& loss : crash.losses) {
        for (Index index = loss.op + 1; index < crash.point; ++index) {
            const posix::Op& op = model.op(index);
            if (op.call == posix::Call::rename && op.inode == model.op(loss.op).inode) return index;
        }
    }
    return posix::never;
}

std::jthread delay_writes_briefly(powercut::Volume& volume) {
    static constexpr std::chrono::milliseconds delay{500};
    volume.set({.flush_time = {}, .write_time = delay});
    return std::jthread([&volume] {
        std::this_thread::sleep_for(delay);
        volume.set({.flush_time = {}});
    });
}

// A file that has no name at `from` and gets one later cannot be part of a starting tree.
Index start_of_replay(const posix::Model& model, Index from, Index point) {
    std::set<posix::Inode> linked;
    for (Index index = point; index-- > 0;) {
        const posix::Op& op = model.op(index);
        if (op.call == posix::Call::link && index >= from) linked.insert(op.inode);
        if (op.call == posix::Call::create && op.directory == 0 && linked.contains(op.inode))
            from = std::min(from, index);
    }
    return from;
}

Result<void>
write_back_kept(posix::Replayer& replayer, const posix::Op& op, const posix::Loss* loss) {
    const std::uint64_t end = op.offset + op.length;
    if (loss == nullptr || loss->size_only())
        return replayer.write_back(op.inode, op.offset, op.length);
    const std::uint64_t before = loss->from / posix::page_bytes * posix::page_bytes;
    if (before > op.offset)
        PROMTACT_TRY(replayer.write_back(op.inode, op.offset, before - op.offset));
    if (loss->to >= end) return {};
    const std::uint64_t after =
        (loss->to + posix::page_bytes - 1) / posix::page_bytes * posix::page_bytes;
    return after < end ? replayer.write_back(op.inode, after, end - after) : Result<void>();
}

// The kernel may write back the first pages of a write while the call is still copying the rest.
Result<void> write_in_two(posix::Replayer& replayer, posix::Op op, std::uint64_t split) {
    posix::Op start = op;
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
Result<void> provoke(powercut::Volume& volume, posix::Replayer& replayer, const posix::Op& op) {
    const bool read = !op.failed && op.attempt == posix::Call::read;
    const bool full = !op.failed && !read;
    if (full) PROMTACT_TRY(volume.fill(true));
    volume.set({.flush_time = {}, .failing = op.failed, .unreadable = read});
    const bool alike = replayer.fails_alike(op);
    volume.set({.flush_time = {}});
    if (full) PROMTACT_TRY(volume.fill(false));
    return alike ? Result<void>() : Error{answered_otherwise, 0, "the call did not fail"};
}

// With nothing left to write, the sync only asks the disk to flush.
Result<void> fail_flush(powercut::Volume& volume, posix::Replayer& replayer, const posix::Op& op) {
    volume.set({.flush_time = {}, .failing = true});
    const Result<void> synced =
        replayer.apply({.call = posix::Call::sync, .inode = op.inode, .length = UINT64_MAX});
    volume.set({.flush_time = {}});
    if (!synced && synced.error().sys_errno == EIO) return {};
    return Error{answered_otherwise, 0, "the sync did not fail"};
}

// The first operation that must still be unsynced at the recording's error.
Index start_of_error(const posix::Model& model) {
    const Index error = model.first_error();
    for (Index index = 0; index < error; ++index)
        if (model.facts(index).dropped_at == error) return index;
    return error;
}

// A failed sync may have written its data. A program that takes it for lost is harmed only then.
bool keeps_failed_sync(const posix::Model& model, const posix::Crash& crash) {
    const Index error = model.first_error();
    return error < crash.point && model.op(error).failed &&
           (crash.losses.empty() || crash.losses[0].op > error);
}

// A shrunk crash is the earliest that fails in the model. ext4 may leave zeros where the model has
// a short file, and those may pass for valid data until more is acknowledged.
std::vector<posix::Crash> later_crashes(const posix::Model& model, const posix::Crash& crash) {
    if (crash.losses.empty()) return {};
    Index next_line = crash.point;
    while (next_line < model.size() &&
           model.acknowledged(next_line) == model.acknowledged(crash.point))
        ++next_line;
    std::vector<posix::Crash> later;
    for (const Index point : std::set{next_line, model.size()}) {
        const bool still_dropped = std::ranges::all_of(crash.losses, [&](const posix::Loss& loss) {
            return model.facts(loss.op).dropped_at < crash.point && model.pending(loss.op, point);
        });
        if (point > crash.point && still_dropped) later.push_back({point, crash.losses});
    }
    return later;
}

Result<void> replay_change(
    posix::Replayer& replayer, const posix::Op& op, const posix::Loss* loss, Attempt::WriteBack how,
    std::set<posix::Inode>& damaged) {
    if (op.call != posix::Call::write || how == Attempt::WriteBack::nothing)
        return replayer.apply(op);
    if (loss != nullptr) damaged.insert(op.inode);
    const bool cut_at_page = loss != nullptr && loss->to == UINT64_MAX && loss->from > op.offset &&
                             loss->from < op.offset + op.data.size() &&
                             loss->from % posix::page_bytes == 0;
    if (cut_at_page && !op.direct && how == Attempt::WriteBack::what_is_kept)
        return write_in_two(replayer, op, loss->from);
    PROMTACT_TRY(replayer.apply(op));
    if (how == Attempt::WriteBack::other_files && damaged.contains(op.inode)) return {};
    return write_back_kept(replayer, op, how == Attempt::WriteBack::everything ? nullptr : loss);
}

// Everything before the first loss is synced, as the kernel's timers would do in time.
Result<posix::Originals> replay(
    powercut::Volume& volume, const posix::Model& model, const posix::Crash& crash,
    const Attempt& attempt) {
    const Index first_loss = crash.losses.empty() ? crash.point : crash.losses[0].op;
    const bool provokes = attempt.provokes_errors && model.first_error() < crash.point;
    const Index error = provokes ? model.first_error() : posix::never;
    const bool needs_dirty_pages = provokes && !attempt.only_flush_fails;
    const Index unsynced = std::min(first_loss, needs_dirty_pages ? start_of_error(model) : error);
    const Index from = start_of_replay(model, unsynced, crash.point);
    PROMTACT_TRY_ASSIGN(auto replayer, posix::Replayer::open(volume.data().parent_path()));
    const posix::Image start = model.image({from});
    for (const posix::Op& op : posix::operations_of(start.tree))
        PROMTACT_TRY(replayer.apply(op));
    // A sync is replayed when it was called, before what other threads wrote while it ran.
    std::multimap<Index, Index> syncs;
    for (Index index = from; index < crash.point; ++index)
        if (model.op(index).call == posix::Call::sync) syncs.emplace(model.op(index).began, index);
    auto next = crash.losses.begin();
    std::set<posix::Inode> damaged;
    bool shut_down = false;
    std::jthread slow_disk;
    for (Index index = from; index <= crash.point && !shut_down; ++index) {
        if (index == first_loss || index == unsynced)
            PROMTACT_TRY(replayer.apply({.call = posix::Call::sync_all}));
        if (index == crash.point) break;
        while (!syncs.empty() && syncs.begin()->first <= index)
            PROMTACT_TRY(replayer.apply(model.op(syncs.extract(syncs.begin()).mapped())));
        const posix::Op& op = model.op(index);
        // ENOSPC may follow a short write. The later errors only repeat these.
        if (index == error || (provokes && index == error + 1 && op.call == posix::Call::error)) {
            const bool at_flush = op.failed && attempt.only_flush_fails;
            PROMTACT_TRY((at_flush ? fail_flush : provoke)(volume, replayer, op));
            shut_down = op.failed && !at_flush && model.facts(index).directory;
        }
        if (op.call == posix::Call::sync) continue;
        const posix::Loss* loss =
            next != crash.losses.end() && next->op == index ? &*next++ : nullptr;
        if (index == attempt.slow_at) slow_disk = delay_writes_briefly(volume);
        PROMTACT_TRY(replay_change(replayer, op, loss, attempt.write_back, damaged));
    }
    if (attempt.commit && !shut_down) PROMTACT_TRY(volume.commit_journal());
    volume.power_off(); // before the replayer closes its files, which may start write-back
    volume.release();
    posix::Originals originals = replayer.originals();
    for (Index index = first_loss; index < crash.point; ++index)
        if (model.op(index).mutates()) originals.wanted.insert(model.op(index).inode);
    return originals;
}

} // namespace

Result<RealFailure>
Confirmer::cut(const Scenario& scenario, const posix::Crash& crash, const Attempt& attempt) {
    if (options_.interrupted()) return Error{Errc::cancelled, 0, "interrupted"};
    PROMTACT_TRY_ASSIGN(Rig rig, Rig::create(subject_.plan, subject_.ledger, kind_));
    rig.restore_outside(scenario.outside.layers.at(crash.point));
    powercut::Volume& volume = rig.volume();
    volume.set({.flush_time = {}});
    PROMTACT_TRY_ASSIGN(
        const posix::Originals originals,
        replay(volume, scenario.model, scenario.model.closed(crash), attempt));
    const auto view = powercut::capture_tree(volume.data());
    const powercut::Keep keep = powercut::survivable(kind_, attempt.keep);
    PROMTACT_TRY_ASSIGN(const powercut::Cut effect, volume.power_on(keep, attempt.seed));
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
    posix::Crash observed{crash.point};
    if (!crash.losses.empty()) {
        PROMTACT_TRY_ASSIGN(
            const posix::Image disk,
            posix::read_image(volume.data(), "data", subject_.plan.memory_bytes, &originals));
        observed =
            posix::observed_crash(scenario.model, crash.losses[0].op, crash.point, disk.tree);
    }
    return RealFailure{std::move(rig), std::move(cut), {}, std::move(observed)};
}

Result<Outcome> Confirmer::test(Rig& rig, const Lead& lead) {
    const Plan& plan = subject_.plan;
    if (subject_.files) {
        PROMTACT_TRY_ASSIGN(
            const posix::Image disk,
            posix::read_image(rig.volume().data(), "data", plan.memory_bytes));
        return subject_.check_files(*lead.scenario, disk.tree, rig.acknowledged);
    }
    const auto outcome_of = [&](Role role, std::optional<int> code) {
        if (code == 0) return Outcome{.code = 0};
        const std::string what =
            code ? chaos::describe_exit(*code) : "was stuck for " + format_duration(plan.timeout);
        return Outcome{
            fmt::format("the {} {}", name_of(role), what), last_lines(log_of(name_of(role))), code,
            role};
    };
    std::uint64_t run = lead.scenario->run;
    const std::string at_cut = rig.acknowledged;
    if (lead.check == Check::restart) {
        PROMTACT_TRY_ASSIGN(Writer writer, rig.start_writer(++run));
        const Enough few = few_lines(plan);
        writer.collect(
            plan.timeout, [&] { return !writer.lines().empty() || options_.interrupted(); });
        writer.collect(few.most, [&] { return count_lines(writer.lines()) >= few.lines; });
        writer.kill(rig.volume());
        if (writer.exit_code().value_or(writer.lines().empty() ? 1 : 0) != 0)
            return outcome_of(Role::writer, writer.exit_code());
        rig.acknowledged += writer.lines();
        rig.reboot();
    }
    PROMTACT_TRY_ASSIGN(const auto code, rig.run_to_end(Role::checker, run, options_.interrupted));
    rig.acknowledged = at_cut;
    return outcome_of(Role::checker, code);
}

Result<std::optional<RealFailure>>
Confirmer::try_attempt(const Lead& lead, const Attempt& attempt) {
    PROMTACT_TRY_ASSIGN(RealFailure real, cut(*lead.scenario, lead.crash, attempt));
    PROMTACT_TRY_ASSIGN(real.outcome, test(real.rig, lead));
    if (options_.interrupted()) return Error{Errc::cancelled, 0, "interrupted"};
    PROMTACT_TRY(real.rig.volume().healthy());
    if (real.rig.nearly_full()) return Error{Errc::no_space, 0, "the disk is full; raise --size"};
    if (!real.outcome.failed()) return std::optional<RealFailure>();
    return std::optional(std::move(real));
}

Result<void> Confirmer::run_control(const Lead& lead, Index point) {
    const Lead control{lead.scenario, {point}, lead.check};
    PROMTACT_TRY_ASSIGN(const auto broken, try_attempt(control, {}));
    if (broken) return Error{Errc::refused, 0, broken->outcome.symptom + " with nothing lost"};
    return {};
}

// Whether this file system can end up with exactly the files of the crash.
Result<bool> Confirmer::reaches(const Scenario& scenario, const posix::Crash& crash) {
    if (crash.losses.empty()) return true;
    const posix::Image wanted = scenario.model.image(crash);
    for (std::uint64_t number = 0; number < untorn_attempts; ++number) {
        PROMTACT_TRY_ASSIGN(
            RealFailure real, cut(scenario, crash, attempt_number(number, subject_.plan)));
        PROMTACT_TRY_ASSIGN(
            const posix::Image found,
            posix::read_image(real.rig.volume().data(), "data", subject_.plan.memory_bytes));
        if (same_files(wanted.tree, found.tree)) return true;
    }
    tries_ = untorn_attempts;
    return false;
}

Result<std::optional<RealFailure>> Confirmer::confirm(
    const Lead& lead, const posix::Cause& cause, const std::function<void(RealFailure&)>& other) {
    const Scenario& scenario = *lead.scenario;
    std::vector<Attempt> attempts;
    while (attempts.size() < attempts_for(scenario.model, lead.crash))
        attempts.push_back(attempt_number(attempts.size(), subject_.plan));
    const Index rename = rename_of_lost_data(scenario.model, lead.crash);
    if (kind_ == powercut::FileSystem::ext4 && rename != posix::never)
        attempts.push_back({.commit = true, .slow_at = rename});
    if (keeps_failed_sync(scenario.model, lead.crash)) {
        for (Attempt again : std::vector(attempts)) {
            again.only_flush_fails = true;
            attempts.push_back(again);
        }
    }
    if (scenario.parent != nullptr) {
        PROMTACT_TRY_ASSIGN(const bool reached, reaches(*scenario.parent, scenario.origin));
        if (!reached) return std::optional<RealFailure>();
    }
    Result<void> control = run_control(lead, cause.passes_at);
    // After a fault, the state next to the failure may be harmed too, in a way that not every
    // recovery shows. A crash without losses leaves the very files that failed in the model, so the
    // state before the fault is control enough.
    if (!control && control.error().code == Errc::refused && lead.crash.losses.empty() &&
        scenario.phase >= Phase::after_kill && scenario.first < cause.passes_at) {
        control = run_control(lead, scenario.first);
    }
    if (!control) return control.error();
    bool other_seen = false;
    for (Attempt& attempt : attempts) {
        attempt.provokes_errors = true;
        auto failure = try_attempt(lead, attempt);
        if (!failure && failure.error().code == answered_otherwise) continue;
        if (!failure || (*failure && posix::shows(scenario.model, (*failure)->observed, cause)))
            return failure;
        if (*failure && !std::exchange(other_seen, true)) other(**failure);
    }
    tries_ = attempts.size();
    return confirm_later(lead, cause);
}

// These cuts lose nothing but what the failed sync dropped.
Result<std::optional<RealFailure>>
Confirmer::confirm_later(const Lead& lead, const posix::Cause& cause) {
    const Scenario& scenario = *lead.scenario;
    const Attempt attempt{
        .write_back = Attempt::WriteBack::what_is_kept, .commit = true, .provokes_errors = true};
    for (const posix::Crash& crash : later_crashes(scenario.model, lead.crash)) {
        if (!scenario.outside.is_sure(crash.point)) continue;
        const Result<void> control = run_control(lead, crash.point);
        if (!control && control.error().code == Errc::refused) continue; // that is another cause
        if (!control) return control.error();
        ++tries_;
        auto failure = try_attempt({&scenario, crash, lead.check}, attempt);
        if (!failure && failure.error().code == answered_otherwise) continue;
        if (!failure || (*failure && posix::shows(scenario.model, (*failure)->observed, cause)))
            return failure;
    }
    return std::optional<RealFailure>();
}

bool Confirmer::can_try(const Lead& lead) const {
    // Without a journal, the file system's own damage could pass for a confirmation.
    if (kind_ == powercut::FileSystem::ext4_nojournal) return false;
    const posix::Model& model = lead.scenario->model;
    if (model.first_error() >= lead.crash.point) return true;
    // Only ext4 keeps the pages of a failed sync readable, as the program saw them.
    const posix::Op& error = model.op(model.first_error());
    if (error.failed) return kind_ == powercut::FileSystem::ext4;
    return error.error != EIO || error.attempt == posix::Call::read;
}

Result<std::optional<RealFailure>> Confirmer::cut_once(const Lead& lead, std::uint64_t number) {
    const Attempt attempt = attempt_number(number % (untorn_attempts + 1), subject_.plan);
    {
        auto failure = try_attempt(lead, attempt);
        if (!failure || !*failure) return failure;
    }
    PROMTACT_TRY(run_control(lead, lead.crash.point));
    return try_attempt(lead, attempt);
}

} // namespace promtact::durability
