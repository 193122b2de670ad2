// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/reply_watch.hpp"

#include <algorithm>
#include <utility>

#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/kv/command.hpp>

namespace promtact::service {
namespace {

/// The last mark covers all earlier replies. The others only help to name the first that differs.
constexpr std::size_t marks_per_write_max = 1024;

std::uint64_t owner_of(const DataDirectory& directory) {
    return directory.identity().instances.at(directory.identity().member);
}

std::string replies_path(const DataDirectory& directory) {
    return directory.path() + "/" + replies_name;
}

} // namespace

Result<ReplyRecord> load_replies(const DataDirectory& directory, const raft::Recovered& recovered) {
    std::string bytes;
    if (directory.host().exists(replies_path(directory))) {
        PROMTACT_TRY_ASSIGN(bytes, directory.host().read_file(replies_path(directory)));
    }
    const ReplyRecord stored = decode_replies(bytes, owner_of(directory));
    ReplyRecord record{.head = stored.head};
    raft::Index last = recovered.snapshot.index;
    for (const raft::Entries& run : recovered.entries) {
        for (const raft::Entry& entry : run) {
            if (entry.index <= last) continue;
            last = entry.index;
            const auto mark = std::ranges::lower_bound(stored.marks, last, {}, &ReplyMark::index);
            if (mark != stored.marks.end() && mark->index == last && mark->term == entry.term)
                record.marks.push_back(*mark);
        }
    }
    record.head.doubted = std::min(record.head.doubted, last);
    return record;
}

ReplyWatch::ReplyWatch(const DataDirectory& directory, const ReplyMark& base, ReplyRecord record)
    : host_(directory.host()), path_(replies_path(directory)),
      machine_(directory.identity().machine), owner_(owner_of(directory)),
      slots_((host_.scale_piece(reply_file_bytes) - reply_head_bytes) / reply_slot_bytes),
      earlier_(std::move(record)), marks_{base}, confirmed_(base.index),
      doubted_(earlier_.head.doubted), written_(base.index), written_doubt_(doubted_) {}

void ReplyWatch::on_applied(const raft::Entry& entry, std::uint64_t digest) {
    PROMTACT_ASSERT(entry.index == marks_.back().index + 1);
    const bool no_news = confirmed_ + 1 == entry.index && marks_.back().digest == digest;
    marks_.push_back({entry.index, entry.term, digest});
    if (compared_ < earlier_.marks.size() && earlier_.marks[compared_].index == entry.index)
        compare(entry, earlier_.marks[compared_++]);
    if (no_news && entry.kind != raft::EntryKind::command) confirm(entry.index);
}

/// A match vouches for all earlier replies too. It therefore overrules an earlier difference, which
/// is then a slot that release 0.9.0 wrote before any quorum had confirmed it.
void ReplyWatch::compare(const raft::Entry& entry, const ReplyMark& recorded) {
    if (recorded == marks_.back()) {
        confirm(entry.index);
        written_ = entry.index;
        return difference_.clear();
    }
    if (!difference_.empty()) return;
    difference_ = "this program's state machine \"" + machine_ +
                  "\" replies differently than this member did before, first at ";
    const auto command = kv::decode_command(entry.data);
    if (written_ + 1 == entry.index && command && command->operation == kv::Operation::put) {
        difference_ += "entry " + std::to_string(entry.index) + ", the command " +
                       promtact::detail::quoted(command->value);
    } else {
        difference_ += "one of the entries " + std::to_string(written_ + 1) + " to " +
                       std::to_string(entry.index);
    }
}

void ReplyWatch::on_installed(const ReplyMark& mark) {
    marks_ = {mark};
    confirmed_ = written_ = mark.index;
}

Result<void> ReplyWatch::end_replay() {
    earlier_ = {};
    if (difference_.empty()) return {};
    return Error{
        Errc::refused, 0,
        difference_ +
            "; nothing is lost, so start the earlier program on the same data. If no program can "
            "repeat that reply, `rm " +
            path_ + "` accepts the new one"};
}

const ReplyMark& ReplyWatch::mark_at(raft::Index index) const {
    PROMTACT_ASSERT(index >= marks_.front().index);
    PROMTACT_ASSERT(index <= marks_.back().index);
    return marks_[index - marks_.front().index];
}

void ReplyWatch::confirm(raft::Index index) {
    confirmed_ = std::max(confirmed_, index);
    while (marks_.front().index + marks_per_write_max <= confirmed_)
        marks_.pop_front();
}

std::string_view ReplyWatch::why_doubted() const {
    if (doubted_ <= confirmed_) return {};
    return "replies differ, and no quorum has confirmed this member's; start a majority of the "
           "voters with programs that give the same replies";
}

bool ReplyWatch::start_write() {
    if (std::exchange(written_doubt_, doubted_) != doubted_) {
        pending_ = host_.overwrite(path_, 0, encode_reply_head({.doubted = doubted_}, owner_));
        return true;
    }
    if (written_ >= confirmed_) return false;
    const raft::Index lap = confirmed_ - confirmed_ % slots_;
    const raft::Index first = std::max({written_ + 1, marks_.front().index, lap});
    std::string bytes;
    for (raft::Index index = first; index <= confirmed_; ++index)
        bytes += encode_reply_slot(mark_at(index), owner_);
    written_ = confirmed_;
    pending_ = host_.overwrite(
        path_, reply_head_bytes + (first - lap) * reply_slot_bytes, std::move(bytes));
    return true;
}

bool ReplyWatch::settle(bool wait) {
    if (!pending_) return true;
    const std::optional<Result<void>> written = pending_(wait);
    if (!written) return false;
    pending_ = nullptr;
    if (*written) {
        warning_.clear();
        return true;
    }
    const std::string problem = "cannot record the state machine's replies";
    const std::string reason = describe(written->error());
    if (warning_.empty()) log_event(LogLevel::warn, problem, {{"reason", reason}});
    warning_ = problem + ": " + reason;
    written_ -= std::min<raft::Index>(written_, 1); // so that the last mark is tried again
    return true;
}

void ReplyWatch::on_tick(std::chrono::nanoseconds interval) {
    if (settle(false) && host_.now() >= write_at_ && start_write())
        write_at_ = host_.now() + interval;
}

void ReplyWatch::close() {
    settle(true);
    for (int part = 0; part < 2 && start_write(); ++part) // the head, and the marks
        settle(true);
}

} // namespace promtact::service
