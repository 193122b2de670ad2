// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Beside the commit path: SUPER, spare segments, the release of old ones, a clean close. One
// request of each kind at a time.
#include <algorithm>
#include <cerrno>

#include <promtact/wal/log_core.hpp>

#include "io_result_internal.hpp"

namespace promtact::wal {

// SUPER: every fact is first in super_, then in a slot of the next generation.

void LogCore::write_super() {
    if (super_step_ == SuperStep::idle) {
        // While the file is being made its slot must wait for it.
        const bool made = state_ != State::opening || repair_ == Repair::super ||
                          repair_ == Repair::segment || repair_ == Repair::done;
        if (!super_dirty_ || !made) return;
        ++super_.generation;
        super_written_ = super_;
        super_dirty_ = false;
        super_rewrites_ = 0;
        super_step_ = SuperStep::write;
        super_submitted_ = false;
        std::fill(super_buffer_.begin(), super_buffer_.end(), std::byte{0});
        const std::size_t slot = static_cast<std::size_t>(super_.generation % super_slots);
        encode(super_, super_buffer_.subspan(slot * block_bytes).first<block_bytes>());
    }
    if (super_submitted_) return;
    if (super_step_ == SuperStep::sync) {
        super_submitted_ =
            submit(Op::super, {.kind = IoKind::sync_data, .file = LogScan::super_file});
        return;
    }
    const std::size_t at =
        static_cast<std::size_t>(super_written_.generation % super_slots) * block_bytes;
    super_submitted_ = submit(
        Op::super, {.kind = IoKind::write,
                    .file = LogScan::super_file,
                    .offset = super_whole_ ? 0 : at,
                    .data = super_whole_ ? super_buffer_ : super_buffer_.subspan(at, block_bytes)});
}

void LogCore::on_super(std::int64_t result) {
    super_submitted_ = false;
    if (super_step_ == SuperStep::write) {
        bool short_seen = super_rewrites_ > 0;
        const std::size_t bytes = super_whole_ ? super_buffer_.size() : block_bytes;
        if (judge_write(result, bytes, super_rewrites_, short_seen) == Write::whole) {
            super_step_ = SuperStep::sync;
        }
        return;
    }
    PROMTACT_ASSERT(super_step_ == SuperStep::sync);
    if (result != 0) {
        return fail(result < 0 ? static_cast<int>(-result) : EPROTO, "syncing SUPER");
    }
    super_step_ = SuperStep::idle;
    super_whole_ = false;
    on_super_durable();
}

void LogCore::on_super_durable() {
    super_durable_ = super_written_;
    advance();
    // Segments below the fence: the frame and SUPER both say so durably.
    while (!live_.empty() && live_.front().segment < super_durable_.first_live_segment) {
        PROMTACT_ASSERT(live_.size() > 1);
        released_.push_back(live_.front().segment);
        live_.erase(live_.begin());
        ++stats_.segments_released;
    }
    while (!voids_.empty() && voids_.front().last < first_live_lsn_)
        voids_.erase(voids_.begin());
    if (state_ == State::closing && super_durable_.clean) state_ = State::closed;
}

/// The segment with the LSN, and all after it, are needed when those before the LSN are released.
std::uint64_t LogCore::first_needed(Lsn lsn) const noexcept {
    PROMTACT_ASSERT(!live_.empty());
    std::size_t keep = 0;
    while (keep + 1 < live_.size() && live_[keep + 1].first_lsn <= lsn)
        ++keep;
    return live_[keep].segment;
}

void LogCore::fence_work() {
    PROMTACT_ASSERT(fence_wanted_ > fence_pushed_);
    if (state_ != State::ready) return;
    if (fence_pushed_ != first_live_lsn_ || live_.size() < 2) return; // one fence at a time
    const Lsn wanted = fence_wanted_;
    const std::uint64_t segment = first_needed(wanted);
    if (segment == live_.front().segment) return; // no whole segment to let go
    // live_ lags until SUPER is durable. A second fence for the same segment would never complete.
    if (segment <= super_.first_live_segment) return;
    if (!push_control(FrameKind::fence, wanted, segment, true)) return;
    fence_pushed_ = wanted;
}

void LogCore::close_work() {
    PROMTACT_ASSERT(state_ == State::closing);
    if (open_buffer_ || frame_head_ != frame_tail_) return;
    if (job_.step != Maintenance::Step::idle || super_step_ != SuperStep::idle) return;
    if (super_.clean) return;
    PROMTACT_ASSERT(!live_.empty());
    if (!current_.header_due) {
        super_.end = live_.back().end;
    } else if (previous_.segment != 0) {
        // A header is written with the first frame, so SUPER must not vouch for this segment. Nor
        // may a clean flag explain the tail that a crash left in the one before it.
        if (!report_.closed || report_.end != previous_) {
            state_ = State::closed;
            return;
        }
        PROMTACT_ASSERT(super_.end == previous_);
    }
    PROMTACT_ASSERT(super_.end.segment <= super_.highest_opened);
    super_.clean = true;
    super_dirty_ = true;
    write_super();
}

// Spares and released segments: one job at a time.

/// A spare may have been deleted long after it was opened, and records written through the old
/// descriptor would be lost. So it is opened again by name just before its first write. Only the
/// storages of a file system, which are the sparse ones, share their files with other programs.
bool LogCore::spare_is_in_place(const Frame& first) {
    using Step = SpareCheck::Step;
    if (!storage_->limits().sparse) return true;
    if (check_.segment != first.segment) {
        PROMTACT_ASSERT(check_.step == Step::passed);
        check_ = {
            .step = Step::due,
            .segment = first.segment,
            .file = first.file,
            .name = segment_name(first.segment)};
    }
    if (check_.step == Step::due &&
        submit(Op::check, {.kind = IoKind::open, .file = check_.file, .name = check_.name})) {
        check_.step = Step::submitted;
    }
    return check_.step == Step::passed;
}

/// Other errors, such as a lack of descriptors, say nothing about the file, which stays open.
void LogCore::on_spare_checked(std::int64_t result) {
    using Step = SpareCheck::Step;
    PROMTACT_ASSERT(check_.step == Step::submitted);
    const bool truncated = result >= 0 && static_cast<std::uint64_t>(result) < segment_bytes_;
    check_.step = truncated || is_taken_away(result) ? Step::missing : Step::passed;
    if (check_.step == Step::missing && check_.renewals++ == rewrites_max)
        fail(truncated ? EIO : static_cast<int>(-result), "opening " + check_.name);
}

bool LogCore::frames_await_job() const noexcept {
    return check_.step == SpareCheck::Step::missing && job_.segment == check_.segment;
}

void LogCore::maintain() {
    using Step = Maintenance::Step;
    if (job_.step == Step::idle) [[likely]] {
        // The usual case, in which choose_job() would find nothing.
        const bool stocked = spares_.size() >= options_.spares &&
                             ready_spares() == spares_.size() &&
                             check_.step != SpareCheck::Step::missing;
        const bool tidy =
            leftovers_.empty() && released_.size() <= (options_.recycle ? released_kept : 0);
        if (stocked && tidy) [[likely]]
            return;
        if (!choose_job()) return;
    }
    if (!job_.submitted) submit_step();
}

bool LogCore::choose_job() {
    using Step = Maintenance::Step;
    if (check_.step == SpareCheck::Step::missing) {
        start_create(check_.segment, check_.file); // which frees the space of a deleted file
        return true;
    }
    const bool opened =
        state_ == State::ready || (state_ == State::opening && repair_ == Repair::segment);
    if (!opened) return false;
    const auto closed = std::find_if(
        spares_.begin(), spares_.end(), [](const Spare& spare) { return spare.file == 0; });
    const bool all_open = closed == spares_.end();
    const bool waits_for_space = disk_full_ && now_ns_ < space_retry_at_ns_;
    if (!all_open && !waits_for_space) {
        job_ = {.step = Step::reopen, .segment = closed->segment};
        job_.file = take_file();
        job_.name = segment_name(closed->segment);
        return true;
    }
    if (!leftovers_.empty()) {
        job_ = {.step = Step::unlink};
        job_.name = leftovers_.back();
        leftovers_.pop_back();
        return true;
    }
    const bool wanted = all_open && spares_.size() < options_.spares;
    if (wanted && options_.recycle && !released_.empty()) {
        start_recycle(take_released());
        return true;
    }
    // A spare that could not be reserved gets the space of all released segments.
    if (released_.size() > (options_.recycle && all_open ? released_kept : 0)) {
        job_ = {.step = Step::unlink};
        job_.name = segment_name(take_released());
        return true;
    }
    if (!wanted || waits_for_space) return false;
    start_create(last_segment_ + 1, take_file());
    return true;
}

std::uint64_t LogCore::take_released() {
    PROMTACT_ASSERT(!released_.empty());
    const std::uint64_t segment = released_.front();
    released_.erase(released_.begin());
    return segment;
}

void LogCore::start_create(std::uint64_t segment, std::uint32_t file) {
    job_ = {.step = Maintenance::Step::create, .segment = segment, .file = file};
    job_.name = segment_name(job_.segment, true);
    job_.new_name = segment_name(job_.segment);
}

/// The old header is made zero before the file gets its new name: a file whose header names another
/// segment is never a legal sight. The frames stay; their salt is not the next one.
void LogCore::start_recycle(std::uint64_t segment) {
    job_ = {
        .step = Maintenance::Step::recycle_open, .recycled = true, .segment = last_segment_ + 1};
    job_.file = take_file();
    job_.name = segment_name(segment);
    job_.new_name = segment_name(job_.segment);
}

bool LogCore::job_keeps_frames() const noexcept {
    return job_.recycled && !options_.zero_recycled;
}

void LogCore::submit_step() {
    using Step = Maintenance::Step;
    IoOp op{.file = job_.file};
    switch (job_.step) {
    case Step::idle:
        return;
    case Step::unlink:
    case Step::abandon:
        op.kind = IoKind::unlink;
        op.name = job_.name;
        break;
    case Step::create:
        op.kind = IoKind::create;
        op.name = job_.name;
        break;
    case Step::reopen:
    case Step::recycle_open:
        op.kind = IoKind::open;
        op.name = job_.name;
        break;
    case Step::allocate:
    case Step::reserve:
        op.kind = IoKind::allocate;
        op.offset = segment_bytes_;
        break;
    case Step::empty:
        op.kind = IoKind::truncate;
        break;
    case Step::zero: {
        const std::uint64_t end = job_keeps_frames() ? block_bytes : segment_bytes_;
        op.kind = IoKind::write;
        op.offset = job_.offset;
        op.data = zeros_.first(
            static_cast<std::size_t>(std::min<std::uint64_t>(zeros_.size(), end - job_.offset)));
        break;
    }
    case Step::sync:
        op.kind = IoKind::sync_all; // of a whole file: not in the way of those that commit
        break;
    case Step::rename:
        op.kind = IoKind::rename;
        op.name = job_.name;
        op.new_name = job_.new_name;
        break;
    case Step::sync_dir:
        op.kind = IoKind::sync_dir;
        break;
    }
    job_.submitted = submit(Op::maintain, op);
}

/// Lack of space only means that there is no spare, and a file without records can be made again.
/// Any other lasting error stops the log.
void LogCore::on_step_failed(std::int64_t result) {
    using Step = Maintenance::Step;
    const Step step = job_.step;
    // A repeated sync can report success for data that the failed one dropped.
    const bool syncs = step == Step::sync || step == Step::sync_dir;
    if (!syncs && should_retry(result, job_.rewrites)) {
        if (step == Step::zero) ++stats_.rewrites;
        return;
    }
    job_.rewrites = 0;
    if (step == Step::unlink || step == Step::abandon) {
        if (result != -ENOENT) fail(static_cast<int>(-result), "removing " + job_.name);
        job_.step = Step::idle;
        return;
    }
    // A released segment that a backup has hard-linked must not be overwritten.
    if (step == Step::empty || (step == Step::recycle_open && is_taken_away(result)))
        return give_up_file();
    if (step == Step::reopen && is_taken_away(result)) return start_create(job_.segment, job_.file);
    const bool by_name = step == Step::create || step == Step::rename;
    if (by_name && is_taken_away(result) && jobs_disturbed_++ < rewrites_max) return give_up_file();
    const bool reserves = step == Step::allocate || step == Step::reserve;
    if (reserves && cannot_reserve(result)) return on_step(0); // writing allocates too
    const bool allocates = reserves || step == Step::create || step == Step::zero;
    if (out_of_space(result) && allocates && !frames_await_job()) {
        disk_full_ = true;
        space_retry_at_ns_ = now_ns_ + options_.space_retry_ns;
        if (step == Step::reserve) { // SUPER may name this file, so it stays
            give_file(job_.file);
            job_.step = Step::idle;
        } else if (step == Step::create) {
            give_up_file(); // the file number still means an older file, which may be live
        } else {
            job_.step = Step::empty; // the open file would hold its blocks beyond the unlink
        }
        return;
    }
    fail(static_cast<int>(-result), "preparing " + job_.name);
    job_.step = Step::idle;
}

void LogCore::give_up_file() noexcept {
    if (!frames_await_job()) give_file(job_.file);
    job_.step = Maintenance::Step::abandon;
}

void LogCore::on_step(std::int64_t result) {
    using Step = Maintenance::Step;
    job_.submitted = false;
    if (result < 0) return on_step_failed(result);
    if (job_.step != Step::zero) job_.rewrites = 0;
    switch (job_.step) {
    case Step::idle:
        return fail(EPROTO, "unexpected I/O completion");
    case Step::unlink:
        disk_full_ = false;
        [[fallthrough]];
    case Step::abandon:
        job_.step = Step::idle;
        return;
    case Step::empty:
        return give_up_file();
    case Step::create:
        job_.step = Step::allocate;
        return;
    case Step::recycle_open:
        job_.step = may_lack_space(result) ? Step::allocate : Step::zero;
        return;
    case Step::allocate:
        job_.step = Step::zero;
        return;
    case Step::zero: {
        const std::uint64_t end = job_keeps_frames() ? block_bytes : segment_bytes_;
        const std::size_t asked =
            static_cast<std::size_t>(std::min<std::uint64_t>(zeros_.size(), end - job_.offset));
        bool short_seen = job_.rewrites > 0;
        if (judge_write(result, asked, job_.rewrites, short_seen) != Write::whole) return;
        job_.offset += asked;
        job_.rewrites = 0;
        if (job_.offset == end) job_.step = Step::sync;
        return;
    }
    case Step::sync:
        job_.step = Step::rename;
        return;
    case Step::rename:
        job_.step = Step::sync_dir;
        return;
    case Step::reopen:
        job_.step = Step::reserve;
        if (may_lack_space(result)) return;
        [[fallthrough]];
    case Step::reserve:
    case Step::sync_dir:
        return finish_spare();
    }
    PROMTACT_UNREACHABLE();
}

void LogCore::finish_spare() {
    using Step = Maintenance::Step;
    jobs_disturbed_ = 0;
    if (frames_await_job()) {
        check_.step = SpareCheck::Step::due;
    } else if (job_.segment <= last_segment_) {
        for (Spare& spare : spares_)
            if (spare.segment == job_.segment) spare.file = job_.file;
    } else {
        PROMTACT_ASSERT(job_.segment == last_segment_ + 1);
        spares_.push_back(
            {.segment = job_.segment, .file = job_.file, .recycled = job_keeps_frames()});
        last_segment_ = job_.segment;
        ++(job_.recycled ? stats_.spares_recycled : stats_.spares_made);
    }
    disk_full_ = false;
    job_.step = Step::idle;
}

} // namespace promtact::wal
