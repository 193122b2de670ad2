// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The boundary between the replica and the network. Neither side sees the other's headers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include <promtact/service/server.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/frame.hpp>

#include "disk/host.hpp"

namespace promtact::service {

using ConnectionId = std::uint64_t;

struct NetworkStats {
    std::uint64_t connections = 0;
    std::uint64_t dropped = 0; // for bad input, slowness or lack of room
    std::uint64_t peer_errors = 0;
    std::uint64_t buffered_bytes = 0;
    std::int64_t certificate_expiry = 0; // Unix seconds; 0 without TLS
};

/// The other end of a peer connection.
struct PeerOrigin {
    std::uint64_t member = 0;
    bool dialled = false; // by us, at the member's address
    std::string host{};
    std::uint32_t port = 0;
};

/// Frames are appended to a connection's buffer and leave together at flush().
class Network {
  public:
    virtual ~Network() = default;

    /// Call exactly once per request. nullptr if the client has gone.
    virtual wire::Bytes* response_buffer(ConnectionId client) = 0;
    /// The client has gone, or has left too many responses unread to be sent a large one.
    [[nodiscard]] virtual bool congested(ConnectionId client) const = 0;
    /// nullptr if the member is disconnected or its queue is full. Unless `urgent`, the frame waits
    /// for the next urgent one or the next tick.
    virtual wire::Bytes* peer_buffer(std::uint64_t member, bool urgent) = 0;
    /// Lets an opened peer connection carry its member's messages, in place of an earlier one in
    /// the same direction.
    virtual void admit_peer(ConnectionId connection) = 0;
    /// Logs the reason, sends `frames` and closes the connection.
    virtual void
    refuse_peer(ConnectionId connection, const Error& why, const wire::Bytes& frames) = 0;
    [[nodiscard]] virtual bool connected(std::uint64_t member) const = 0;
    /// A connection attempt has been neither answered nor refused yet.
    [[nodiscard]] virtual bool silent(std::uint64_t /*member*/) const { return false; }
    virtual void flush() = 0;
    [[nodiscard]] virtual NetworkStats stats() const = 0;
    /// Why nobody can connect to this member; empty if they can.
    [[nodiscard]] virtual std::string_view fault() const { return {}; }
    /// `problem`, followed by the reasons for which members cannot be reached.
    [[nodiscard]] virtual std::string explain(std::string_view problem) const {
        return std::string(problem);
    }
};

class Node {
  public:
    /// Recovers the data directory. Lifetime: the arguments outlive the node.
    static Result<std::unique_ptr<Node>>
    open(const ServerOptions& options, Network& network, Host& host = system_host());
    virtual ~Node() = default;

    // Inputs only queue work for turn(). After an error the connection must be closed.
    virtual void on_request(ConnectionId client, const wire::Frame& frame) = 0;
    /// Returns the sender's id, which must equal `expected` unless that is 0.
    /// After `busy`, close the connection without a warning: one side has yet to join.
    virtual Result<std::uint64_t> on_hello(const wire::Frame& frame, std::uint64_t expected) = 0;
    /// After a valid hello. A later turn() admits or refuses the connection.
    virtual void on_peer_opened(ConnectionId connection, PeerOrigin origin) = 0;
    /// A message or ping. It goes to on_message() once the connection is admitted.
    virtual Result<void> on_peer_frame(ConnectionId connection, const wire::Frame& frame) = 0;
    /// For any peer connection, opened or not.
    virtual void on_peer_closed(ConnectionId connection) = 0;
    virtual Result<void> on_message(std::uint64_t member, const wire::Frame& frame) = 0;
    /// Bytes from the member arrived during the last tick, but they completed no message.
    virtual void on_partial_message(std::uint64_t member) = 0;
    virtual void on_tick() = 0;
    virtual void on_wal_event() = 0;
    virtual void on_snapshot_event() = 0;
    virtual void begin_shutdown() = 0;

    /// Proposes, persists, sends, applies and answers. True if it should run again at once.
    virtual bool turn() = 0;
    [[nodiscard]] virtual bool finished() const = 0;
    /// Answers what is left and closes the store. Returns the error that stopped the node, if any.
    virtual Result<void> close() = 0;

    [[nodiscard]] virtual int wal_event_fd() const = 0;
    [[nodiscard]] virtual int snapshot_event_fd() const = 0;
    virtual void write_hello(wire::Bytes& out) const = 0;
    /// The peer addresses of the other members.
    [[nodiscard]] virtual std::map<std::uint64_t, std::string> peers() const = 0;
    [[nodiscard]] virtual wire::NodeStatus status() const = 0;
    /// Empty when ready.
    [[nodiscard]] virtual std::string_view why_not_ready() const = 0;
    /// In the Prometheus text format.
    [[nodiscard]] virtual std::string metrics() const = 0;
};

} // namespace promtact::service
