// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member that was removed while it was down finds no leader when it returns. Its search reaches
// the leader, which then replicates to it until it knows that its removal is committed.
#include <algorithm>
#include <utility>

#include <promtact/raft/core.hpp>

namespace promtact::raft {

/// The id is split because message fields are limited to 62 bits and ids are not.
void Core::report_leaderless(NodeId to, NodeId member) {
    Message report = make(MessageType::read, to);
    report.commit = member >> 32;
    report.hint = member & 0xffff'ffffU;
    send(std::move(report));
}

/// A learner asks for no pre-votes, so it reports itself. So does a member that has the entry that
/// removes it and does not know whether that is committed.
void Core::look_for_leader() {
    if (term_ == 0 || hard_batch_ > durable_batch_ || configuration().is_voter(options_.id)) return;
    if (!configuration().contains(options_.id) && configuration_index() <= commit_) return;
    for (const NodeId voter : configuration().voters)
        report_leaderless(voter, options_.id);
}

void Core::notify_if_removed(const Message& m) {
    const bool report = m.type == MessageType::read && m.context == 0;
    if ((!report && m.type != MessageType::pre_vote) || configuration_index() == 0) return;
    // The answers of a member in a later term would depose the leader.
    if (m.term > (report ? term_ : term_ + 1)) return;
    const bool forwarded = report && configuration().contains(m.from);
    const NodeId member = forwarded ? m.commit << 32 | m.hint : m.from;
    if (member == no_node || member == options_.id || configuration().contains(member)) return;
    if (role_ != Role::leader) { // the leader may have joined after that member went down
        if (!forwarded && leader_ != no_node && hard_batch_ <= durable_batch_)
            report_leaderless(leader_, member);
        return;
    }
    constexpr std::ptrdiff_t leaving_max = 8; // the others ask again
    const auto leaves = [](const Progress& follower) { return follower.leaving != 0; };
    if (progress(member) != nullptr || std::ranges::count_if(progress_, leaves) >= leaving_max)
        return;
    ++counters_.removal_notices;
    Progress removed(member, log_.last() + 1, options_.inflight_messages, options_.inflight_bytes);
    removed.leaving = configuration_index();
    progress_.insert(
        std::ranges::lower_bound(progress_, member, {}, &Progress::id), std::move(removed));
    due_ = true;
}

} // namespace promtact::raft
