// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Raft behind the engine's functions.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/engine/engine.hpp>

#include "member.hpp"
#include "oracles/ghost.hpp"

namespace promtact::raft_sim {

/// What a run keeps beside its cluster.
class Companion {
  public:
    virtual ~Companion() = default;
    virtual void after_step() = 0;
    virtual sim::Tried operate(const Operation& operation, std::uint64_t times) = 0;
};

class Cluster {
  public:
    using Message = raft::Message;

    explicit Cluster(const Settings& settings) : settings_(settings) {
        members_.reserve(settings.nodes);
        for (std::uint32_t id = 1; id <= settings.nodes; ++id) {
            ids_.push_back(NodeId(id));
            members_.emplace_back(settings, id);
        }
        idle_.resize(members_.size());
        ghost_.emplace(settings_, members_);
    }
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;
    ~Cluster() = default;

    // What the engine needs.
    [[nodiscard]] std::span<const NodeId> nodes() const noexcept { return ids_; }
    void tick(NodeId id) {
        ghost_->on_tick(at(id).core());
        at(id).tick();
    }
    /// The owner of a core with leases tells it of the ticks it missed; others count as they run.
    void resume(NodeId id, std::uint64_t ticks) {
        if (!settings_.raft.lease_reads) return;
        ghost_->on_tick(at(id).core(), ticks);
        at(id).resume(ticks);
    }
    void deliver(NodeId id, const Message& message) {
        Member& member = at(id);
        ghost_->before_step(member.core(), message);
        member.step(message);
        ghost_->after_step(member.core(), message);
    }
    /// Who was not touched since has nothing to say, unless its disk has.
    void drain(NodeId id, engine::Outbox<Message>& outbox) {
        const std::size_t index = id.value() - 1;
        if (idle_[index]) return;
        Member& member = members_[index];
        member.drain(*ghost_, outbox);
        idle_[index] = !settings_.wal || member.is_at_rest();
    }
    [[nodiscard]] engine::Route route(const Message& message) const noexcept {
        return {node(message.from), node(message.to)};
    }
    [[nodiscard]] Digest128 digest(const Message& message) const { return raft::digest(message); }

    // What it may use.
    void crash(NodeId id) { at(id).crash(*ghost_); }
    void restart(NodeId id) { at(id).restart(*ghost_); }
    /// Of a model of a store a disk that nobody uses: its faults are refused.
    engine::SimDisk& disk(NodeId id) {
        if (engine::SimDisk* disk = at(id).sim_disk()) return *disk;
        if (!unused_) unused_ = std::make_unique<Unused>();
        return unused_->disk;
    }
    void submit(NodeId id, const engine::ClientOperation& operation) {
        at(id).submit(operation, *ghost_);
    }
    void take_answers(NodeId id, std::vector<engine::ClientAnswer>& answers) {
        std::vector<engine::ClientAnswer>& all = members_[id.value() - 1].requests().answers();
        if (all.empty()) return;
        answers.insert(answers.end(), all.begin(), all.end());
        all.clear();
    }
    /// Bytes on the wire, about.
    [[nodiscard]] std::uint64_t size(const Message& message) const noexcept {
        constexpr std::uint64_t head = 80;
        const std::uint64_t chunk = message.chunk == nullptr ? 0 : message.chunk->length;
        const std::uint64_t entries = message.entries.empty() ? 0 : message.entries.bytes();
        return head + chunk + entries + std::uint64_t{raft::entry_cost} * message.entries.size();
    }
    [[nodiscard]] std::string describe(const Message& message) const {
        return raft::describe(message);
    }
    [[nodiscard]] std::string describe(NodeId id) const { return at(id).describe(); }

    /// To be changed.
    Member& at(NodeId id) {
        idle_[id.value() - 1] = false;
        return members_[id.value() - 1];
    }
    [[nodiscard]] const Member& at(NodeId id) const { return members_[id.value() - 1]; }
    [[nodiscard]] const std::vector<Member>& members() const noexcept { return members_; }
    [[nodiscard]] Ghost& ghost() noexcept { return *ghost_; }
    [[nodiscard]] const Ghost& ghost() const noexcept { return *ghost_; }
    [[nodiscard]] const Settings& settings() const noexcept { return settings_; }

    /// A command of a client that asks whoever leads, with nobody leading it fails.
    void propose(std::uint64_t number, const std::function<bool(NodeId)>& up);
    [[nodiscard]] sim::RequestsReport requests() const;

    /// What an operator did so far.
    void operated() noexcept { ++operations_; }
    [[nodiscard]] std::uint64_t operations() const noexcept { return operations_; }
    void accompany(std::unique_ptr<Companion> companion) { companion_ = std::move(companion); }
    [[nodiscard]] Companion& companion() noexcept { return *companion_; }

  private:
    struct Unused {
        disk::Pool pool{512};
        engine::SimDisk disk{pool, {}};
    };
    static NodeId node(raft::NodeId id) noexcept { return NodeId(static_cast<std::uint32_t>(id)); }

    Settings settings_;
    std::vector<NodeId> ids_{};
    std::vector<Member> members_{};
    std::optional<Ghost> ghost_{}; // always there, refers to members_
    std::vector<char> idle_{};     // by member
    std::uint64_t unled_ = 0;      // commands for which nobody was there
    std::uint64_t operations_ = 0;
    std::unique_ptr<Companion> companion_{};
    std::unique_ptr<Unused> unused_{};
};

} // namespace promtact::raft_sim
