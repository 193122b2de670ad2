// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The event loop and its sockets.
#pragma once

#include <cerrno>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include <sys/socket.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/credentials.hpp>
#include <promtact/wire/lookup.hpp>
#ifdef PROMTACT_SERVICE_URING
#include <promtact/uring/socket_ring.hpp>
#endif

#include "replica/node.hpp"

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>

namespace promtact::service {

/// The concrete executor avoids the type erasure of Asio's default one on every operation.
using Executor = asio::io_context::executor_type;
using Tcp = asio::ip::tcp;
using Socket = asio::basic_stream_socket<Tcp, Executor>;

/// Opens a non-blocking socket. Asio's own open() and accept() leave theirs to every
/// program that the application starts, which then keeps the member's ports busy.
inline void open_socket(Socket& socket, Tcp protocol, std::error_code& error) {
    UniqueFd fd(::socket(protocol.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd) return error.assign(errno, asio::system_category());
    socket.assign(protocol, fd.get(), error);
    if (!error) static_cast<void>(fd.release());
}

enum class Port : std::uint8_t { client, peer, http };

struct Connection {
    explicit Connection(Socket opened) : socket(std::move(opened)) {}

    Socket socket;
    ConnectionId id = 0;
    Port port = Port::client;
    std::optional<wire::TlsSession> tls{};
    std::uint64_t member = 0; // at the other end of a peer connection
    std::string refusal{};    // why a connection that we dialled is ending
    bool dialled = false;
    bool greeted = false;     // we have sent our hello
    bool introduced = false;  // it has sent a valid hello
    bool established = false; // it has sent a valid request, or is an admitted peer

    wire::Bytes landing{}; // target of the pending read; small, since idle connections have it too
    wire::Bytes input{};   // an incomplete frame
    wire::Bytes output{};  // frames since the last write
    wire::Bytes sending{}; // encrypted if there is TLS
    std::size_t sent = 0;  // of `sending`
    std::size_t charged = 0; // to the memory budget
    std::size_t unanswered = 0;
    std::chrono::nanoseconds progress{}; // when it last completed something

    UniqueFd on_ring{};          // while set, `socket` is closed; see client_ring.cpp
    Tcp::endpoint ring_remote{}; // which `socket` cannot tell meanwhile
    std::size_t short_reads = 0; // in a row

    bool reading = false;
    bool blocked = false; // waits for the socket to become writable
    bool queued = false;  // for the next flush
    bool ending = false;  // closes once all responses are sent
    bool closed = false;
    bool received = false;  // bytes, since the last tick
    bool completed = false; // a frame, since the last tick

    [[nodiscard]] std::size_t backlog() const { return output.size() + sending.size() - sent; }
    [[nodiscard]] bool is_member() const { return port == Port::peer && established; }
    [[nodiscard]] bool handshaking() const { return tls && !tls->established(); }
};

/// Shared with pending Asio operations, which complete after the connection is closed.
using ConnectionRef = std::shared_ptr<Connection>;

/// The response to an HTTP request, or std::nullopt while its head is incomplete.
std::optional<std::string>
answer_http(std::string_view request, const Node& node, const Network& network);

class Server final : public Network {
  public:
    explicit Server(const ServerOptions& options) : options_(options), cluster_(options.cluster) {}
    Result<void> run();

    wire::Bytes* response_buffer(ConnectionId client) override;
    [[nodiscard]] bool congested(ConnectionId client) const override;
    wire::Bytes* peer_buffer(std::uint64_t member, bool urgent) override;
    void admit_peer(ConnectionId connection) override;
    void refuse_peer(ConnectionId connection, const Error& why, const wire::Bytes& frames) override;
    [[nodiscard]] bool connected(std::uint64_t member) const override {
        return route(member) != nullptr;
    }
    [[nodiscard]] bool silent(std::uint64_t member) const override;
    void flush() override;
    [[nodiscard]] NetworkStats stats() const override { return stats_; }
    [[nodiscard]] std::string_view fault() const override;
    [[nodiscard]] std::string explain(std::string_view problem) const override;

  private:
    using Time = std::chrono::nanoseconds;
    struct Listener {
        Port port;
        asio::basic_socket_acceptor<Tcp, Executor> acceptor;
        Tcp protocol;
        bool accepting = false;
    };
    struct Event {
        asio::posix::basic_stream_descriptor<Executor> descriptor;
        std::function<void()> on_signal{};
        std::uint64_t count = 0;
    };
    /// Either side dials, because only one of them may know the other's address yet.
    struct Link {
        ConnectionRef dialled{};
        ConnectionRef accepted{};
        Time next_dial{};
        std::size_t attempts = 0;
        std::string address{};
        std::future<wire::Addresses> lookup{}; // valid while one is in flight
        std::vector<std::string> hosts{};      // the last answer, used until there is another
        Time next_lookup{};
        std::string dialling{}; // the IP address of the last attempt
        std::string problem{};  // why it failed; empty once connected
        std::optional<Time> next_report{};
    };

    // server.cpp
    void run_once();
    Result<void> open();
    Result<void> listen(Port port, const std::string& text);
    void accept(Listener& listener);
    void admit(Socket socket, Port port);
    [[nodiscard]] ConnectionRef least_needed_client() const;
    void await_signal();
    void reload_certificates();
    void reload_admins();
    void recheck_sessions(const wire::TlsContext& before);
    void watch(int event_fd, std::function<void()> on_signal);
    void watch(Event& event);
    void tick();
    void drop_stalled();
    void enforce_budget();

    // connection.cpp
    ConnectionRef add(Socket socket, Port port);
    void start(const ConnectionRef& c);
    void read(const ConnectionRef& c);
    void on_read(const ConnectionRef& c, std::size_t count);
    void receive(const ConnectionRef& c, std::span<const std::byte> bytes);
    Result<std::size_t> consume(const ConnectionRef& c, std::span<const std::byte> bytes);
    bool refuse_administration(const ConnectionRef& c, const wire::Frame& frame);
    void establish(Connection& c);
    void queue(const ConnectionRef& c);
    bool stage(const ConnectionRef& c);
    void write(const ConnectionRef& c);
    void charge(Connection& c);
    void fail(const ConnectionRef& c, const Error& error);
    void report(const Connection& c, std::string_view why);
    void close(ConnectionRef c, std::string_view why = {});

    // client_ring.cpp
    void open_client_ring();
    bool enter_ring(Connection& c);
    void leave_ring(Connection& c);
    bool receive_from_ring();
    void send_on_ring();
    bool ring_is_idle();

    // peers.cpp
    [[nodiscard]] const ConnectionRef* route(std::uint64_t member) const;
    void maintain_links();
    void notice_partial_messages();
    void resolve(Link& link, const std::string& host) const;
    void dial(std::uint64_t member, Link& link);
    void report_unreachable(std::uint64_t member, Link& link);
    void connect(std::uint64_t member, const Tcp::endpoint& endpoint);
    Result<void> greet(const ConnectionRef& c);
    Result<void> on_peer_frame(const ConnectionRef& c, const wire::Frame& frame);
    void note_remote_peer(const Connection& c);
    void unlink(const ConnectionRef& c, std::string_view why);

    const ServerOptions& options_;
    const wire::ClusterFile& cluster_;
    std::vector<std::string> admins_ = cluster_.admins; // until SIGHUP
    asio::io_context io_{1};
    asio::steady_timer timer_{io_};
    std::optional<asio::signal_set> signals_{};
    std::optional<wire::Credentials> tls_{};
    std::string loopback_name_{};      // a warning, if our peer host name resolves to loopback
    bool hidden_from_clients_ = false; // so does the client host, and the cluster spans hosts
    std::list<Listener> listeners_{};
    std::list<Event> events_{};
    std::unique_ptr<Node> node_{};
    bool busy_ = true; // the next iteration must not sleep

    std::unordered_map<ConnectionId, ConnectionRef> connections_{};
    std::map<Port, std::set<ConnectionId>>
        unproven_{}; // accepted but not established, oldest first
    std::map<std::uint64_t, Link> links_{};
    std::deque<std::pair<ConnectionRef, std::size_t>> readable_{}; // with the bytes in `landing`
    std::vector<ConnectionRef> to_flush_{};
    std::vector<ConnectionRef> to_send_{}; // on the ring, at the end of a flush
#ifdef PROMTACT_SERVICE_URING
    std::unique_ptr<uring::SocketRing> ring_{};
    std::set<ConnectionId> ring_receives_{}; // in flight
    std::vector<uring::SocketRing::Send> ring_sends_{};
#endif
    wire::Bytes scratch_ = wire::Bytes(64 << 10);
    ConnectionId last_id_ = 0;
    std::size_t clients_ = 0;
    std::size_t clients_max_ = 0;
    NetworkStats stats_{};

    /// Counts ticks, so that others are not blamed for time during which we were paused.
    Time now_{};
    Time next_sweep_{};
    Time next_ping_{};
    std::map<Port, unsigned> reports_{}; // since the last sweep
};

} // namespace promtact::service
