// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps an application's replies from changing. A member records its digest after each entry before
// it reports that digest, and a reply leaves only once a quorum has reported it. Every quorum thus
// has a member that recorded an acknowledged reply, and that member serves with no program that
// replays it differently. Used by the replica's thread.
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
    /// If only replies that were never confirmed differ, the member may run, and its peers decide.
    /// `final`: they cannot. Errors: refused
    Result<void> end_replay(bool final);

    /// Writes the new marks. An `outvoted` member takes back the unconfirmed ones instead, since no
    /// client can have seen their replies.
    void save(bool outvoted);
    /// A quorum has our digest at this index.
    void confirm(raft::Index index);
    /// A peer has another digest at this index.
    void doubt(raft::Index index) { head_.doubted = std::max(head_.doubted, index); }
    /// Retries after an error, and starts a sync at most once per `interval`.
    void on_tick(std::chrono::nanoseconds interval);
    /// Makes the next save() write the whole file, and wait until that is durable.
    void rewrite() { rewrite_due_ = retry_due_ = true; }

    /// The latest digest that this member may report.
    [[nodiscard]] const ReplyMark& vouched() const;
    [[nodiscard]] raft::Index confirmed() const noexcept { return head_.confirmed.index; }
    /// Empty unless the replay or a peer has differed, and no quorum has confirmed us since.
    [[nodiscard]] std::string_view why_doubted() const;
    /// Empty unless the last write failed.
    [[nodiscard]] std::string_view fault() const noexcept { return fault_; }

  private:
    [[nodiscard]] const ReplyMark& mark_at(raft::Index index) const;
    [[nodiscard]] std::size_t offset_of(raft::Index index) const;
    void compare(const raft::Entry& entry, const ReplyMark& recorded);
    Result<void> write_all(raft::Index through);
    Result<void> write_new();
    void note(const Result<void>& written);

    Host& host_;
    std::string path_;
    std::string machine_;
    std::uint64_t owner_;
    std::size_t slots_;

    ReplyRecord earlier_; // until the end of the replay
    std::size_t compared_ = 0;
    raft::Index differs_at_ = 0; // from the earlier marks, which stay on disk while this is set
    std::string difference_{};

    std::deque<ReplyMark>
        marks_{}; // consecutive; the unconfirmed ones, and at least a ring's worth
    ReplyHead head_{};
    ReplyHead written_head_{};
    raft::Index written_ = 0; // the file has our marks up to here
    bool rewrite_due_ = true;
    bool retry_due_ = false;
    bool unsynced_ = false;
    std::chrono::nanoseconds sync_at_{};
    PendingWrite sync_{};
    std::string fault_{};
};

} // namespace promtact::service
