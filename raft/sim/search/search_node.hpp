// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member by itself, for a search of every order of events: the real core on a disk that is
// immediate. Time stands still but for heartbeats of leaders, and it stands when the search says
// so.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <promtact/engine/automaton.hpp>
#include <promtact/raft/core.hpp>
#include <promtact/raft/memory_store.hpp>

#include "settings.hpp"

namespace promtact::raft_sim {

/// How far a member goes in a search.
struct SearchLimits {
    std::uint32_t terms = 2;  // it stands for none above
    std::uint32_t log = 1;    // commands in the log of a leader; no-ops are not counted
    std::uint32_t damage = 0; // if not 0: restarts find a damaged tail; ids up to it lose an entry
};

class SearchNode {
  public:
    using Message = raft::Message;

    SearchNode(const Settings& settings, raft::NodeId id, const SearchLimits& limits);
    /// Nothing is under way on the disk between two events.
    SearchNode(const SearchNode& other)
        : limits_(other.limits_), store_(other.disk()), core_(other.core_), unkept_(other.unkept_) {
    }
    SearchNode& operator=(const SearchNode&) = delete;
    ~SearchNode() = default;

    void deliver(const Message& message) { core_.step(message); }
    void tick();
    bool expire();
    bool command();
    void restart();
    /// Without damage, and without a limit on terms afterwards.
    void restart_unbounded();
    void drain(engine::Outbox<Message>& outbox);

    [[nodiscard]] Digest128 fingerprint() const;
    [[nodiscard]] Digest128 view() const;
    [[nodiscard]] bool is_over(const Message& message) const noexcept;
    [[nodiscard]] engine::Route route(const Message& message) const noexcept;
    [[nodiscard]] Digest128 digest(const Message& message) const { return raft::digest(message); }
    [[nodiscard]] std::string describe(const Message& message) const {
        return raft::describe(message);
    }
    [[nodiscard]] std::string describe() const { return core_.describe(); }

    [[nodiscard]] const raft::Core& core() const noexcept { return core_; }
    [[nodiscard]] const raft::Image& disk() const noexcept { return store_.image(); }
    /// Whether it has lost a durable entry.
    [[nodiscard]] bool corrupted() const noexcept {
        return core_.id() <= limits_.damage && core_.options().incarnation > 1;
    }
    /// The first message that promised what its disk does not hold.
    [[nodiscard]] const std::optional<engine::Broken>& unkept() const noexcept { return unkept_; }

  private:
    void persist(const raft::Output& out);

    SearchLimits limits_;
    raft::MemoryStore store_;
    raft::Core core_;
    std::optional<engine::Broken> unkept_{};
};

} // namespace promtact::raft_sim
