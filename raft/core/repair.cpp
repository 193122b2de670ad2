// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Protocol-aware recovery: how a member whose log may lack acknowledged entries votes, and how a
// leader repairs it. The safety argument is in raft/DESIGN.md.
// Source: Alagappan and others, Protocol-Aware Recovery for Consensus-Based Storage, FAST 2018
#include <algorithm>
#include <utility>

#include <promtact/raft/core.hpp>

namespace promtact::raft {

void Core::begin_repair(const HardState& hard) {
    loss_term_ = term_;
    loss_bounded_ = hard.loss_bounded;
    // Nobody else can have led while this member was the only voter, so a lost no-op hides nothing.
    const bool alone = configuration().voters == std::vector{options_.id} &&
                       !configuration().is_joint() && hard.floor.index <= configuration_index();
    const LogPosition floor = std::max(hard.floor, hard.reached);
    if (log_end() < floor && !alone) lost_floor_ = floor;
}

/// The forgotten time may include terms that the witness missed. With a loss term above all that it
/// knows, its log cannot pass for one that covers the loss, even if it was the leader.
bool Core::rolled_back(Term seen, LogPosition reached) {
    const Term highest = std::max(seen, term_);
    if (fault_ != Fault::none || highest >= number_max || highest - term_ > options_.term_jump_max)
        return false;
    if (reached.term > highest || reached.index > number_max) return false;
    follow(highest + 1, no_node);
    PROMTACT_ASSERT(hard_dirty_);
    now_.clear(); // a vote among them would count in full
    vote_ = options_.id;
    loss_term_ = term_;
    loss_bounded_ = false;
    repair_target_ = 0;
    if (reached > log_end()) lost_floor_ = std::max(reached, lost_floor_);
    return true;
}

/// The loss term that goes with a vote. If the log is known to have ended at the floor, a candidate
/// that reaches it would have had this vote without the loss.
Term Core::loss_against(LogPosition candidate) const noexcept {
    return loss_bounded_ && candidate >= lost_floor_ ? 0 : loss_term_;
}

void Core::note_awaited() {
    awaited_.emplace();
    for (const NodeId member : members_of(configuration())) {
        const auto vote = std::ranges::find(votes_, member, &Vote::voter);
        if (configuration().is_voter(member) && (vote == votes_.end() || !vote->granted))
            awaited_->push_back(member);
    }
}

void Core::attach_loss(const Message& request, Message& reply) const noexcept {
    reply.hint_term = loss_against({request.log_term, request.index});
    reply.hint = LogPosition{request.log_term, request.index} < lost_floor_ ? 1 : 0;
}

/// Whether this log is at least as up to date as any log that a member can have had in that term.
bool Core::covers_loss(Term loss_term) const noexcept {
    if (loss_term == 0 || log_.last_term() > loss_term) return true;
    return led_term_ == loss_term && log_.matches(led_last_, led_term_);
}

/// Each voter set must agree by a majority without the weak votes, or unanimously. In the second
/// case every intact copy of a committed entry has been compared with this log, provided that these
/// are the right voters. A majority without the blind votes ensures that.
bool Core::election_covers_losses() {
    bool needs_all = false;
    for (const auto* voters : {&configuration().voters, &configuration().outgoing}) {
        std::size_t granted = 0;
        std::size_t full = 0;
        std::size_t blind = 0;
        for (const Vote& vote : votes_) {
            if (!vote.granted || !std::ranges::binary_search(*voters, vote.voter)) continue;
            ++granted;
            if (!vote.weak) ++full;
            if (vote.blind) ++blind;
        }
        if (full == granted || full >= majority_of(voters->size())) continue;
        if (granted < voters->size()) return false;
        if (granted - blind < majority_of(voters->size())) return false;
        needs_all = true;
    }
    if (needs_all && role_ == Role::candidate) ++counters_.unanimous_elections;
    return true;
}

/// A heartbeat's commit index never exceeds what this member acknowledged to that leader, so it
/// also reveals a loss that left no trace in the store.
void Core::check_for_loss(const Message& heartbeat) {
    const bool lacks = heartbeat.log_term != 0 && heartbeat.commit > commit_ &&
                       !log_.matches(heartbeat.commit, heartbeat.log_term);
    if (lacks && loss_term_ == 0) {
        loss_term_ = term_;
        hard_dirty_ = true;
    }
    if (lacks && loss_bounded_ && LogPosition{heartbeat.log_term, heartbeat.commit} > lost_floor_) {
        loss_bounded_ = false;
        hard_dirty_ = true;
    }
    // The incarnation shows that the leader read its last index after the loss.
    if (loss_term_ != term_ || repair_target_ != 0 || heartbeat.hint != options_.incarnation)
        return;
    repair_target_ = heartbeat.index;
    maybe_end_repair();
}

/// The hard state follows the entries in a batch, so the stored flag outlasts a partial write.
void Core::maybe_end_repair() {
    if (loss_term_ == 0) return;
    const bool reached =
        repair_target_ != 0 && log_.last_term() == loss_term_ && log_.last() >= repair_target_;
    if (!reached && log_.last_term() <= loss_term_) return;
    ++counters_.repairs;
    accept_loss();
}

void Core::accept_loss() noexcept {
    loss_term_ = 0;
    repair_target_ = 0;
    lost_floor_ = {};
    loss_bounded_ = false;
    hard_dirty_ = true;
}

/// Runs for every heartbeat reply until the repair ends, because a delayed acknowledgement from
/// before the loss can raise the match index again.
void Core::repair_follower(Progress& follower, const Message& reply) {
    // Without the entry that removes it, the member cannot have learnt that it is committed.
    if (reply.index < follower.leaving) follower.leaving_round = 0;
    if (reply.index < follower.match) {
        ++counters_.followers_regressed;
        follower.become_probe(); // at the old match index: usually nothing was lost
        follower.match = reply.index;
        follower.commit_sent = std::min(follower.commit_sent, reply.index);
        due_ = true;
    }
    if (reply.hint_term != term_) return; // any entry of this term repairs it
    Message target = make(MessageType::heartbeat, follower.id);
    target.index = log_.last();
    target.hint = reply.hint;
    send(std::move(target));
}

} // namespace promtact::raft
