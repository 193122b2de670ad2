// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From the scan's verdict to a log that takes appends (R6). Nothing is written before the verdict;
// every step may be repeated after a crash.
#include <algorithm>
#include <cerrno>

#include <promtact/wal/log_core.hpp>

#include "io_result_internal.hpp"

namespace promtact::wal {

void LogCore::refuse(Errc code, std::string context) {
    error_ = Error{code, report_.sys_errno, std::move(context)};
    state_ = State::refused;
}

void LogCore::on_scanned() {
    PROMTACT_ASSERT(state_ == State::opening);
    report_ = scan_->report();
    scan_.reset(); // its buffer of a whole segment
    if (report_.verdict == Verdict::refuse) {
        std::string text = std::string(to_string(report_.refusal)) + " (rule " +
                           std::string(report_.rule) + ", segment " +
                           std::to_string(report_.segment) + ", block " +
                           std::to_string(report_.block) + "): " + report_.text;
        return refuse(errc_of(report_.refusal), std::move(text));
    }
    if (report_.read_only) {
        return refuse(Errc::format, "the log uses a feature we can read but not write");
    }
    if (report_.verdict == Verdict::fresh) {
        if (options_.open == LogOptions::Open::existing) {
            return refuse(Errc::not_found, "there is no log here");
        }
        if (options_.first_lsn > lsn_last) {
            return refuse(
                Errc::out_of_range, "a log cannot begin at LSN " +
                                        std::to_string(options_.first_lsn) + ": " +
                                        lsn_last_words());
        }
        layout_ = options_.layout;
        segment_bytes_ = options_.segment_bytes;
        super_ = {
            .uuid = options_.uuid,
            .first_live_lsn = options_.first_lsn,
            .segment_bytes = segment_bytes_,
            .layout = options_.layout};
        begin_at(options_.first_lsn);
        leftovers_ = report_.leftovers;
        super_whole_ = true;
        return enter(Repair::create_super);
    }
    if (options_.open == LogOptions::Open::create) {
        return refuse(Errc::exists, "there is a log here already");
    }
    adopt(report_);
}

/// The next record gets this LSN, and everything before it needs no acknowledgement any more: what
/// recovery keeps is made durable before anyone is told.
void LogCore::begin_at(Lsn next) {
    PROMTACT_ASSERT(next >= 1);
    next_lsn_ = next;
    first_live_lsn_ = fence_wanted_ = fence_pushed_ = next;
    durable_ = submitted_ = reported_ = next - 1;
    hinted_ = 0;
    previous_.next_lsn = next; // of a log without segments
}

void LogCore::adopt(const ScanReport& report) {
    super_ = *report.super;
    super_durable_ = super_;
    layout_ = super_.layout;
    segment_bytes_ = super_.segment_bytes;
    live_ = report.segments;
    voids_ = report.voids;
    leftovers_ = report.leftovers;
    super_.first_live_segment = report.first_live_segment;
    super_.first_live_lsn = report.first_live_lsn;
    begin_at(report.end.next_lsn);
    first_live_lsn_ = fence_wanted_ = fence_pushed_ = report.first_live_lsn;
    last_segment_ = report.first_live_segment - 1;
    if (!live_.empty()) last_segment_ = live_.back().segment;
    for (const std::uint64_t spare : report.spares) {
        spares_.push_back({.segment = spare, .recycled = true});
        last_segment_ = spare;
    }
    if (!live_.empty()) {
        previous_ = live_.back().end;
        previous_end_ = live_.back().sealed ? PreviousEnd::sealed : PreviousEnd::repaired;
        // A crash may have come between a fence and SUPER, which is written once the fence is
        // synced.
        super_.first_live_segment = first_needed(report.first_live_lsn);
        super_.highest_opened = std::max(super_.highest_opened, live_.back().segment);
    }
    enter(live_.empty() ? Repair::sync_super : Repair::open_last);
}

void LogCore::enter(Repair step) noexcept {
    repair_ = step;
    repair_submitted_ = false;
}

/// Before its seal.
bool LogCore::last_has_room() const noexcept {
    if (live_.empty() || live_.back().sealed) return false;
    return live_.back().end_block < segment_bytes_ / block_bytes - 1;
}

/// Requires: its file is open as current_.file, and nothing behind its end can be taken for ours
void LogCore::continue_last() {
    PROMTACT_ASSERT(last_has_room());
    const SegmentFacts& last = live_.back();
    current_ = {
        .segment = last.segment,
        .salt = last.salt,
        .chain = last.end.chain,
        .file = current_.file,
        .next_block = last.end_block,
        .recycled = last.recycled};
    super_.highest_opened = std::max(super_.highest_opened, last.segment);
}

/// The first segment of a new log, or one behind a tail, needs a spare; see maintain(). On a full
/// disk the tail is cleared instead: the last spare stays for a release, without which nothing
/// frees the disk.
void LogCore::open_segment() {
    if (super_dirty_ || super_step_ != SuperStep::idle) return;
    // Reserve every spare first, or the disk could fill up with no room left for a release.
    if (storage_->limits().sparse && ready_spares() < spares_.size() && !disk_full_) return;
    if (current_.segment == 0) {
        const std::size_t wanted = last_has_room() ? 2 : 1;
        if (spares_.size() < wanted || spares_.front().file == 0) {
            if (!disk_full_ || job_.step != Maintenance::Step::idle) return; // one is being made
            if (last_has_room()) return enter(Repair::open_tail);
            return refuse(Errc::no_space, "no space for a segment");
        }
        const bool opened = rotate(true).has_value();
        PROMTACT_ASSERT(opened);
    }
    enter(Repair::done);
    state_ = State::ready;
    idle_since_ns_ = now_ns_;
}

/// One request at a time. The order matters: a later step may destroy what an earlier one made sure
/// of.
void LogCore::repair() {
    if (repair_ == Repair::segment) return open_segment();
    if (repair_ == Repair::super) {
        if (super_dirty_ || super_step_ != SuperStep::idle) return;
        return enter(Repair::segment);
    }
    if (repair_submitted_ || repair_ == Repair::done) return;
    IoOp op;
    std::string& name = job_.name;
    switch (repair_) {
    case Repair::open_last:
    case Repair::open_tail:
        if (current_.file == 0) current_.file = take_file();
        name = segment_name(live_.back().segment);
        op = {.kind = IoKind::open, .file = current_.file, .name = name};
        break;
    case Repair::reserve_last:
        op = {.kind = IoKind::allocate, .file = current_.file, .offset = segment_bytes_};
        break;
    case Repair::reserve_super:
        op = {
            .kind = IoKind::allocate, .file = LogScan::super_file, .offset = super_buffer_.size()};
        break;
    case Repair::clear_tail:
        op = {
            .kind = IoKind::write,
            .file = current_.file,
            .offset = job_.offset,
            .data = zeros_.first(static_cast<std::size_t>(
                std::min<std::uint64_t>(zeros_.size(), segment_bytes_ - job_.offset)))};
        break;
    case Repair::sync_last:
    case Repair::sync_tail:
        op = {.kind = IoKind::sync_data, .file = current_.file};
        break;
    case Repair::sync_super:
        op = {.kind = IoKind::sync_data, .file = LogScan::super_file};
        break;
    case Repair::create_super:
        op = {.kind = IoKind::create, .file = LogScan::super_file, .name = super_name};
        break;
    case Repair::sync_dir:
        op = {.kind = IoKind::sync_dir};
        break;
    case Repair::super:
    case Repair::segment:
    case Repair::done:
        PROMTACT_UNREACHABLE();
    }
    repair_submitted_ = submit(Op::repair, op);
}

/// None of it was acknowledged: a crash may leave any part.
void LogCore::on_tail_cleared(std::int64_t result) {
    const std::size_t asked = static_cast<std::size_t>(
        std::min<std::uint64_t>(zeros_.size(), segment_bytes_ - job_.offset));
    bool short_seen = job_.rewrites > 0;
    repair_submitted_ = false;
    if (judge_write(result, asked, job_.rewrites, short_seen) != Write::whole) return;
    job_.offset += asked;
    job_.rewrites = 0;
    if (job_.offset == segment_bytes_) enter(Repair::sync_tail);
}

void LogCore::on_repair_failed(std::int64_t result) {
    const bool reserves = repair_ == Repair::reserve_last || repair_ == Repair::reserve_super;
    const bool opens = repair_ == Repair::open_last || repair_ == Repair::open_tail ||
                       repair_ == Repair::create_super;
    if ((reserves || opens) && should_retry(result, job_.rewrites)) return enter(repair_);
    if (reserves && cannot_reserve(result)) return on_repair(0);
    report_.sys_errno = static_cast<int>(-result);
    fail(
        report_.sys_errno,
        reserves ? "restoring the log's space reservation, which a sparse or short copy lacks"
                 : "making the recovered log durable");
}

void LogCore::on_repair(std::int64_t result) {
    if (repair_ == Repair::clear_tail) return on_tail_cleared(result);
    if (result < 0) return on_repair_failed(result);
    job_.rewrites = 0;
    switch (repair_) {
    case Repair::open_last:
        return enter(may_lack_space(result) ? Repair::reserve_last : Repair::sync_last);
    case Repair::reserve_last:
        return enter(Repair::reserve_super);
    case Repair::reserve_super:
        return enter(Repair::sync_last); // a killed process may have left it in the cache
    case Repair::sync_last:
        return enter(Repair::sync_super);
    case Repair::sync_super:
        return enter(Repair::sync_dir); // so may the spares' names be
    case Repair::create_super:
        super_dirty_ = true; // SUPER is durable before the first segment has its name
        return enter(Repair::sync_dir);
    case Repair::sync_dir: {
        super_.clean = false;
        super_dirty_ = true;
        if (live_.empty()) {
            super_.end = {}; // version 0.2.0 names the unwritten first segment of an empty log
            return enter(Repair::super);
        }
        const SegmentFacts& last = live_.back();
        super_.end = last.end;
        // In a recycled file a clean close tells, and nothing else, that what follows is old.
        const bool clear = last.recycled ? report_.closed : report_.tail_zero;
        if (clear && report_.verdict == Verdict::ok && last_has_room()) {
            continue_last();
        } else {
            give_file(current_.file);
            current_ = {};
        }
        return enter(Repair::super);
    }
    case Repair::open_tail:
        job_ = {.offset = std::uint64_t{live_.back().end_block} * block_bytes};
        return enter(Repair::clear_tail);
    case Repair::sync_tail:
        continue_last();
        super_dirty_ = true; // a crash may have come before SUPER named the segment
        return enter(Repair::super);
    case Repair::clear_tail:
    case Repair::super:
    case Repair::segment:
    case Repair::done:
        return fail(EPROTO, "unexpected I/O completion");
    }
    PROMTACT_UNREACHABLE();
}

} // namespace promtact::wal
