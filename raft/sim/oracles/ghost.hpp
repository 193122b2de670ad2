// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What must hold of Raft, seen with the history of all members and with what their disks really
// hold. Names S1 to S17 and L4 are those of raft/sim/README.md. Everything is
// judged when it happens and costs what changed: nothing looks at whole logs.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/engine/invariant.hpp>
#include <promtact/kv/command.hpp>

#include "member.hpp"
#include "sights.hpp"

namespace promtact::raft_sim {

/// A read that was answered.
struct ServedRead {
    raft::Index committed = 0; // by anybody, when it was asked
    raft::Index index = 0;     // at which it was answered
    raft::Index applied = 0;   // by the state machine then
    bool asked = true;         // and not answered before
};

class Ghost {
  public:
    /// Lifetime: members outlive it.
    Ghost(const Settings& settings, const std::vector<Member>& members);
    Ghost(const Ghost&) = delete;
    Ghost& operator=(const Ghost&) = delete;

    // What members tell.
    void on_open(const raft::Core& core);
    /// The scenario corrupts this member's disk, which held `before`, and its store has noticed.
    void on_possible_loss(raft::NodeId member, const raft::Image& before);
    /// After every input and every take().
    void on_state(const raft::Core& core);
    void on_entries(const raft::Core& core, const raft::Entries& entries);
    void on_installed(const raft::Core& core, const raft::SnapshotMeta& meta);
    /// Everything of one take() was told.
    void on_taken(const raft::Core& core);
    void on_send(const raft::Core& core, const raft::Message& message);
    void on_apply(const raft::Core& core, const raft::Entry& entry);
    /// The state after the entry at `index`.
    void on_digest(raft::NodeId member, raft::Index index, const Digest128& digest);
    /// A request of a session was carried out by the entry at `index`, and not merely answered.
    void on_request(raft::NodeId member, raft::Index index, const kv::Request& request);
    void on_snapshot(const raft::Core& core, const raft::SnapshotMeta& meta);
    void on_read(raft::NodeId member, const ServedRead& read);
    /// The core refuses what it asked for itself, or what its own disk holds.
    void on_trouble(raft::NodeId member, std::string_view what);
    /// The highest index that any leader has committed.
    [[nodiscard]] raft::Index committed() const noexcept { return committed_; }

    // What the cluster tells: before a member is ticked, and around a message.
    void on_tick(const raft::Core& core, std::uint64_t ticks = 1);
    void before_step(const raft::Core& core, const raft::Message& message);
    void after_step(const raft::Core& core, const raft::Message& message);
    /// Somebody told the member to stand.
    void on_campaign(raft::NodeId member);
    [[nodiscard]] std::uint64_t campaigns() const noexcept { return campaigns_; }
    /// A leader has taken a change of the members that it had before.
    void on_change(
        const raft::Core& core, const raft::Configuration& before,
        const raft::ConfigurationChange& change);

    /// The sentences that may be broken.
    static std::span<const std::string_view> properties();
    /// The first property that was broken, and how.
    struct Found {
        std::string property{};
        engine::Broken broken{};
    };
    [[nodiscard]] const std::optional<Found>& found() const noexcept { return found_; }
    /// Settings::to_the_end: all that were broken; others may add theirs.
    void note(std::string_view property) { noted_.emplace(property); }
    [[nodiscard]] const std::set<std::string, std::less<>>& noted() const noexcept {
        return noted_;
    }
    /// The same, and goes on looking.
    std::optional<Found> take_found() { return std::exchange(found_, std::nullopt); }

    /// The highest index that anybody applied.
    [[nodiscard]] raft::Index applied() const noexcept { return applied_.size() - 1; }
    [[nodiscard]] bool was_applied(raft::Index index, raft::Term term) const noexcept {
        return index < applied_.size() && applied_[index].term == term;
    }
    /// The last configuration that is committed.
    [[nodiscard]] const raft::Configuration& configuration() const noexcept {
        return configurations_.rbegin()->second;
    }
    [[nodiscard]] raft::Index configuration_index() const noexcept {
        return configurations_.rbegin()->first;
    }
    [[nodiscard]] raft::Term highest_term() const noexcept { return highest_term_; }
    [[nodiscard]] const Sights& seen() const noexcept { return seen_; }
    void see(Sight sight) noexcept { ++seen_[static_cast<std::size_t>(sight)]; }

  private:
    void breaks(std::string property, std::string text, std::string key);

