// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A sim::Node whose messages travel over connections, for protocols that rely on TCP. Derive from
// ConnectedNode<Message> instead of Node<Message>; docs/simulate/faults.md has the rules.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <promtact/engine/connections.hpp>
#include <promtact/sim/node.hpp>

namespace promtact::sim {

namespace detail {
template <class Message>
struct DescribedSegment {
    engine::Segment<Message> segment{};

    [[nodiscard]] std::string describe() const {
        return segment.header() + (segment.payload ? ": " + text_of(*segment.payload) : "");
    }
    template <class T>
    static std::string text_of(const T& message) {
        return std::string(message.describe());
    }
    template <class... Ts>
    static std::string text_of(const std::variant<Ts...>& message) {
        return std::visit([](const auto& one) { return text_of(one); }, message);
    }
};
} // namespace detail

/// send() opens a connection to the receiver if there is none. Messages from one node arrive in
/// order and once, without gaps until on_disconnect() tells the sender otherwise. Nothing of an
/// older connection arrives after a message of a newer one.
/// Implement on_boot(), on_receive(), on_disconnect(), on_alarm(), on_request() and describe().
template <class Message>
class ConnectedNode : public Node<detail::DescribedSegment<Message>> {
    using Carrier = detail::DescribedSegment<Message>;
    using Base = Node<Carrier>;

  public:
    /// The timer that drives the connections; yours need other numbers.
    static constexpr std::uint64_t connection_timer = ~std::uint64_t{0};

    /// As Node::on_start().
    virtual void on_boot() = 0;
    /// As Node::on_timer().
    virtual void on_alarm(std::uint64_t timer) = 0;
    virtual void on_receive(NodeId from, const Message& message) = 0;
    /// The connection that carried our messages to `peer` has ended. The last ones may be lost.
    virtual void on_disconnect(NodeId peer) = 0;

    void on_start() final {
        // Random, because the node knows nothing of the ids that it used before a crash.
        const engine::ConnectionId first = this->random(1, std::uint64_t{1} << 48);
        connections_.emplace(this->id(), engine::ConnectionOptions{.first_id = first});
        connections_->listen(true);
        this->set_timer(connection_timer, 1);
        on_boot();
    }
    void on_timer(std::uint64_t timer) final {
        if (timer != connection_timer) return on_alarm(timer);
        this->set_timer(connection_timer, 1);
        connections_->tick();
        dispatch();
    }
    void on_message(NodeId /*from*/, const Carrier& carrier) final {
        connections_->deliver(carrier.segment);
        dispatch();
    }

  protected:
    void send(NodeId to, const Message& message) {
        engine::ConnectionId& connection = outgoing_[to];
        if (connection == 0) connection = connections_->connect(to);
        connections_->send(connection, message);
        transmit();
    }
    /// Sends to every node, including this one.
    void broadcast(const Message& message) {
        for (std::uint32_t node = 1; node <= this->cluster_size(); ++node)
            send(NodeId(node), message);
    }
    /// Resets the connection to `peer`, without a call of on_disconnect().
    void disconnect(NodeId peer) {
        connections_->reset(std::exchange(outgoing_[peer], 0));
        transmit();
    }

  private:
    void transmit() {
        for (engine::Segment<Message>& segment : connections_->take_segments()) {
            const NodeId to = segment.route.to;
            Base::send(to, Carrier{std::move(segment)});
        }
    }
    void dispatch() {
        using Change = engine::ConnectionChange;
        transmit();
        while (const auto event = connections_->next()) {
            if (event->change == Change::received) {
                // Ids rise with each accepted connection, and the sender opens one at a time.
                engine::ConnectionId& newest = incoming_[event->peer];
                if (event->connection < newest) {
                    connections_->reset(event->connection);
                    continue;
                }
                newest = event->connection;
                on_receive(event->peer, *event->payload);
            } else if (
                event->change >= Change::closed && outgoing_[event->peer] == event->connection) {
                outgoing_[event->peer] = 0;
                on_disconnect(event->peer);
            }
        }
        transmit();
    }

    std::optional<engine::Connections<Message>> connections_{};
    std::map<NodeId, engine::ConnectionId> outgoing_{};
    std::map<NodeId, engine::ConnectionId> incoming_{};
};

} // namespace promtact::sim
