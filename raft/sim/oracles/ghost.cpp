// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// S1, S4, S6, S8, S9, S10: leaders, what they believe and what they commit.
#include "ghost.hpp"

#include <algorithm>
#include <array>

#include <promtact/base/assert.hpp>

#include "ghost_internal.hpp"
#include "quorums.hpp"

namespace promtact::raft_sim {

Ghost::Ghost(const Settings& settings, const std::vector<Member>& members)
    : settings_(settings), members_(&members), lives_(members.size()),
      durable_terms_(members.size()), promises_(members.size()), learnt_(members.size()) {
    configurations_[0] = first_image(settings, 1).snapshot.configuration;
    for (const Member& member : members)
        on_open(member.core());
}

std::span<const std::string_view> Ghost::properties() {
    static constexpr std::array names{
        std::string_view("a leader has what was committed"),
        std::string_view("a leader that a quorum answers stays"),
        std::string_view("a leader waits for answers"),
        std::string_view("a member can go on"),
        std::string_view("a request is carried out once"),
        std::string_view("a term begins with the consent of a quorum"),
        std::string_view("an index holds one committed entry"),
        std::string_view("commits are counted in the leader's own term"),
        std::string_view("configurations that may act intersect"),
        std::string_view("durable terms never fall"),
        std::string_view("logs that agree at an entry agree before it"),
        std::string_view("members become what was asked"),
        std::string_view("no member stops"),
        std::string_view("one change at a time"),
        std::string_view("one leader a term"),
        std::string_view("one vote a term"),
        std::string_view("progress is in order"),
        std::string_view("progress is true"),
        std::string_view("promises are durable"),
        std::string_view("reads see what was committed"),
        std::string_view("replicas agree"),
        std::string_view("snapshots are of what is committed"),
        std::string_view("terms never fall"),
        std::string_view("the configuration is that of the log"),
        std::string_view("what is applied is committed"),
        std::string_view("what is committed is on a quorum's disks"),
        std::string_view("what is committed stays"),
        std::string_view("who hears a leader stays with it"),
    };
    return names;
}

void Ghost::breaks(std::string property, std::string text, std::string key) {
    PROMTACT_ASSERT(std::ranges::contains(properties(), property));
    if (settings_.to_the_end) return note(property);
    if (found_) return;
    found_ = Found{std::move(property), {.text = std::move(text), .key = std::move(key)}};
}

/// Here even a run to the end is over: what follows would be of a member that begins with nothing.
void Ghost::on_trouble(raft::NodeId member, std::string_view what) {
    breaks("a member can go on", who(member) + ": " + std::string(what), std::string(what));
    if (!found_) found_ = Found{joined(noted_), {.text = std::string(what), .key = "all"}};
}

void Ghost::on_possible_loss(raft::NodeId member, const raft::Image& before) {
    before_loss_[member].push_back(before);
}

/// An acknowledgement was true even if injected corruption took the entry afterwards.
bool Ghost::stored(raft::NodeId member, raft::Index index, raft::Term term) const {
    const auto has = [index, term](const raft::Image& disk) { return holds(disk, index, term); };
    if (has(disk_of(member))) return true;
    return before_loss_.contains(member) && std::ranges::any_of(before_loss_.at(member), has);
}

/// S2, S11, S18: what was promised is still known.
void Ghost::on_open(const raft::Core& core) {
    const raft::NodeId id = core.id();
    Life& mine = life(id);
    mine = Life{};
    mine.match.resize(members_->size() + 1);
    mine.replied_at.resize(members_->size() + 1);
    mine.unanswered.resize(members_->size() + 1);
    mine.consents.resize(members_->size() + 1);
    mine.answered.resize(members_->size() + 1);
    mine.term = core.term();
    mine.commit = core.commit();
    mine.applied = core.applied();
    reset_configurations(core);
    const auto vote = votes_.find({id, core.term()});
    if (core.term() < durable_terms_[id - 1]) {
        breaks("durable terms never fall", who(id) + " begins in an older term", "durable term");
    } else if (vote != votes_.end() && core.vote() != vote->second) {
        breaks(
            "one vote a term",
            who(id) + " has forgotten its vote for " + number(vote->second) + " in term " +
                number(core.term()),
            "forgotten");
    }
    configurations_differ_ = true;
    if (committed_ == 0) return;
    look_at_disks(core, committed_by_, committed_, committed_term_);
    const bool knows =
        core.log().base() >= committed_ || core.log().matches(committed_, committed_term_);
    if (knows || !holds(disk_of(id), committed_, committed_term_)) return;
    breaks(
        "what is committed stays",
        who(id) + " does not see entry " + number(committed_) + " on its disk", "overlooked");
}

void Ghost::on_state(const raft::Core& core) {
    Life& mine = life(core.id());
    highest_term_ = std::max(highest_term_, core.term());
    const bool same = core.role() == mine.role && core.term() == mine.term &&
                      core.commit() == mine.commit && core.applied() == mine.applied;
    if (same && core.fault() == raft::Fault::none) { // as after most messages
        if (core.role() == raft::Role::leader) look_at_progress(core, mine);
        return;
    }
    if (core.term() < mine.term)
        breaks("terms never fall", who(core.id()) + " is back in term " + number(core.term()), "");
    if (core.log().last_term() > core.term()) {
        breaks(
            "terms never fall", who(core.id()) + " is in an earlier term than its last entry",
            "earlier than its log");
    }
    if (core.commit() < mine.commit || core.applied() < mine.applied)
        breaks("what is committed stays", who(core.id()) + " takes a commit back", "commit");
    const bool disk_failed = settings_.wal && core.fault() == raft::Fault::storage;
    if (core.fault() != raft::Fault::none && !disk_failed) {
        breaks(
            "no member stops", who(core.id()) + " stopped: " + std::string(to_string(core.fault())),
            std::string(to_string(core.fault())));
    }
    const bool leads = core.role() == raft::Role::leader;
    const bool led = mine.role == raft::Role::leader;
    const bool anew = leads && (!led || mine.term != core.term());
    if (core.role() != mine.role || core.term() != mine.term) look_at_standing(core, mine);
    if (led && !leads && core.term() == mine.term) look_at_step_down(core, mine);
    if (anew || (led && !leads)) {
        std::fill(mine.match.begin(), mine.match.end(), 0);
        std::fill(mine.replied_at.begin(), mine.replied_at.end(), mine.ticks);
        std::fill(mine.unanswered.begin(), mine.unanswered.end(), 0);
        std::fill(mine.answered.begin(), mine.answered.end(), false);
    }
    const raft::Index before = mine.commit;
    const bool same_term = core.term() == mine.term;
    mine.role = core.role();
    mine.term = core.term();
    mine.commit = core.commit();
    mine.applied = core.applied();
    learnt_[core.id() - 1] = std::max(learnt_[core.id() - 1], core.commit());
    if (anew) on_leader(core);
    if (leads) look_at_progress(core, mine);
    // A leader that is removed commits that and makes room in one go.
    const bool led_until_now = led && same_term;
    if ((leads || led_until_now) && core.commit() > before)
        look_at_commit(core, anew ? core.commit() : before);
}

/// S1: one leader a term, ever. S4: it has the last entry that was committed before; with S3 it has
/// all before that, too.
void Ghost::on_leader(const raft::Core& core) {
    see(Sight::elected);
    const raft::Term told_in = life(core.id()).told_in;
    if (told_in != 0 && told_in + 1 == core.term()) see(Sight::handed_over);
    const auto [first, fresh] = leaders_.emplace(core.term(), core.id());
    if (first->second != core.id()) {
        breaks(
            "one leader a term",
            "members " + number(first->second) + " and " + number(core.id()) + " lead term " +
                number(core.term()),
            "two leaders");
    }
    look_at_who_may_act(core);
    if (committed_term_ > core.term()) return; // it leads an older term and is not known to be over
    const bool has =
        core.log().base() >= committed_ || core.log().matches(committed_, committed_term_);
    if (has) return;
    breaks(
        "a leader has what was committed",
        who(core.id()) + " leads term " + number(core.term()) + " without committed entry " +
            number(committed_),
        "leader lacks");
}

/// S8: what a leader believes of a follower is in order.
void Ghost::look_at_progress(const raft::Core& core, Life& life) {
    const std::span<const raft::Progress> followers = core.followers();
    const raft::Index last = core.log().last();
    std::size_t next = 0;
    for (raft::NodeId id = 1; id <= members_->size(); ++id) {
        if (next == followers.size() || followers[next].id != id) {
            life.match[id] = 0;
            continue;
        }
        const raft::Progress& follower = followers[next++];
        if (follower.match >= follower.next || follower.next > last + 1)
            breaks("progress is in order", pair(core.id(), id) + ": match and next", "order");
        if (follower.window.messages() > 1) see(Sight::pipelined);
        if (follower.window.full()) see(Sight::window_full);
        see(follower.state == raft::ProgressState::probe       ? Sight::probe
            : follower.state == raft::ProgressState::replicate ? Sight::replicate
                                                               : Sight::snapshot_state);
        if (follower.match != life.match[id]) look_at_match(core, follower, life.match[id]);
        if (follower.leaving == 0) continue;
        life.match[id] = 0; // comes back as somebody new
        if (!raft::has_left(follower) || learnt_[id - 1] >= follower.leaving) continue;
        breaks(
            "progress is true", pair(core.id(), id) + " is taken to know that it was removed",
            "told");
    }
}

/// And true of its disk, and never falls.
void Ghost::look_at_match(
    const raft::Core& core, const raft::Progress& follower, raft::Index& known) {
    if (follower.match < known)
        breaks("progress is in order", pair(core.id(), follower.id) + ": match falls", "falls");
    known = follower.match;
    // Who has moved on to a newer term no longer keeps what this leader counts.
    const raft::Image& disk = disk_of(follower.id);
    if (known <= core.log().base() || disk.hard.term > core.term()) return;
    if (stored(follower.id, known, core.log().term(known).value_or(0))) return;
    breaks(
        "progress is true",
        pair(core.id(), follower.id) + " is taken to have entry " + number(known) +
            ", which is not on its disk",
        "match");
}

/// S10: counted for entries of the leader's own term only.
void Ghost::look_at_commit(const raft::Core& core, raft::Index before) {
    const raft::Index index = core.commit();
    const raft::Term term = core.log().term(index).value_or(0);
    if (term != core.term() && index > before) {
        breaks(
            "commits are counted in the leader's own term",
            "entry " + number(index) + " of term " + number(term) + " in term " +
                number(core.term()),
            "old term");
    }
    look_at_who_may_act(core);
    look_at_disks(core, core.configuration(), index, term);
    if (index <= committed_) return;
    committed_ = index;
    committed_term_ = term;
    if (committed_by_ != core.configuration()) committed_by_ = core.configuration();
    // The first entry of a leadership is its no-op.
    if (index > 1) see(Sight::committed);
}

/// S9: a quorum of the configuration holds what is committed on its disks.
void Ghost::look_at_disks(
    const raft::Core& core, const raft::Configuration& configuration, raft::Index index,
    raft::Term term) {
    const bool leads = core.role() == raft::Role::leader;
    const bool quorum = is_quorum(configuration, [&](raft::NodeId voter) {
        return is_known(voter) && stored(voter, index, term);
    });
    if (quorum) return;
    breaks(
        "what is committed is on a quorum's disks",
        "entry " + number(index) + " of term " + number(term) + ", as " + who(core.id()) +
            (leads ? " commits it" : " begins anew"),
        "no quorum");
}

} // namespace promtact::raft_sim