    struct Version { // a configuration in somebody's log
        raft::Index index = 0;
        raft::Configuration value{};
    };
    /// What a member did since it began its life.
    struct Life {
        raft::Role role = raft::Role::follower;
        raft::Term term = 0;
        raft::Index commit = 0;
        raft::Index applied = 0;
        raft::Counters counters{};             // those that explain why a leader steps down
        std::vector<raft::Index> match{};      // by member, of a leader
        std::vector<Version> configurations{}; // the fold of snapshot and log, rising
        bool configurations_new = true;
        // Leadership that is heard, in ticks of its own.
        std::uint64_t ticks = 0;
        raft::NodeId heard = raft::no_node;
        std::uint64_t heard_at = 0;
        raft::Term heard_in = 0;
        raft::Term told_in = 0;                  // told to stand in this term
        std::vector<std::uint64_t> replied_at{}; // by member, to this leader
        std::vector<std::uint32_t> unanswered{}; // appends with entries since it was heard
        std::vector<bool> consents{};            // to stand, by member
        std::vector<bool> answered{};            // this leader, by member
        std::optional<std::uint64_t> voted_at{}; // for another, when it asked
        raft::Index next_before = 0;             // of a follower that refuses, before it is heeded
        bool hears = false;                      // before the message under way
        raft::Term term_before = 0;
        raft::NodeId vote_before = raft::no_node;
    };
    /// To a leader that was heard, whatever its term, and over restarts; in ticks that were lived.
    struct Promise {
        std::uint64_t ticks = 0;
        std::optional<std::uint64_t> heard_at{};
    };
    struct Written {
        raft::Term term = 0; // 0: nothing was
        Digest128 content{};
        raft::Term before = 0; // term of the entry before it
    };
    struct Applied {
        raft::Term term = 0; // 0: nobody did
        Digest128 content{};
        Digest128 state{};
        bool has_state = false;
    };

    [[nodiscard]] Life& life(raft::NodeId member) { return lives_[member - 1]; }
    [[nodiscard]] const raft::Core& core_of(raft::NodeId member) const {
        return (*members_)[member - 1].core();
    }
    [[nodiscard]] const raft::Image& disk_of(raft::NodeId member) const {
        return (*members_)[member - 1].disk();
    }
    [[nodiscard]] bool is_known(raft::NodeId member) const noexcept {
        return member >= 1 && member <= members_->size();
    }
    [[nodiscard]] Applied& applied_at(raft::Index index);

    // ghost.cpp
    [[nodiscard]] bool stored(raft::NodeId member, raft::Index index, raft::Term term) const;
    void on_leader(const raft::Core& core);
    void look_at_progress(const raft::Core& core, Life& life);
    void look_at_match(const raft::Core& core, const raft::Progress& follower, raft::Index& known);
    void look_at_commit(const raft::Core& core, raft::Index before);
    void look_at_who_is_ready(const raft::Core& core, const raft::Configuration& before);
    void look_at_disks(
        const raft::Core& core, const raft::Configuration& configuration, raft::Index index,
        raft::Term term);
    // ghost_log.cpp
    void look_at_entry(const raft::Core& core, const raft::Entry& entry, raft::Term before);
    // ghost_configurations.cpp
    void reset_configurations(const raft::Core& core);
    void cut_configurations(Life& life, raft::Index first);
    void look_at_change(const raft::Core& core, const raft::Entry& entry);
    void look_at_who_may_act(const raft::Core& core);
    [[nodiscard]] bool can_act(const raft::Core& core) const;
    void note_committed(const raft::Entry& entry);
    // ghost_promises.cpp
    void look_at_vote(const raft::Core& core, const raft::Message& message);
    void look_at_promise(const raft::Core& core, const raft::Message& message);
    // ghost_leadership.cpp
    void look_at_standing(const raft::Core& core, Life& life);
    void look_at_consent(const raft::Core& core, Life& life);
    void look_at_step_down(const raft::Core& core, Life& life);
    void look_at_flood(const raft::Core& core, const raft::Message& message);
    [[nodiscard]] bool hears(const Life& life) const;
    [[nodiscard]] bool may_be_leased_from(raft::NodeId member) const;

    Settings settings_;
    const std::vector<Member>* members_;
    std::optional<Found> found_{};
    std::set<std::string, std::less<>> noted_{};
    std::vector<Life> lives_;

    // History.
    std::map<raft::NodeId, std::vector<raft::Image>> before_loss_{}; // disks before corruption
    std::map<raft::Term, raft::NodeId> leaders_{};
    std::map<std::pair<raft::NodeId, raft::Term>, raft::NodeId> votes_{};
    std::vector<raft::Term> durable_terms_;                         // by member
    std::vector<Promise> promises_;                                 // by member
    std::vector<raft::Index> learnt_;                               // by member: its highest commit
    std::vector<Written> written_{1};                               // the first at each index
    std::map<std::pair<raft::Index, raft::Term>, Written> other_{}; // and the others
    std::vector<Applied> applied_{1};                               // by index
    raft::Index committed_ = 0;
    raft::Term committed_term_ = 0; // of that entry
    raft::Term highest_term_ = 0;
    std::uint64_t campaigns_ = 0;                                 // that somebody was told to begin
    std::map<raft::Index, raft::Configuration> configurations_{}; // committed ones
    std::map<std::pair<std::uint64_t, std::uint64_t>, raft::Index> requests_{}; // of sessions
    raft::Configuration committed_by_{}; // under which committed_ was
    bool configurations_differ_ = true;  // some two members have different ones
    Sights seen_{};
};

} // namespace promtact::raft_sim
