// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member does so that an application's replies hold: it checks its replay at the start, and
// withholds each response until a quorum has confirmed the state behind it. See ReplyWatch.
#include <algorithm>
#include <utility>

#include <promtact/base/os/log.hpp>

#include "replica/replica.hpp"

namespace promtact::service {

ReplyMark Replica::present_mark() const {
    const raft::Index applied = state_.machine->applied();
    return {applied, core_.log().term(applied).value_or(0), state_.machine->digest().low};
}

/// Replays the recorded entries before the member speaks to anybody.
Result<void> Replica::start_application(const raft::Recovered& recovered, ReplyRecord record) {
    const raft::Index through = record.marks.empty() ? 0 : record.marks.back().index;
    replies_.emplace(directory_, present_mark(), std::move(record));
    Result<void> replayed;
    while (replayed && state_.machine->applied() < through) {
        PROMTACT_ASSERT(core_.has_output() || !unapplied_.empty());
        replayed = unapplied_.empty() ? take_output() : apply_committed();
    }
    // A difference explains an exception that follows it.
    if (Result<void> same = replies_->end_replay(); !same) replayed = same;
    if (!replayed) { // otherwise the earlier program would find a crash
        disk_->wal_files().screen = nullptr;
        static_cast<void>(disk_->close().has_value());
        return replayed;
    }
    program_.emplace(directory_, options_.machine, recovered).save();
    const auto send = [this](raft::NodeId to, const ApplicationReport& report) {
        send_brief(to, report, true);
    };
    check_.emplace(
        StateCheck::Parts{host_, network_, core_, state_, snapshots_, *program_, send},
        election_timeout());
    return {};
}

Result<void> Replica::hear_application(raft::NodeId member, const wire::Report& report) {
    if (report.process != 0) {
        digests_.note_process(member, report.process);
        check_->note_process(member, report.process, !report.application.empty());
    }
    if (report.application.empty()) return {};
    PROMTACT_TRY_ASSIGN(const auto application, decode_application_report(report.application));
    digests_.hear_confirmed(member, application.confirmed);
    if (!forks_.forked(member) && !diverged()) check_->hear(member, application);
    return {};
}

void Replica::send_brief(raft::NodeId to, ApplicationReport application, bool urgent) {
    wire::Bytes* out = brief_readers_.contains(to) ? network_.peer_buffer(to, urgent) : nullptr;
    if (out == nullptr) return;
    application.confirmed = replies_->confirmed();
    wire::encode(
        wire::Report{
            .applied = state_.machine->applied(),
            .digest = state_.machine->digest().low,
            .application = encode_application_report(application)},
        *out);
}

/// Followers report to the leader, which passes on what a quorum has confirmed. Among 3 voters, a
/// follower and the leader are a quorum already. No command waits for the leader's own digest, so
/// that travels with the next message.
void Replica::send_digests() {
    const raft::Index applied = state_.machine->applied();
    const bool new_digest = std::exchange(reported_, applied) != applied;
    const bool newly_confirmed =
        std::exchange(reported_confirmed_, replies_->confirmed()) != replies_->confirmed();
    if (!leads()) {
        if (new_digest) send_brief(core_.leader(), {}, true);
        return;
    }
    const raft::Configuration& members = core_.configuration();
    for (const raft::NodeId id : brief_readers_) {
        const bool needs_us = members.voters.size() > 3 || !members.is_voter(id);
        const bool urgent = newly_confirmed && needs_us;
        if (new_digest || urgent) send_brief(id, {}, urgent);
    }
}

void Replica::confirm_replies() {
    const raft::Configuration& members = core_.configuration();
    digests_.record(state_.machine->applied(), state_.machine->digest().low);
    digests_.compare(members, options_.id);
    if (digests_.verdict() != DigestWatch::Verdict::agreed) replies_->doubt(digests_.differs_at());
    const bool outvoted = digests_.verdict() == DigestWatch::Verdict::diverged;
    if (!outvoted) outvoted_.clear();
    if (outvoted && outvoted_.empty()) {
        outvoted_ = "this member's state has diverged from the others in the entries " +
                    std::to_string(std::min(replies_->confirmed() + 1, digests_.differs_at())) +
                    " to " + std::to_string(digests_.differs_at()) +
                    "; start it with a program that gives the same replies as theirs, or replace "
                    "it. If no majority agrees, restore one member's `backup create -data-dir` as "
                    "a cluster of one";
        log_event(LogLevel::error, outvoted_, {{"node", options_.id}});
    }
    replies_->confirm(digests_.confirmed(members, options_.id));
    send_digests();
    if (probe_ && probe_->first <= replies_->confirmed())
        quorum_seen_ = std::exchange(probe_, std::nullopt)->second;
    // Trust may come after the read, and the next member may be upgraded before another read.
    if (quorum_seen_ && !log_watch_.lost()) program_->on_ready(state_.machine->applied());
    snapshots_.set_confirmed(replies_->confirmed(), answers_alone() && !check_->builds_differ());
    release_responses();
}

/// A clean stop takes a snapshot, so that the next build executes none of these commands again.
void Replica::check_state() {
    if (drained_ && !last_snapshot_asked_ && program_->trusted() &&
        why_state_is_suspect().empty() && !log_watch_.lost()) {
        last_snapshot_asked_ = true;
        snapshots_.take_last(state_.machine->applied());
    }
    snapshots_.allow(check_->allows_snapshots());
    check_->step(
        (reads_.has_confirmed() && !check_->allows_queries()) || snapshots_.awaits_permission());
    snapshots_.allow(check_->allows_snapshots());
}

bool Replica::answers_alone() const {
    return core_.leader() == raft::no_node && why_state_is_suspect().empty() && program_->trusted();
}

void Replica::respond_once_confirmed(const Caller& caller, wire::Response response) {
    response.index = state_.machine->applied();
    if (!replies_ || response.index <= replies_->confirmed())
        return respond(caller, std::move(response));
    withheld_bytes_ += response.value.size();
    withheld_.push_back({caller, std::move(response)});
    if (!leads() && !abstains()) reads_.ask_for_round(); // its answer brings the leader's digest
}

void Replica::release_responses() {
    const auto is_due = [this](const Withheld& one) {
        return one.response.index <= replies_->confirmed() || (one.caller.stale && answers_alone());
    };
    const auto kept = std::stable_partition(withheld_.begin(), withheld_.end(), is_due);
    for (auto one = withheld_.begin(); one != kept; ++one) {
        withheld_bytes_ -= one->response.value.size();
        respond(one->caller, std::move(one->response));
    }
    withheld_.erase(withheld_.begin(), kept);
    if (diverged()) drop_withheld(Time::max());
}

/// A command has been applied, and its retry gets the reply that the quorum has stored.
void Replica::drop_withheld(Time arrived_before) {
    std::erase_if(withheld_, [&](const Withheld& one) {
        if (one.caller.arrived >= arrived_before) return false;
        withheld_bytes_ -= one.response.value.size();
        const bool applied = one.caller.op == wire::Op::command;
        reject(
            one.caller, applied ? Status::timeout : Status::unavailable,
            "no quorum confirmed this member's reply");
        return true;
    });
}

} // namespace promtact::service
