// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member does so that an application's replies hold: it checks its replay at the start, and
// withholds each response until a quorum has confirmed the state behind it. See ReplyWatch.
#include <algorithm>
#include <utility>

#include <promtact/base/log.hpp>

#include "replica/replica.hpp"

namespace promtact::service {

ReplyMark Replica::present_mark() const {
    const raft::Index applied = state_.machine->applied();
    return {applied, core_.log().term(applied).value_or(0), state_.machine->digest().low};
}

/// Runs before the member speaks to anybody.
Result<void> Replica::check_replay(ReplyRecord record) {
    const raft::Index through = record.marks.empty() ? 0 : record.marks.back().index;
    replies_.emplace(directory_, present_mark(), std::move(record));
    Result<void> replayed;
    while (replayed && state_.machine->applied() < through) {
        PROMTACT_ASSERT(core_.has_output());
        replayed = take_output();
    }
    // A difference explains an exception that follows it.
    const bool alone = core_.configuration().voters == std::vector{options_.id};
    if (Result<void> same = replies_->end_replay(alone || !replayed); !same) replayed = same;
    if (replayed) return {};
    // Otherwise the earlier program would find a crash.
    disk_->wal_files().screen = nullptr;
    static_cast<void>(disk_->close().has_value());
    return replayed;
}

void Replica::confirm_replies() {
    const raft::Configuration& members = core_.configuration();
    // Even a digest that is about to be outvoted is reported, or a peer might not learn the same.
    if (!log_watch_.lost()) replies_->save(!outvoted_.empty()); // else the path may be another's
    const ReplyMark vouched = replies_->vouched();
    if (std::exchange(reported_, vouched.index) != vouched.index) {
        // Among 3 voters, a follower and the leader are a quorum, so the third can wait for a tick.
        const bool needs_all = leads() || members.voters.size() > 3;
        for (const raft::NodeId id : brief_readers_) {
            const bool urgent = needs_all || id == core_.leader() || !members.is_voter(id);
            if (wire::Bytes* out = network_.peer_buffer(id, urgent)) {
                wire::encode(
                    wire::Report{.applied = vouched.index, .digest = vouched.digest}, *out);
            }
        }
    }
    digests_.record(state_.machine->applied(), state_.machine->digest().low);
    digests_.compare(members, options_.id);
    if (digests_.verdict() != DigestWatch::Verdict::agreed) replies_->doubt(digests_.differs_at());
    const bool outvoted = digests_.verdict() == DigestWatch::Verdict::diverged;
    if (!outvoted) outvoted_.clear();
    if (outvoted && outvoted_.empty()) {
        outvoted_ = "this member's state has diverged from the others in the entries " +
                    std::to_string(std::min(replies_->confirmed() + 1, digests_.differs_at())) +
                    " to " + std::to_string(digests_.differs_at()) +
                    "; start it with a program that gives the same replies as theirs, and "
                    "replace it if that does not help";
        log_event(LogLevel::error, outvoted_, {{"node", options_.id}});
        if (!log_watch_.lost()) replies_->save(true);
    }
    replies_->confirm(digests_.confirmed(members, options_.id, vouched.index));
    snapshots_.set_confirmed(replies_->confirmed(), answers_alone());
    release_responses();
}

bool Replica::answers_alone() const {
    return core_.leader() == raft::no_node && why_state_is_suspect().empty();
}

void Replica::respond_once_confirmed(const Caller& caller, wire::Response response) {
    response.index = state_.machine->applied();
    if (!replies_ || response.index <= replies_->confirmed())
        return respond(caller, std::move(response));
    withheld_bytes_ += response.value.size();
    withheld_.push_back({caller, std::move(response)});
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
