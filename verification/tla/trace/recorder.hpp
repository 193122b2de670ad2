// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Translates what the cores of one run do into the events of RaftTrace.tla. It reads only their
// public state and holds no protocol rule: TLC decides whether each step was allowed.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include <promtact/raft/core.hpp>

namespace promtact::tla {

class Recorder {
  public:
    /// One input turned `before` into `after`. `message` is null unless the input was step().
    void input(const raft::Core& before, const raft::Core& after, const raft::Message* message);
    /// take() produced `out`. `before` are the core's counters before that call.
    void output(const raft::Counters& before, const raft::Core& core, const raft::Output& out);
    /// The node's oldest batch became durable.
    void synced(raft::NodeId node) { add(node, "Sync"); }
    void restarted(const raft::Core& core, const raft::Recovered& recovered);
    /// Directly after restarted(): the node started once more, with a damaged log tail.
    /// If `marked`, its sync mark says where the log ended.
    void damaged(const raft::Core& core, bool marked);
    /// The context for a new read: the number of rounds that are too old to answer it.
    [[nodiscard]] std::uint64_t read_context() const noexcept { return rounds_; }
    /// The run as one line of JSON.
    [[nodiscard]] std::string
    line(std::uint64_t seed, bool pre_vote, const raft::Configuration& first) const;

  private:
    struct Round {
        std::uint64_t number = 0; // index into `reads` of the specification
        raft::Term term = 0;
        std::uint64_t context = 0; // of its first heartbeat
        std::set<raft::NodeId> confirmed{};
    };
    struct Node {
        Round round{};                // the ReadIndex round in flight
        std::string state{};          // as last recorded; empty after an action
        std::set<std::string> sent{}; // retransmissions are recorded once
        raft::Role role = raft::Role::follower;
        raft::Index applied = 0;
    };

    void add(raft::NodeId node, std::string_view event, std::string_view fields = {});
    void add(raft::NodeId node, std::string_view event, std::uint64_t argument);
    void received(const raft::Core& before, const raft::Core& after, const raft::Message& m);
    void sent(const raft::Message& m);
    void finish_round(raft::NodeId node);

    std::map<raft::NodeId, Node> nodes_{};
    std::uint64_t rounds_ = 0;
    std::string events_{};
};

} // namespace promtact::tla
