// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <utility>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/wire/sockets.hpp>

#include "network_internal.hpp"

namespace promtact::sim::serving {
namespace {

using std::chrono::milliseconds;

/// A queue that holds more takes no further packet. Any one packet fits into an empty queue.
constexpr std::size_t backlog_max = message_bytes_max;
constexpr std::size_t client_buffers_max = std::size_t{128} << 20; // of all clients together
constexpr std::size_t unproven_max = 64;                           // on each port
/// Clients may not use up the descriptors that peers and files need.
constexpr std::size_t reserved_descriptors = 2048;
/// A peer that restarts is reached again within about one tick of the default length.
constexpr milliseconds dial_pause{25};
constexpr milliseconds refusal_pause{1000};
constexpr milliseconds sweep_interval{250};
constexpr unsigned reports_per_sweep = 2;

void set_option(int fd, int level, int option, std::int64_t value) {
    const int narrow = static_cast<int>(std::min<std::int64_t>(value, INT32_MAX));
    ::setsockopt(fd, level, option, &narrow, sizeof narrow);
}

std::string address_text(const sockaddr_storage& address, socklen_t size) {
    std::array<char, NI_MAXHOST> host{};
    ::getnameinfo(
        reinterpret_cast<const sockaddr*>(&address), size, host.data(), host.size(), nullptr, 0,
        NI_NUMERICHOST);
    return host.data();
}

} // namespace

Network::Network(
    const wire::ClusterFile& cluster, std::uint32_t self, std::string_view protocol,
    Receiver receiver)
    : cluster_(cluster), cluster_id_(cluster.id()), self_(self),
      settings_(format_text(
          "protocol={:.200} nodes={} tickInterval={}", protocol, cluster.nodes.size(),
          format_duration(cluster.tick))),
      receiver_(std::move(receiver)), links_(cluster.nodes.size() + 1) {}

Result<void> Network::open() {
    const wire::NodeConfig& self = cluster_.nodes.at(self_ - 1);
    if (cluster_.tls) {
        PROMTACT_TRY_ASSIGN(
            tls_, wire::Credentials::open({cluster_.tls->ca, self.cert, self.key}, self_));
    }
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return Error::from_errno(errno, "getrlimit");
    clients_max_ = std::min<rlim_t>(
        cluster_.connections_max,
        files.rlim_cur - std::min<rlim_t>(files.rlim_cur / 4 * 3, reserved_descriptors));
    epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return Error::from_errno(errno, "create an epoll instance");
    PROMTACT_TRY(listen(Port::peer, self.peer));
    return self.client.empty() ? Result<void>() : listen(Port::client, self.client);
}

void Network::close() {
    connections_.clear();
    listeners_ = {};
}

Result<void> Network::listen(Port port, const std::string& address) {
    PROMTACT_TRY_ASSIGN(
        wire::Listening opened,
        wire::listen_on(address, cluster_.nodes.at(self_ - 1).bind, tls_ || cluster_.insecure));
    const int fd = opened.socket.get();
    listeners_.at(std::to_underlying(port)) = std::move(opened.socket);
    PROMTACT_ASSERT(watchers_.size() == std::to_underlying(port));
    return watch(fd, [this, port] { accept(port); });
}

Result<void> Network::control(int operation, int fd, std::uint64_t id, std::uint32_t events) {
    epoll_event event{events, {.u64 = id}};
    if (::epoll_ctl(epoll_.get(), operation, fd, &event) == 0) return {};
    return Error::from_errno(errno, "watch a descriptor");
}

Result<void> Network::watch(int fd, std::function<void()> ready) {
    watchers_.push_back(std::move(ready));
    return control(EPOLL_CTL_ADD, fd, watchers_.size() - 1, EPOLLIN);
}

Result<void> Network::poll(milliseconds time) {
    PROMTACT_ASSERT(queued_.empty());
    for (const std::uint64_t id : std::exchange(closed_, {}))
        connections_.erase(id);
    const bool dials = std::ranges::any_of(
        links_, [](const Link& one) { return one.outgoing == nullptr && !one.waiting.empty(); });
    const auto wait = static_cast<int>(std::min(time, dials ? dial_pause : sweep_interval).count());
    std::array<epoll_event, 64> events; // the kernel fills it
    const int count = ::epoll_wait(epoll_.get(), events.data(), events.size(), wait);
    if (count < 0 && errno != EINTR) return Error::from_errno(errno, "wait for the network");
    for (const epoll_event& event :
         std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
        const std::uint64_t id = event.data.u64;
        if (id < watchers_.size()) {
            watchers_[id]();
            continue;
        }
        Connection& one = connections_.at(id);
        if ((event.events & EPOLLOUT) != 0) write(one);
        if (event.events == EPOLLOUT || one.closed) continue;
        if (const Result<void> done = read(one); !done) close(one, done.error());
    }
    if (wire::expired(next_sweep_)) sweep();
    return {};
}

void Network::accept(Port port) {
    const std::size_t index = std::to_underlying(port);
    const int listener = listeners_.at(index).get();
    sockaddr_storage remote{};
    socklen_t size = sizeof remote;
    UniqueFd socket(
        ::accept4(
            listener, reinterpret_cast<sockaddr*>(&remote), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket) {
        // The listener stays readable while descriptors are lacking, so it rests until a sweep.
        if (errno != EAGAIN && errno != ECONNABORTED)
            static_cast<void>(control(EPOLL_CTL_MOD, listener, index, 0));
        return;
    }
    set_option(socket.get(), SOL_SOCKET, SO_KEEPALIVE, 1);
    std::set<std::uint64_t>& unproven = unproven_.at(index);
    if (unproven.size() == unproven_max)
        close(connections_.at(*unproven.begin()), {Errc::busy, 0, "it sent no hello"});
    const Connection& added = add({address_text(remote, size), std::move(socket)}, port, 0);
    if (!added.closed) unproven.insert(added.id);
}

/// Never waits. The last answer of the resolver stays in use while it is slow or failing.
void Network::dial(std::uint32_t node) {
    Link& link = links_[node];
    const std::string& text = cluster_.nodes.at(node - 1).peer;
    const wire::Address address = *wire::parse_address(text);
    if (!link.lookup.valid() && (link.hosts.empty() || wire::expired(link.next_lookup)))
        link.lookup = wire::look_up(address.host);
    if (link.lookup.valid() && link.lookup.wait_for(milliseconds()) == std::future_status::ready) {
        const wire::Addresses found = link.lookup.get();
        link.next_lookup = wire::after(refusal_pause);
        if (found) link.hosts = *found;
        if (link.hosts.empty()) return fail_link(node, found.error().context, refusal_pause);
    }
    if (link.hosts.empty()) return;
    Result<UniqueFd> socket =
        wire::begin_connect(link.hosts[link.attempts++ % link.hosts.size()], address.port);
    if (!socket) return fail_link(node, describe(socket.error()), dial_pause);
    // After a partition, TCP's backoff would keep the connection silent long after its end.
    set_option(
        socket->get(), IPPROTO_TCP, TCP_USER_TIMEOUT,
        std::chrono::ceil<milliseconds>(cluster_.silence_max()).count());
    Connection& added = add({text, *std::move(socket)}, Port::dialled, node);
    encode(Hello{cluster_id_, self_, node, settings_}, added.stream.output());
    queue(added);
}

void Network::fail_link(std::uint32_t node, std::string_view why, milliseconds pause) {
    Link& link = links_[node];
    link.outgoing = nullptr;
    link.waiting = wire::Bytes();
    link.next_dial = wire::after(pause);
    if (!wire::expired(link.next_report)) return;
    link.next_report = wire::after(std::chrono::seconds(30));
    log_event(
        LogLevel::warn, "cannot reach a peer", {{"node", self_}, {"peer", node}, {"reason", why}});
}

Network::Connection& Network::add(wire::Stream stream, Port port, std::uint32_t node) {
    const std::uint64_t id = ++last_id_;
    // The handshakes of TCP and TLS and the two hellos take a round trip each.
    const wire::Deadline hello_by = wire::after(3 * cluster_.silence_max());
    Connection& added =
        connections_.try_emplace(id, std::move(stream), port, id, node, hello_by).first->second;
    if (port == Port::dialled) links_[node].outgoing = &added;
    Result<void> started = control(EPOLL_CTL_ADD, added.stream.fd(), id, EPOLLIN);
    if (started && tls_) {
        using Side = wire::TlsSession::Side;
        started = added.stream.start_tls(
            tls_->context(), port == Port::dialled ? Side::connect : Side::accept);
    }
    if (!started) close(added, started.error());
    return added;
}

/// One read for each turn, so that a busy sender starves no other, and TCP holds back the rest.
Result<void> Network::read(Connection& from) {
    PROMTACT_TRY(from.stream.read());
    if (from.stream.backlog() > 0) queue(from); // a TLS handshake goes on
    const Sender known = from.port == Port::client ? Sender::client : Sender::node;
    while (!from.closed) {
        PROMTACT_TRY_ASSIGN(
            const auto next,
            decode(from.stream.input(), from.introduced ? known : Sender::unknown));
        if (!next) break;
        from.stream.consume(next->size);
        PROMTACT_TRY(
            from.introduced ? receiver_({from.node, from.id}, next->packet)
                            : greet(from, std::get<Hello>(next->packet)));
    }
    return {};
}

std::string Network::objection(const Connection& from, const Hello& hello) const {
    if (hello.cluster != cluster_id_) {
        return format_text(
            "node {} belongs to cluster {}, not {}; compare the cluster files", self_,
            strings::hex(cluster_id_), strings::hex(hello.cluster));
    }
    if (hello.to != self_) return format_text("this is node {}, not {}", self_, hello.to);
    if (from.port == Port::client) {
        if (hello.from != 0) return "this is the port for clients";
        return clients_ < clients_max_ ? "" : "the node has too many clients";
    }
    if (hello.from == 0) return "this is the port for peers";
    if (hello.from == self_ || hello.from >= links_.size() ||
        (from.port == Port::dialled && hello.from != from.node))
        return format_text("node {} is not expected here", hello.from);
    if (tls_ && from.stream.tls()->remote_member() != hello.from)
        return format_text("the certificate is not that of node {}", hello.from);
    if (hello.settings == settings_) return {};
    return format_text(
        "node {} has {}, and node {} has {:.400}", self_, settings_, hello.from,
        harness::printable(hello.settings));
}

Result<void> Network::greet(Connection& from, const Hello& hello) {
    const bool dialled = from.port == Port::dialled;
    const std::string refusal = dialled && !hello.refusal.empty()
                                    ? harness::printable(hello.refusal)
                                    : objection(from, hello);
    const std::uint32_t node = hello.from; // write() ends the lifetime of the hello's texts
    if (!dialled) {
        encode(Hello{cluster_id_, self_, node, settings_, refusal}, from.stream.output());
        write(from);
    }
    if (!refusal.empty()) return Error{Errc::refused, 0, refusal};
    if (from.closed) return {};
    from.introduced = true;
    from.node = node;
    Link& link = links_[node];
    if (dialled) {
        from.stream.output() = std::exchange(link.waiting, {});
        queue(from);
        link.next_report = {};
        log_event(LogLevel::info, "peer connected", {{"node", self_}, {"peer", node}});
        return {};
    }
    unproven_.at(std::to_underlying(from.port)).erase(from.id);
    if (from.port == Port::client) {
        ++clients_;
        return {};
    }
    if (link.incoming != nullptr) close(*link.incoming, {Errc::cancelled});
    link.incoming = &from;
    link.next_dial = {}; // the peer is up
    return {};
}

void Network::send(std::uint32_t node, const Packet& packet) {
    PROMTACT_ASSERT(node != 0 && node != self_);
    Link& link = links_.at(node);
    if (link.outgoing == nullptr || !link.outgoing->introduced) {
        if (link.waiting.size() <= backlog_max) encode(packet, link.waiting);
    } else if (link.outgoing->stream.backlog() <= backlog_max) {
        encode(packet, link.outgoing->stream.output());
        queue(*link.outgoing);
    }
}

void Network::send_to_client(std::uint64_t connection, const Packet& packet) {
    const auto found = connections_.find(connection);
    if (found == connections_.end() || found->second.closed) return;
    Connection& to = found->second;
    if (to.stream.backlog() > backlog_max)
        return close(to, {Errc::busy, 0, "the client does not read its answers"});
    encode(packet, to.stream.output());
    queue(to);
}

void Network::queue(Connection& to) {
    if (!to.blocked && !std::exchange(to.queued, true)) queued_.push_back(&to);
}

void Network::flush() {
    for (std::uint32_t node = 1; node < links_.size(); ++node) {
        const Link& link = links_[node];
        if (link.outgoing == nullptr && !link.waiting.empty() && wire::expired(link.next_dial))
            dial(node);
    }
    for (Connection* to : queued_) {
        to->queued = false;
        write(*to);
    }
    queued_.clear();
}

void Network::write(Connection& to) {
    if (to.closed) return;
    const Result<bool> all = to.stream.flush();
    if (!all) return close(to, all.error());
    if (std::exchange(to.blocked, !*all) == !*all) return;
    const Result<void> changed =
        control(EPOLL_CTL_MOD, to.stream.fd(), to.id, *all ? EPOLLIN : EPOLLIN | EPOLLOUT);
    if (!changed) close(to, changed.error());
}

void Network::close(Connection& gone, const Error& why) {
    if (std::exchange(gone.closed, true)) return;
    closed_.push_back(gone.id);
    static_cast<void>(control(EPOLL_CTL_DEL, gone.stream.fd(), gone.id, 0));
    const std::string reason = why.sys_errno == 0 ? why.context : describe(why);
    if (gone.port == Port::dialled)
        return fail_link(gone.node, reason, why.sys_errno == 0 ? refusal_pause : dial_pause);
    unproven_.at(std::to_underlying(gone.port)).erase(gone.id);
    if (gone.introduced && gone.port == Port::client) --clients_;
    if (gone.introduced && gone.port == Port::peer) links_[gone.node].incoming = nullptr;
    const bool orderly = why.sys_errno == ECONNRESET || why.code == Errc::cancelled;
    if (orderly || ++reports_ > reports_per_sweep) return;
    log_event(
        LogLevel::warn, "connection dropped",
        {{"node", self_}, {"host", gone.stream.address()}, {"reason", reason}});
}

/// Applies the limits that depend on time, or on all connections together.
void Network::sweep() {
    next_sweep_ = wire::after(sweep_interval);
    reports_ = 0;
    if (tls_) tls_->watch(unix_seconds_now());
    for (std::size_t index = 0; index < listeners_.size() && listeners_.at(index); ++index)
        static_cast<void>(control(EPOLL_CTL_MOD, listeners_.at(index).get(), index, EPOLLIN));
    std::vector<Connection*> clients;
    for (auto& [id, one] : connections_) {
        if (!one.introduced && wire::expired(one.hello_by))
            close(one, Error::from_errno(ETIMEDOUT, "wait for a hello"));
        if (one.port == Port::client && !one.closed) clients.push_back(&one);
    }
    std::ranges::sort(clients, {}, [](const Connection* one) { return one->stream.allocated(); });
    std::size_t total = 0;
    for (Connection* one : clients) {
        total += one->stream.allocated();
        if (total > client_buffers_max) close(*one, {Errc::busy, 0, "its buffers are too large"});
    }
}

} // namespace promtact::sim::serving
