// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One sim::Node in a unit test, under any test framework. Link promtact::sim_main.
//
//     sim::NodeHarness<abd::Register> node;                // node 1 of 3, after on_start()
//     node.receive(NodeId(2), {abd::Message::query, 7, 1});
//     EXPECT_EQ(node.take_sent().at(0).to, NodeId(2));
//
// The node has the host and the disk of a simulation. The test plays the other nodes, the clients
// and the clock. docs/simulate/unit-tests.md has a complete example.
#pragma once

#include <any>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <promtact/engine/connections.hpp>
#include <promtact/sim/connected_node.hpp>
#include <promtact/sim/model.hpp>
#include <promtact/sim/node.hpp>

namespace promtact::sim {

/// Where the node of a NodeHarness finds itself.
struct HarnessSetup {
    NodeId id{1};
    std::uint32_t nodes = 3;
    std::uint64_t seed = 1; // of random(), and of the duration of asynchronous I/O
    /// As in a scenario, but "syncSteps" is 0 by default, so that a handler ends at once.
    std::vector<Setting> settings{};
    /// The durable files that on_start() finds, by name.
    std::map<std::string, std::string> files{};
    /// Gets each failed check() and each misuse of sim::Node. Without it, they abort the program.
    std::function<void(const std::string& property, const std::string& text)> on_violation{};
};

/// What a client got for the request `id`. `done` is false after reject(), and also after
/// reply_unknown() or a crash, which set `unknown`. `succeeded` is the argument of reply_cas().
using Answer = engine::ClientAnswer;

namespace detail {

/// The part of NodeHarness that does not depend on the node's type. Each event runs the node until
/// it is idle or waits for its disk, which includes the messages that it sends to itself.
class SingleNode {
  public:
    SingleNode(const SingleNode&) = delete;
    SingleNode& operator=(const SingleNode&) = delete;
    virtual ~SingleNode();

    /// Calls on_request(). An `id` or `client` of 0 is replaced by a new number.
    /// Returns the request as the node got it.
    Request request(Request request);
    /// Calls on_admin(). A node that still waits for its disk has not answered, which is
    /// `postpone`.
    AdminAnswer admin(const AdminOperation& operation);
    /// Moves the clock on tick by tick, which fires timers and completes I/O.
    void advance(std::uint64_t ticks);
    /// Cuts the power and starts a new node. It loses all that was not synced.
    void restart();

    /// The answers since the last call, in order.
    [[nodiscard]] std::vector<Answer> take_answers();
    /// The files as the node sees them. To see what is durable, call restart() first.
    [[nodiscard]] const Files& files() const;
    /// The node's clock, which is 1 at first.
    [[nodiscard]] std::uint64_t now() const;
    /// The node's last argument of set_leader_term().
    [[nodiscard]] std::optional<std::uint64_t> leader_term() const;

  protected:
    /// Requires: 1 <= setup.id <= setup.nodes, and each name in setup.files is a valid one
    SingleNode(HarnessSetup setup, MakeNode make, NodeOptions<NodeBase> options);
    /// Starts the node if necessary and runs it.
    void run();
    /// Queues a message for the next run(). Requires: `from` is another node of the cluster
    void deliver(NodeId from, Envelope& envelope);
    Request invoke(Invocation invocation);
    [[nodiscard]] const std::any& erased_output(const Answer& answer) const;
    [[nodiscard]] NodeBase& erased_node() const;

  private:
    /// Both may call deliver().
    virtual void on_sent(NodeId to, const Envelope& envelope) = 0;
    virtual void on_tick() = 0;
    virtual void on_crash() = 0;
    void crash();

    struct State;
    std::unique_ptr<State> state_;
};

template <class Message>
Message carried_by(const Node<Message>* node);
/// The message that a test sees. That of a ConnectedNode travels inside a segment.
template <class Carried>
struct PayloadOf : std::type_identity<Carried> {};
template <class Message>
struct PayloadOf<DescribedSegment<Message>> : std::type_identity<Message> {};

} // namespace detail

/// Constructs and starts one node of type N. detail::SingleNode above has the other members.
template <class N>
class NodeHarness final : public detail::SingleNode {
    using Carried = decltype(detail::carried_by(std::declval<const N*>()));

