// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The sockets of a served node, and the wait for them.
//
// A node opens one connection to each peer when it has something to send, and only sends on it.
// The receiver closes the previous connection when it answers the Hello of a new one, so packets
// keep their order. Those that a failed connection had not delivered are lost.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/cluster_file.hpp>
#include <promtact/wire/credentials.hpp>
#include <promtact/wire/lookup.hpp>
#include <promtact/wire/stream.hpp>

#include "packets_internal.hpp"

namespace promtact::sim::serving {

/// Where a packet came from.
struct Origin {
    std::uint32_t node = 0; // 0: a client
    std::uint64_t connection = 0;
};

/// Used by one thread.
class Network {
  public:
    /// An error closes the connection. The packet lasts until the call ends or calls flush().
    using Receiver = std::function<Result<void>(const Origin&, const Packet&)>;

    /// Requires: the nodes of the cluster are 1 to N in order, and `self` is one of them
    /// Lifetime: the cluster outlives it.
    Network(
        const wire::ClusterFile& cluster, std::uint32_t self, std::string_view protocol,
        Receiver receiver);

    /// Listens for peers, and for clients if the node has an address for them.
    Result<void> open();
    /// Closes every socket. Only the destructor may follow.
    void close();
    /// poll() calls `ready` while the descriptor is readable.
    Result<void> watch(int fd, std::function<void()> ready);
    /// Waits at most that long, and passes on what has arrived.
    Result<void> poll(std::chrono::milliseconds time);

    /// Both queue the packet until flush(), or drop it if too much is queued.
    void send(std::uint32_t node, const Packet& packet);
    void send_to_client(std::uint64_t connection, const Packet& packet);
    void flush();

  private:
    enum class Port : std::uint8_t { peer, client, dialled };
    struct Connection {
        wire::Stream stream;
        Port port = Port::peer;
        std::uint64_t id = 0;
        std::uint32_t node = 0; // at the other end
        wire::Deadline hello_by{};
        bool introduced = false; // it has sent a valid Hello
        bool queued = false;     // for the next flush()
        bool blocked = false;    // it waits for the socket to become writable
        bool closed = false;     // the next poll() removes it
    };
    struct Link {
        Connection* outgoing = nullptr;
        Connection* incoming = nullptr;
        wire::Bytes waiting{}; // until `outgoing` is introduced
        wire::Deadline next_dial{};
        wire::Deadline next_lookup{};
        wire::Deadline next_report{};
        std::future<wire::Addresses> lookup{};
        std::vector<std::string> hosts{}; // the last answer of a lookup
        std::size_t attempts = 0;
    };

    Result<void> listen(Port port, const std::string& address);
    Result<void> control(int operation, int fd, std::uint64_t id, std::uint32_t events);
    void accept(Port port);
    void dial(std::uint32_t node);
    void fail_link(std::uint32_t node, std::string_view why, std::chrono::milliseconds pause);
    Connection& add(wire::Stream stream, Port port, std::uint32_t node);
    Result<void> read(Connection& from);
    [[nodiscard]] std::string objection(const Connection& from, const Hello& hello) const;
    Result<void> greet(Connection& from, const Hello& hello);
    void queue(Connection& to);
    void write(Connection& to);
    void close(Connection& gone, const Error& why);
    void sweep();

    const wire::ClusterFile& cluster_;
    const wire::ClusterId cluster_id_;
    const std::uint32_t self_;
    const std::string settings_;
    Receiver receiver_;
    std::optional<wire::Credentials> tls_{};
    UniqueFd epoll_{};
    std::array<UniqueFd, 2> listeners_{};               // by Port
    std::array<std::set<std::uint64_t>, 2> unproven_{}; // accepted and not introduced, by Port
    std::vector<std::function<void()>> watchers_{};     // by id; the listeners come first
    std::map<std::uint64_t, Connection> connections_{}; // by id, in the order of their opening
    std::vector<Link> links_;                           // by node
    std::vector<Connection*> queued_{};
    std::vector<std::uint64_t> closed_{};
    std::uint64_t last_id_ = 16; // the ids of connections lie above those of watchers
    std::size_t clients_ = 0;
    std::size_t clients_max_ = 0;
    wire::Deadline next_sweep_{};
    unsigned reports_ = 0; // since the last sweep
};

} // namespace promtact::sim::serving
