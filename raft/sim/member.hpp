// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One member with all that a real one has around its core: a store that becomes durable later, the
// state machine, and whoever waits for an answer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/engine/client.hpp>
#include <promtact/kv/state_machine.hpp>
#include <promtact/raft/core.hpp>

#include "requests.hpp"
#include "settings.hpp"
#include "sim_store.hpp"

namespace promtact::raft_sim {

class Ghost;

class Member {
  public:
    /// One of the first voters knows the cluster; the others join later.
    Member(const Settings& settings, raft::NodeId id);

    void tick();
    /// It was paused for so many ticks.
    void resume(std::uint64_t ticks);
    void step(const raft::Message& message) { core_->step(message); }
    /// Does what the core wants done; what is to be sent is appended to `sent`.
    void drain(Ghost& ghost, engine::Outbox<raft::Message>& sent);
    /// Memory is lost. Of the batch that was being written a part may be durable.
    void crash(Ghost& ghost);
    /// It begins anew: with the real store only now, on what the disk really holds.
    void restart(Ghost& ghost);
    [[nodiscard]] StartFaults& next_start() noexcept { return next_start_; }

    /// A put of this number, when the core takes itself for the leader. Of keys of no client.
    void propose(std::uint64_t number);
    void submit(const engine::ClientOperation& operation, const Ghost& ghost);
    raft::ProposeResult change(const raft::ConfigurationChange& change);
    raft::TransferStatus transfer(raft::NodeId to);
    bool campaign() { return core_->campaign(); }
    /// Of all that was applied, whether it is due or not.
    void snapshot() { snapshot_wanted_ = true; }

    /// A command of nobody: its entry, when this is the leader and takes it. The last entry of
    /// others when they have left no room.
    std::optional<std::pair<raft::Index, raft::Term>> probe();

    [[nodiscard]] Requests& requests() noexcept { return requests_; }
    [[nodiscard]] const Requests& requests() const noexcept { return requests_; }
    /// Ticks since the oldest request that is open was asked, 0 without one.
    [[nodiscard]] std::uint64_t oldest_request() const noexcept;
    [[nodiscard]] const raft::Core& core() const noexcept { return *core_; }
    /// For people: the core, and why its store has stopped.
    [[nodiscard]] std::string describe() const { return core_->describe() + store_.trouble(); }
    [[nodiscard]] const raft::Image& disk() const noexcept { return store_.image(); }
    /// The simulated disk, when it has the real store.
    [[nodiscard]] engine::SimDisk* sim_disk() noexcept { return store_.disk(); }
    /// No batch is under way.
    [[nodiscard]] bool is_at_rest() const noexcept { return store_.under_way() == 0; }
    [[nodiscard]] const kv::StateMachine& machine() const noexcept { return machine_; }
    /// Of the lives before this one, the last: what has happened outlasts a crash.
    [[nodiscard]] const raft::Counters& counters_before() const noexcept { return before_; }
    /// What happened to it that no counter of its core tells, over all lives.
    struct Tally {
        std::uint64_t transfers_timed_out = 0;
        std::uint64_t read_batches = 0; // of more than one
        std::uint64_t repeated = 0;     // requests answered from memory
        std::uint64_t sessions_expired = 0;
        std::uint64_t logs_shortened = 0;   // starts without entries that were durable
        std::uint64_t overloaded = 0;       // proposals refused
        std::uint64_t changes_refused = 0;  // for want of a quorum
        std::uint64_t leaderships_lost = 0; // with proposals under way
        std::uint64_t leased_again = 0;     // reads, by who had handed over leadership before
    };
    [[nodiscard]] const Tally& tally() const noexcept { return tally_; }

  private:
    bool open(std::optional<std::uint32_t> incarnation = {});
    void take_proofs();
    raft::ProposeResult propose(std::span<const std::byte> command);
    void look_at_words(Ghost& ghost);
    void count();
    void note(
        const raft::ProposeResult& result, const std::optional<engine::ClientOperation>& operation);
    void come_late(const engine::ClientOperation& operation, const std::vector<std::byte>& command);
    void answer_reads(Ghost& ghost);
    void send(Ghost& ghost, engine::Outbox<raft::Message>& sent);
    bool fill(raft::Message& message);
    void apply(Ghost& ghost);
    void apply(Ghost& ghost, const raft::Entry& entry);
    void receive_snapshot();
    void make_snapshot(Ghost& ghost);
    bool load_machine(std::span<const std::byte> state);

    Settings settings_;
    raft::NodeId id_;
    SimStore store_;
    StartFaults next_start_{};
    std::uint32_t incarnation_ = 0;

    // In memory.
    std::optional<raft::Core> core_{};
    raft::Output out_{};
    std::uint64_t now_ = 0;
    kv::StateMachine machine_{};
    std::vector<std::byte> arrived_{}; // the state that install() agreed to
    bool snapshot_wanted_ = false;
    Requests requests_{};
    std::uint64_t contexts_ = 0; // of reads, of all lives
    /// By session: the number of the last request that was taken here, and what it asked.
    std::map<std::uint64_t, std::pair<std::uint64_t, std::vector<std::byte>>> last_{};

    raft::Output unsaid_{};
    std::uint64_t drains_ = 0;
    raft::Term transfer_in_ = 0; // the term in which the last handing over began
    /// Reads by lease until this member handed leadership over.
    std::optional<std::uint64_t> leased_{};
    bool hasty_ = false; // took a command while it handed leadership over

    raft::Counters before_{};
    Tally tally_{};
};

} // namespace promtact::raft_sim
