// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Crashes in which only the process dies. Its kernel keeps what it wrote, and answers packets.
//
// The engine delivers nothing to a node that is down. So the kernel's answer is an event for the
// sender, once one of its messages has come through the network's faults to a killed node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/sim/session.hpp>

#include "node/disk_internal.hpp"

namespace promtact::sim::program {

/// Watches the events of one run, and passes them on. Used by the thread of that run.
class Kills final : public EventSink {
  public:
    /// Queues an event of this name about a peer.
    using Notify = std::function<void(std::string_view event, NodeId peer)>;

    explicit Kills(const Case& run);

    /// Takes in a fault whose roles were resolved during the run.
    void expect(const Fault& fault);
    /// Before each incarnation starts. Lifetime: the disk is used until the run ends.
    void enrol(NodeId node, detail::NodeDisk& disk) { disks_[node] = &disk; }
    /// Lifetime: `notify` is called until the node crashes.
    void listen(NodeId node, Notify notify) { running_[node] = std::move(notify); }
    /// Returns what the engine must get in place of the argument, which may be nullptr.
    EventSink* intercept(EventSink* sink);
    /// Between two steps, where no lookahead expects another event.
    void tell_nodes();

  private:
    [[nodiscard]] bool wants_words() const override;
    void on_event(const engine::Event& event, std::string_view words) override;
    void on_send(Step step, std::uint64_t number) override;
    void on_step(Step step) override;
    void on_client_request(const engine::ClientOperation& request) override;
    void on_client_answer(const engine::ClientAnswer& answer) override;
    /// Whether it is a kill.
    bool note_crash(NodeId node, Step now);

    std::uint64_t seed_;
    std::uint64_t percent_;
    bool keeps_files_;
    std::vector<Fault> power_faults_{}; // within their windows, each crash is a power cut
    std::map<NodeId, detail::NodeDisk*> disks_{};
    EventSink* next_ = nullptr;
    std::map<NodeId, Notify> running_{};
    std::map<NodeId, std::uint64_t> crashes_{};
    std::set<NodeId> killed_{}; // and still down
    // Of this step: the node to tell, and its peer.
    std::set<std::pair<NodeId, NodeId>> deaths_{};
    std::set<std::pair<NodeId, NodeId>> refusals_{};
};

} // namespace promtact::sim::program
