// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/reply_watch.hpp"

#include <algorithm>
#include <utility>

#include <promtact/base/error_text.hpp>
#include <promtact/base/log.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/kv/command.hpp>

namespace promtact::service {
namespace {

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
    if (stored.marks.empty() && recovered.hard.commit > recovered.snapshot.index + 1) {
        log_event(
            LogLevel::warn, "no replies are recorded, so this start cannot check its replay",
            {{"path", replies_path(directory)}});
    }
    return record;
}

ReplyWatch::ReplyWatch(const DataDirectory& directory, const ReplyMark& base, ReplyRecord record)
    : host_(directory.host()), path_(replies_path(directory)),
      machine_(directory.identity().machine), owner_(owner_of(directory)),
      slots_((host_.scale_piece(reply_file_bytes) - reply_head_bytes) / reply_slot_bytes),
      earlier_(std::move(record)), marks_{base}, head_{base, earlier_.head.doubted},
      written_(base.index) {}

void ReplyWatch::on_applied(const raft::Entry& entry, std::uint64_t digest) {
    PROMTACT_ASSERT(entry.index == marks_.back().index + 1);
    marks_.push_back({entry.index, entry.term, digest});
    if (compared_ < earlier_.marks.size() && earlier_.marks[compared_].index == entry.index)
        compare(entry, earlier_.marks[compared_++]);
}

/// A match vouches for all earlier replies too. It therefore overrules an earlier difference, which
/// is then a slot that a power cut kept from being overwritten.
void ReplyWatch::compare(const raft::Entry& entry, const ReplyMark& recorded) {
    if (recorded == marks_.back()) {
        written_ = entry.index;
        differs_at_ = 0;
    }
    if (written_ == entry.index || differs_at_ != 0) return;
    differs_at_ = entry.index;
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
    confirm(mark.index);
    written_ = mark.index;
}

Result<void> ReplyWatch::end_replay(bool final) {
    const raft::Index was_confirmed = std::exchange(earlier_, {}).head.confirmed.index;
    if (differs_at_ != 0 && (final || differs_at_ <= was_confirmed)) {
        return Error{
            Errc::refused, 0,
            difference_ + "; nothing is lost, so start the earlier program on the same data"};
    }
    confirm(std::min(was_confirmed, written_));
    if (differs_at_ == 0) return {};
    difference_ += "; it serves once a quorum of the other members has this program's replies, or "
                   "else with the program that it ran before";
    log_event(LogLevel::error, difference_, {{"index", differs_at_}});
    return {};
}

const ReplyMark& ReplyWatch::mark_at(raft::Index index) const {
    PROMTACT_ASSERT(index >= marks_.front().index);
    PROMTACT_ASSERT(index <= marks_.back().index);
    return marks_[index - marks_.front().index];
}

const ReplyMark& ReplyWatch::vouched() const {
    return mark_at(std::max(written_, confirmed()));
}

void ReplyWatch::confirm(raft::Index index) {
    if (index <= confirmed()) return;
    head_.confirmed = mark_at(index);
    while (marks_.size() > slots_ && marks_.front().index < index)
        marks_.pop_front();
    if (differs_at_ == 0 || index < differs_at_) return;
    log_event(
        LogLevel::info, "a quorum has this program's replies, so they replace the recorded ones",
        {{"index", differs_at_}});
    differs_at_ = 0;
    rewrite_due_ = true;
}

std::string_view ReplyWatch::why_doubted() const {
    if (differs_at_ != 0) return difference_;
    if (head_.doubted <= confirmed()) return {};
    return "state digests differ, and no quorum has confirmed this member's; start every voter, "
           "with "
           "programs that give the same replies";
}

std::size_t ReplyWatch::offset_of(raft::Index index) const {
    return reply_head_bytes + index % slots_ * reply_slot_bytes;
}

/// The file has its full size from then on, so that later writes need no free space.
Result<void> ReplyWatch::write_all(raft::Index through) {
    std::string bytes = encode_reply_head(head_, owner_);
    bytes.resize(reply_head_bytes + slots_ * reply_slot_bytes);
    for (const ReplyMark& mark : marks_) {
        if (mark.index <= through)
            bytes.replace(offset_of(mark.index), reply_slot_bytes, encode_reply_slot(mark, owner_));
    }
    PROMTACT_TRY(*host_.overwrite(path_, 0, std::move(bytes))(true));
    written_head_ = head_;
    written_ = through;
    rewrite_due_ = false;
    return {};
}

Result<void> ReplyWatch::write_new() {
    written_ = std::max(written_, marks_.front().index - (marks_.front().index > 0 ? 1 : 0));
    while (written_ < marks_.back().index) {
        std::string bytes;
        raft::Index last = written_;
        do {
            bytes += encode_reply_slot(mark_at(++last), owner_);
        } while (last < marks_.back().index && (last + 1) % slots_ != 0);
        PROMTACT_TRY(host_.write_unsynced(path_, offset_of(written_ + 1), bytes));
        written_ = last;
        unsynced_ = true;
    }
    return {};
}

void ReplyWatch::save(bool outvoted) {
    if (differs_at_ != 0 || (!fault_.empty() && !std::exchange(retry_due_, false))) return;
    if (outvoted && written_ > confirmed()) {
        written_ = confirmed();
        rewrite_due_ = true;
    }
    if (rewrite_due_) return note(write_all(outvoted ? confirmed() : marks_.back().index));
    if (!outvoted) note(write_new());
}

void ReplyWatch::note(const Result<void>& written) {
    if (written) return fault_.clear();
    const std::string problem = "cannot record the state machine's replies";
    const std::string reason = describe(written.error());
    if (fault_.empty()) log_event(LogLevel::warn, problem, {{"reason", reason}});
    fault_ = problem + ": " + reason;
    rewrite_due_ = true; // a failed sync may have dropped any page
    retry_due_ = false;
}

void ReplyWatch::on_tick(std::chrono::nanoseconds interval) {
    if (sync_) {
        const std::optional<Result<void>> synced = sync_(false);
        if (synced) sync_ = nullptr;
        if (synced && !*synced) note(*synced);
    }
    if (differs_at_ == 0 && fault_.empty() && head_ != written_head_) {
        note(host_.write_unsynced(path_, 0, encode_reply_head(head_, owner_)));
        written_head_ = head_;
        unsynced_ = true;
    }
    if (sync_ || host_.now() < sync_at_ || (!unsynced_ && fault_.empty())) return;
    sync_at_ = host_.now() + interval;
    retry_due_ = !fault_.empty();
    if (std::exchange(unsynced_, false)) sync_ = host_.overwrite(path_, 0, {});
}

} // namespace promtact::service
