// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/health.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/text.hpp>

namespace promtact::service {
namespace {

std::int64_t whole_milliseconds(Health::Time time) {
    return time / std::chrono::milliseconds(1);
}

constexpr const char* lost_member_advice =
    "; if that data is lost for good, stop the survivors, run `backup create -data-dir` on each, "
    "and `backup restore` the latest";
constexpr const char* accept_advice =
    "; if that data is lost for good, `ctl accept-loss` goes on with what is left";
constexpr const char* quorum_loss_advice =
    "; if that lasts, stop the members, run `backup create -data-dir` on each, and "
    "`backup restore` the latest";

std::string name_members(const std::vector<raft::NodeId>& ids) {
    return strings::joined(ids, ", ", [](auto id) { return "member " + std::to_string(id); });
}

/// A restore can lose writes, so it is advised only when nothing else explains the wait.
std::string describe_wait(
    const raft::Core& core, const Network& network, MemberAhead later,
    const std::set<raft::NodeId>& full_disks) {
    const raft::NodeId ahead = later.id;
    const raft::Configuration& members = core.configuration();
    const auto reachable = [&](raft::NodeId id) {
        return id == core.id() || network.connected(id);
    };
    std::vector<raft::NodeId> absent;
    std::vector<raft::NodeId> full;
    for (const raft::NodeId id : members_of(members)) {
        if (!members.is_voter(id)) continue;
        if (!reachable(id)) absent.push_back(id);
        if (reachable(id) && full_disks.contains(id)) full.push_back(id);
    }
    const bool quorum = absent.empty() || has_quorum(members, reachable);
    if (quorum && !full.empty())
        return "no leader: the disk is full on " + name_members(full) + "; free some space there";
    // Any follower can lag. If the voter that is ahead cannot be elected, it says why itself.
    const bool lags = later.holds_them && members.is_voter(ahead);
    const auto& awaited = core.awaited_voters();
    const bool damaged = awaited || core.possible_loss() || (ahead != raft::no_node && !lags);
    const bool acceptable = quorum && (lags || !later.holds_them);
    if (!absent.empty()) {
        const char* advice = acceptable ? accept_advice : lost_member_advice;
        return "no leader: waiting for " + name_members(absent) +
               (damaged && quorum
                    ? ", which may hold entries that a damaged, copied or rolled-back log lacks"
                    : "") +
               (damaged || !quorum ? advice : "");
    }
    if (lags && !damaged)
        return "no leader: waiting for " + name_members({ahead}) + ", which has later entries";
    if (!damaged || !members.contains(core.id())) return "no leader";
    std::string why = "logs are damaged, and no member is known to hold every entry";
    if (ahead != raft::no_node) {
        why = name_members({ahead}) + (reachable(ahead) ? "" : ", which is not connected,") +
              " had committed entries that this log lacks";
    } else if (awaited && !awaited->empty()) {
        why = "logs are damaged; every voter is connected, but there is no vote from " +
              name_members(*awaited);
    }
    return "no leader: " + why + (acceptable ? accept_advice : quorum_loss_advice);
}

} // namespace

void Health::report_start(const raft::Core& core, const raft::HardState& hard, bool copied) {
    if (!core.possible_loss()) return;
    const raft::LogPosition end{core.log().last_term(), core.log().last()};
    const bool alone = core.configuration().voters == std::vector{core.id()} &&
                       hard.floor.index <= core.configuration_index();
    if (end < hard.reached) {
        return log_event(
            alone ? LogLevel::error : LogLevel::warn,
            alone
                ? "the log was damaged and there is no other voter: synced entries are lost"
                : "the log was damaged and lacks synced entries; waiting for a leader to repair it",
            {{"last_index", end.index}, {"synced_index", hard.reached.index}});
    }
    log_event(
        LogLevel::warn, std::string(
                            copied ? "the data directory is a copy, so it may be behind"
                                   : "the end of the log may be missing or damaged") +
                            (alone ? "; there is no other voter to check it"
                                   : "; waiting for a leader to check it"));
}

void Health::on_progress(const raft::Core& core, Time now) {
    if (core.role() != raft::Role::leader) {
        probe_.reset();
        slow_probes_ = 0;
        slow_time_ = {};
        return;
    }
    const raft::Index durable = core.log().stable();
    if (probe_ && durable >= probe_->index) {
        const Time own = now - probe_->began;
        const Time quorum = probe_->committed.value_or(now) - probe_->began;
        const bool slow = own > 4 * quorum && own - quorum > std::chrono::milliseconds(20);
        if (slow) note_slow_write(probe_->began, now);
        probe_.reset();
    }
    if (probe_ && !probe_->committed && core.commit() >= probe_->index) probe_->committed = now;
    if (!probe_ && core.log().last() > std::max(durable, core.commit()))
        probe_ = Probe{.index = core.log().last(), .began = now};
}

/// A disk that stalls is fast in between, so fast writes do not end the count. It ends once the
/// disk has been fast or idle for 4 times as long as it was slow.
void Health::note_slow_write(Time began, Time now) {
    slow_time_ -= (began - slow_ended_) / 4;
    if (slow_time_ <= Time{}) {
        slow_probes_ = 0;
        slow_time_ = {};
    }
    ++slow_probes_;
    slow_write_ = now - began;
    slow_time_ += slow_write_;
    slow_ended_ = now;
}

bool Health::should_transfer(std::string_view fault, Time now) {
    if (now < next_transfer_) return false;
    const bool slow =
        slow_probes_ >= 3 && slow_time_ - (now - slow_ended_) / 4 >= 2 * election_timeout_;
    if (!slow && fault.empty()) return false;
    next_transfer_ = now + 10 * election_timeout_;
    slow_probes_ = 0;
    slow_time_ = {};
    if (slow) {
        log_event(
            LogLevel::warn, "the disk is much slower than the followers'; transferring leadership",
            {{"write_ms", whole_milliseconds(slow_write_)}});
    } else {
        log_event(
            LogLevel::warn, "this member is unfit to lead; transferring leadership",
            {{"reason", fault}});
    }
    return true;
}

void Health::on_tick(
    const raft::Core& core, const Network& network, std::optional<Time> write_began,
    MemberAhead ahead, Time now) {
    watch_disk(write_began, now);
    watch_commits(core, now);
    watch_election(core, network, ahead, now);
}

void Health::note_disk(raft::NodeId member, bool full) {
    full_disks_.erase(member);
    if (full) full_disks_.insert(member);
}

void Health::watch_disk(std::optional<Time> write_began, Time now) {
    const bool moved = std::exchange(oldest_write_, write_began) != write_began || !write_began;
    const LogField waited{"waited_ms", whole_milliseconds(now - disk_moved_)};
    if (moved) {
        if (!stall_.empty()) log_event(LogLevel::info, "the disk completes writes again", {waited});
        stall_.clear();
        disk_moved_ = now;
    } else if (now - disk_moved_ >= 3 * election_timeout_) {
        if (stall_.empty()) log_event(LogLevel::warn, "the disk is stalled", {waited});
        stall_ = "the disk is stalled: no write has completed for " + waited.value + " ms";
    }
}

void Health::watch_identity(DataDirectory& directory, Time now) {
    if (now < next_file_check_) return;
    next_file_check_ = now + 4 * election_timeout_;
    std::string lost;
    if (const Result<void> repaired = directory.repair_identity(); !repaired) {
        lost = "cannot write a deleted or changed member.json again: " + describe(repaired.error());
    }
    if (!lost.empty() && lost != lost_file_) {
        directory.host().note(Event::file_lost);
        log_event(LogLevel::error, "a file of the data directory is lost", {{"reason", lost}});
    }
    lost_file_ = std::move(lost);
}

void Health::watch_commits(const raft::Core& core, Time now) {
    const bool moved = std::exchange(commit_, core.commit()) != core.commit();
    if (moved || commit_ >= core.log().last() || core.leader() == raft::no_node) {
        commit_stall_.clear();
        commit_moved_ = now;
        return;
    }
    if (now - commit_moved_ < 3 * election_timeout_) return;
    std::vector<raft::NodeId> behind;
    for (const raft::Progress& follower : core.followers()) {
        if (follower.match <= commit_ && core.configuration().is_voter(follower.id))
            behind.push_back(follower.id);
    }
    std::string reason = "no write has committed for " +
                         std::to_string(whole_milliseconds(now - commit_moved_)) + " ms";
    if (!behind.empty()) reason += ": waiting for " + name_members(behind);
    if (commit_stall_.empty()) {
        log_event(
            LogLevel::warn, "writes do not commit", {{"node", core.id()}, {"reason", reason}});
    }
    commit_stall_ = std::move(reason);
}

void Health::watch_election(
    const raft::Core& core, const Network& network, MemberAhead ahead, Time now) {
    if (core.leader() != raft::no_node || core.dismissed()) {
        leaderless_since_.reset();
        no_leader_ = "no leader";
        return;
    }
    if (!leaderless_since_) leaderless_since_ = now;
    if (now - *leaderless_since_ < 3 * election_timeout_) return; // an ordinary election
    std::string reason = describe_wait(core, network, ahead, full_disks_);
    if (reason == no_leader_) return;
    no_leader_ = std::move(reason);
    log_event(
        LogLevel::warn, "cannot elect a leader", {{"node", core.id()}, {"reason", no_leader_}});
}

} // namespace promtact::service
