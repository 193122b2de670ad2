// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Knows up to which entry a quorum has confirmed an application's replies, and records the digests
// of those entries, so that a start can refuse a program that replays them differently. Nothing
// waits for that file. Used by the replica's thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/raft/recovered.hpp>

#include "disk/data_directory.hpp"
#include "disk/reply_file.hpp"

namespace promtact::service {

/// The marks of entries that the recovered log holds after its snapshot. Errors: by errno
Result<ReplyRecord> load_replies(const DataDirectory& directory, const raft::Recovered& recovered);

/// Lifetime: the directory outlives it.
class ReplyWatch {
  public:
    /// `base` describes the recovered snapshot. The entries of `record` must be applied next.
    ReplyWatch(const DataDirectory& directory, const ReplyMark& base, ReplyRecord record);

    void on_applied(const raft::Entry& entry, std::uint64_t digest);
    /// Only confirmed states become snapshots.
    void on_installed(const ReplyMark& mark);
    /// Errors: refused, if a recorded reply differs
    Result<void> end_replay();

    /// A quorum has our digest at this index.
    void confirm(raft::Index index);
    /// A peer has another digest at this index.
    void doubt(raft::Index index) { doubted_ = std::max(doubted_, index); }
    /// Starts a write at most once per `interval`.
    void on_tick(std::chrono::nanoseconds interval);
    /// Blocks until the file is up to date, or a write has failed.
    void close();

    [[nodiscard]] raft::Index confirmed() const noexcept { return confirmed_; }
    /// Empty unless a peer has differed, and no quorum has confirmed us since.
    [[nodiscard]] std::string_view why_doubted() const;
    /// Empty unless the last write failed.
    [[nodiscard]] std::string_view warning() const noexcept { return warning_; }

  private:
    [[nodiscard]] const ReplyMark& mark_at(raft::Index index) const;
    void compare(const raft::Entry& entry, const ReplyMark& recorded);
    /// False if there is nothing to write.
    bool start_write();
    /// False while a write is in flight and `wait` is not set.
    bool settle(bool wait);

    Host& host_;
    std::string path_;
    std::string machine_;
    std::uint64_t owner_;
    std::size_t slots_;

    ReplyRecord earlier_; // until the end of the replay
    std::size_t compared_ = 0;
    std::string difference_{};

    std::deque<ReplyMark> marks_{}; // consecutive; the unconfirmed ones, and some before them
    raft::Index confirmed_ = 0;
    raft::Index doubted_ = 0;
    raft::Index written_ = 0;
    raft::Index written_doubt_ = 0;
    std::chrono::nanoseconds write_at_{};
    PendingWrite pending_{};
    std::string warning_{};
};

} // namespace promtact::service
