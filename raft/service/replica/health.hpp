// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Watches a member's disk and its wait for a leader, and says what is wrong.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/raft/core.hpp>

#include "disk/data_directory.hpp"
#include "replica/node.hpp"

namespace promtact::service {

/// A member that has committed entries beyond our log.
struct MemberAhead {
    raft::NodeId id = raft::no_node;
    bool holds_them = false; // it is connected, and its own report has them
};

/// Used by the replica's thread. It reads no clock, and writes only log lines and member.json.
class Health {
  public:
    using Time = std::chrono::nanoseconds;

    explicit Health(Time election_timeout) : election_timeout_(election_timeout) {}

    /// Logs what recovery found.
    static void report_start(const raft::Core& core, const raft::HardState& hard, bool copied);

    /// Call it whenever the commit index or the durable index may have moved.
    void on_progress(const raft::Core& core, Time now);
    /// `write_began` is when the oldest batch that is not durable yet was begun.
    void on_tick(
        const raft::Core& core, const Network& network, std::optional<Time> write_began,
        MemberAhead ahead, Time now);
    /// Records whether the disk of a member, which may be this one, is full.
    void note_disk(raft::NodeId member, bool full);
    /// Checks member.json every 4 election timeouts.
    void watch_identity(DataDirectory& directory, Time now);
    /// True, at most once in 10 election timeouts, if this leader has a `fault`, or if its disk is
    /// far slower than those of a quorum of followers. A leader answers only once its own write is
    /// durable.
    bool should_transfer(std::string_view fault, Time now);

    /// Empty unless writes are waiting and none has completed for 3 election timeouts.
    [[nodiscard]] std::string_view stall() const noexcept { return stall_; }
    /// Empty unless entries are waiting and none has committed for 3 election timeouts. A follower
    /// that cannot take entries still answers heartbeats, so reads do not show this.
    [[nodiscard]] std::string_view commit_stall() const noexcept { return commit_stall_; }
    /// Empty unless member.json is lost and cannot be written again.
    [[nodiscard]] std::string_view lost_file() const noexcept { return lost_file_; }
    /// "no leader", followed by the members that an election is waiting for.
    [[nodiscard]] std::string_view why_no_leader() const noexcept { return no_leader_; }

  private:
    /// Times one entry on the followers and on the leader's own disk.
    struct Probe {
        raft::Index index = 0;
        Time began{};
        std::optional<Time> committed{};
    };

    void note_slow_write(Time began, Time now);
    void watch_disk(std::optional<Time> write_began, Time now);
    void watch_commits(const raft::Core& core, Time now);
    void
    watch_election(const raft::Core& core, const Network& network, MemberAhead ahead, Time now);

    Time election_timeout_;
    std::optional<Probe> probe_{};
    std::uint32_t slow_probes_ = 0;
    Time slow_time_{};  // that they took together, less a quarter of the time between them
    Time slow_write_{}; // the last of them
    Time slow_ended_{};
    Time next_transfer_{};

    std::optional<Time> oldest_write_{};
    Time disk_moved_{};
    std::string stall_{};

    Time next_file_check_{};
    std::string lost_file_{};

    raft::Index commit_ = 0;
    Time commit_moved_{};
    std::string commit_stall_{};

    std::set<raft::NodeId> full_disks_{};
    std::optional<Time> leaderless_since_{};
    std::string no_leader_ = "no leader";
};

} // namespace promtact::service