  public:
    using Message = typename detail::PayloadOf<Carried>::type;
    struct Sent {
        NodeId to;
        Message message;
    };

    /// `options` and `arguments` are those of node_protocol(). The options declare names, such as
    /// those of goals and settings. Their predicates and bounds need a cluster and are not checked.
    template <class... Arguments>
    explicit NodeHarness(
        HarnessSetup setup = {}, const NodeOptions<N>& options = {}, Arguments... arguments)
        : SingleNode(
              std::move(setup),
              [... kept = std::move(arguments)] { return std::make_unique<N>(kept...); },
              names_in(options)) {
        run();
    }

    /// The node, which restart() and crash_here() replace.
    [[nodiscard]] N& operator*() const { return static_cast<N&>(erased_node()); }
    N* operator->() const { return &**this; }

    /// Calls on_message(), or on_receive() of a ConnectedNode.
    /// Requires: `from` is another node of the cluster
    void receive(NodeId from, const Message& message) {
        if constexpr (connected) {
            Peer& sender = peer(from);
            if (sender.outgoing == 0)
                sender.outgoing = sender.ends.connect((**this).NodeBase::id());
            sender.ends.send(sender.outgoing, message);
            transmit(from);
        } else {
            deliver(from, base().pack(message));
        }
        run();
    }
    /// The messages to other nodes since the last call, in order.
    [[nodiscard]] std::vector<Sent> take_sent() { return std::exchange(sent_, {}); }

    /// For a ModelNode: calls on_operation(), and returns the request that the node got.
    template <class M = N>
    Request operation(const typename M::Input& input) {
        return invoke({.input = input, .text = "operation"});
    }
    /// What a ModelNode replied. Requires: answer.done
    template <class M = N>
    [[nodiscard]] typename M::Output output_of(const Answer& answer) const {
        return std::any_cast<typename M::Output>(erased_output(answer));
    }

  private:
    static constexpr bool connected = !std::is_same_v<Carried, Message>;
    /// The other end of a ConnectedNode's connections.
    struct Peer {
        engine::Connections<Message> ends;
        engine::ConnectionId outgoing = 0;
    };

    static NodeOptions<NodeBase> names_in(const NodeOptions<N>& options) {
        NodeOptions<NodeBase> erased{
            .invariants = detail::erased_properties<N>(options.invariants),
            .eventually = detail::erased_properties<N>(options.eventually),
            .goals = options.goals,
            .settings = options.settings,
            .workloads = options.workloads,
            .operations = options.operations};
        if constexpr (requires { typename N::Model; }) {
            if (erased.workloads.empty()) erased.workloads = {workload_of<typename N::Model>()};
        }
        return erased;
    }
    [[nodiscard]] Node<Carried>& base() const { return **this; }

    void on_sent(NodeId to, const detail::Envelope& envelope) override {
        const Carried& carried =
            *static_cast<const typename Node<Carried>::TypedEnvelope&>(envelope).message;
        if constexpr (connected) {
            peer(to).ends.deliver(carried.segment);
            transmit(to);
        } else {
            sent_.push_back({to, carried});
        }
    }
    void on_tick() override {
        if constexpr (connected) {
            for (auto& [id, other] : peers_) {
                other.ends.tick();
                transmit(id);
            }
        }
    }
    void on_crash() override { peers_.clear(); }

    Peer& peer(NodeId id) {
        Peer& other = peers_.try_emplace(id, engine::Connections<Message>(id)).first->second;
        other.ends.listen(true);
        return other;
    }
    /// Notes what the peer has received, and passes its segments to the node.
    void transmit(NodeId id) {
        Peer& other = peer(id);
        while (auto event = other.ends.next()) {
            if (event->payload) sent_.push_back({id, *std::move(event->payload)});
            const bool ended = event->change >= engine::ConnectionChange::closed;
            if (ended && event->connection == other.outgoing) other.outgoing = 0;
        }
        for (engine::Segment<Message>& segment : other.ends.take_segments())
            deliver(id, base().pack({std::move(segment)}));
    }

    std::vector<Sent> sent_{};
    std::map<NodeId, Peer> peers_{};
};

} // namespace promtact::sim
