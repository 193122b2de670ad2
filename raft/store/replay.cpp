// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/raft/configuration_entry.hpp>
#include <promtact/store/replay.hpp>

namespace promtact::raft_store {

Result<void> Replay::take(const wal::RecordView& record) {
    if (error_) return *error_;
    auto decoded = decode(record);
    if (!decoded) {
        error_ = decoded.error();
        return *error_;
    }
    const bool follows = last_ == 0 || record.lsn == last_ + 1;
    last_ = record.lsn;
    Wrong wrong = follows ? nullptr : "records are missing before it";
    if (wrong == nullptr)
        wrong = std::visit([this](const auto& content) { return apply(content); }, *decoded);
    if (wrong == nullptr) return {};
    error_ = corrupt_at(record.lsn, wrong);
    return *error_;
}

void Replay::expect(wal::Layout layout) {
    if (layout == wal::Layout::variable || error_) return;
    error_ = Error{Errc::format, 0, "raft log: of the fixed layout, which no member writes"};
}

void Replay::take(const wal::FrameHeader& header, std::span<const std::byte> frame) {
    if (error_) return;
    if (header.kind == static_cast<std::uint32_t>(wal::FrameKind::trunc_suffix)) {
        error_ = corrupt_at(header.first_lsn, "a truncation, which no member writes");
        return;
    }
    if (header.kind != static_cast<std::uint32_t>(wal::FrameKind::data)) return;
    wal::RecordCursor records(frame, header, wal::Layout::variable);
    wal::RecordView record;
    while (records.next(record))
        if (!take(record)) return;
}

/// A crash may have cut off an entry; whoever opened the log then did not have it.
Replay::Wrong Replay::apply(const MemberRecord& record) {
    part_.reset();
    if (member_) {
        if (record.cluster != member_->cluster) return "a log of two clusters";
        if (record.member != member_->member) return "a log of two members";
        if (record.incarnation < member_->incarnation) return "an incarnation that goes back";
        // After a loss, term and vote come from SUPER and may be ahead of the records.
        const bool restored = record.hard.possible_loss && refusal(hard_, record.hard) == nullptr;
        if (record.hard != hard_ && !restored) return "a hard state that is not the last one";
    }
    if (record.base < base_) return "a base that goes back";
    member_ = record;
    hard_ = record.hard;
    base_ = record.base;
    return nullptr;
}

Replay::Wrong Replay::apply(const raft::HardState& hard) {
    if (part_) return "half an entry before it";
    if (const Wrong wrong = refusal(hard_, hard)) return wrong;
    hard_ = hard;
    return nullptr;
}

Replay::Wrong Replay::apply(const EntryRecord& record) {
    if (part_) return "half an entry before it";
    if (record.data.size() == record.bytes) {
        const Wrong wrong = push(record, record.data);
        if (wrong == nullptr) places_.put(record.index, last_);
        return wrong;
    }
    part_ = Part{.head = record, .data = {record.data.begin(), record.data.end()}};
    part_->head.data = {}; // those are the log's
    part_lsn_ = last_;
    return nullptr;
}

Replay::Wrong Replay::apply(const RestRecord& record) {
    if (!part_) return member_ ? "the rest of no entry" : nullptr; // its head was let go
    PROMTACT_ASSERT(part_->data.size() < part_->head.bytes);
    if (record.offset != part_->data.size()) return "an entry with a gap";
    if (record.data.size() > part_->head.bytes - part_->data.size())
        return "an entry longer than it says";
    part_->data.insert(part_->data.end(), record.data.begin(), record.data.end());
    if (part_->data.size() < part_->head.bytes) return nullptr;
    const Part whole = *std::exchange(part_, std::nullopt);
    const Wrong wrong = push(whole.head, whole.data);
    if (wrong == nullptr) places_.put(whole.head.index, part_lsn_);
    return wrong;
}

Replay::Wrong Replay::apply(const InstalledRecord& record) {
    if (part_) return "half an entry before it";
    if (record.index < base_) return "an install of an older snapshot";
    log_.emplace(record.index, record.term);
    places_.clear();
    base_ = record.index;
    return nullptr;
}

Replay::Wrong Replay::push(const EntryRecord& head, std::span<const std::byte> data) {
    if (head.kind == raft::EntryKind::noop && !data.empty()) return "a no-op with a payload";
    if (head.kind == raft::EntryKind::configuration && !raft::decode_configuration_entry(data))
        return "a configuration that is none";
    if (head.index <= hard_.commit || head.index <= base_)
        return "an entry in place of a committed one";
    const raft::Index before = head.index - 1;
    if (log_ && before > log_->last()) return "entries are missing before it";
    // What lies before the first entry of a log is known to the snapshot alone.
    if (!log_ || before < log_->base()) log_.emplace(before);
    if (before < log_->last()) log_->truncate(before);
    if (head.term < log_->last_term()) return "an entry older than the one before it";
    PROMTACT_ASSERT(log_->last() == before);
    log_->append(head.term, head.kind, data);
    PROMTACT_ASSERT(log_->last() == head.index);
    PROMTACT_ASSERT(log_->last() > base_);
    return nullptr;
}

Result<bool> Replay::follows(raft::Index snapshot, raft::Term term) const {
    if (snapshot < base_) {
        return Error{
            Errc::corrupt, 0,
            "raft store: the log needs a snapshot of index " + std::to_string(base_) +
                ", the newest that can be read has " + std::to_string(snapshot)};
    }
    if (!log_) return snapshot == base_;
    if (log_->base() > snapshot) {
        return Error{
            Errc::corrupt, 0,
            "raft store: entries begin after " + std::to_string(log_->base()) +
                ", the newest snapshot ends at " + std::to_string(snapshot)};
    }
    return log_->base() == snapshot || log_->matches(snapshot, term);
}

std::vector<raft::Entries> Replay::entries() const {
    std::vector<raft::Entries> all;
    if (!log_) return all;
    const raft::Index before = std::max(log_->base(), base_); // the others were let go
    if (log_->last() > before) log_->collect(before + 1, log_->last(), all);
    return all;
}

} // namespace promtact::raft_store
