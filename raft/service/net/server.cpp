// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Listening, the loop, and the limits that span connections.
#include "net/server.hpp"

#include <algorithm>
#include <csignal>
#include <tuple>

#include <fcntl.h>
#include <sys/resource.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/text.hpp>
#include <promtact/wire/sockets.hpp>

#include "disk/private_tmp.hpp"

namespace promtact::service {
namespace {

constexpr std::size_t buffer_budget = std::size_t{128} << 20;
constexpr std::size_t unproven_max = 64; // on the peer port, and again on the HTTP port
/// Clients may not use up the descriptors that peers, health checks and the WAL need.
constexpr std::size_t reserved_descriptors = 2 * unproven_max + 2 * wire::members_max + 64;

Error bad_option(std::string why) {
    return {Errc::invalid_argument, 0, std::move(why)};
}

} // namespace

Result<void> serve(const ServerOptions& options) {
    try {
        return Server(options).run();
    } catch (const std::system_error& error) { // Asio or std::thread lacks a kernel resource
        return Error{Errc::system, error.code().value(), error.what()};
    }
}

Result<void> Server::run() {
    PROMTACT_TRY(open());
    tick();
    if (options_.on_start) options_.on_start();
    while (!node_->finished())
        run_once();
    return node_->close();
}

/// Handles the input that is ready before it lets the node act, so that one batch covers it.
/// Clients share a time slice of their own: however many are busy, members, the disk and the timer
/// are served again after it, so overload does not cause elections.
void Server::run_once() {
    using Steady = std::chrono::steady_clock;
    constexpr std::chrono::milliseconds slice{1};
    if (!busy_ && ring_is_idle()) io_.run_one();
    auto limit = Steady::now() + slice;
    while (io_.poll_one() > 0 && Steady::now() < limit) {
    }
    for (limit = Steady::now() + slice; Steady::now() < limit;) {
        if (!receive_from_ring() && readable_.empty()) break;
        if (readable_.empty()) continue;
        const auto& [c, count] = readable_.front();
        if (!c->closed) on_read(c, count);
        readable_.pop_front();
    }
    busy_ = node_->turn() || !readable_.empty();
    flush();
    if (stats_.buffered_bytes > buffer_budget) enforce_budget();
}

Result<void> Server::open() {
    const std::string id = std::to_string(options_.id);
    const wire::NodeConfig* self = cluster_.find(options_.id);
    if (self == nullptr) return bad_option("the cluster file has no node " + id);
    if (cluster_.tls) {
        PROMTACT_TRY_ASSIGN(
            tls_, wire::Credentials::open({cluster_.tls->ca, self->cert, self->key}, options_.id));
    }
    if (options_.handle_signals) {
        signals_.emplace(io_, SIGTERM, SIGINT, SIGHUP);
        await_signal();
    }
    const auto mounts = read_kernel_file("/proc/self/mountinfo");
    if (mounts) PROMTACT_TRY(refuse_private_tmp(self->data_dir, *mounts));
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return Error::from_errno(errno, "getrlimit");
    clients_max_ = std::min<rlim_t>(
        cluster_.connections_max,
        files.rlim_cur - std::min<rlim_t>(files.rlim_cur / 2, reserved_descriptors));

    // Bind first: a mistyped address should not leave an initialised data directory behind.
    PROMTACT_TRY(listen(Port::peer, self->peer));
    PROMTACT_TRY(listen(Port::client, self->client));
    if (!self->http.empty()) PROMTACT_TRY(listen(Port::http, self->http));
    PROMTACT_TRY_ASSIGN(node_, Node::open(options_, *this));
    watch(node_->wal_event_fd(), [this] { node_->on_wal_event(); });
    watch(node_->snapshot_event_fd(), [this] { node_->on_snapshot_event(); });
    open_client_ring();
    return {};
}

void Server::await_signal() {
    signals_->async_wait([this](std::error_code error, int number) {
        if (error) return;
        number == SIGHUP ? reload_certificates() : node_->begin_shutdown();
        await_signal();
    });
}

void Server::reload_certificates() {
    if (!tls_) return log_event(LogLevel::info, "SIGHUP: there are no certificates to reload");
    const wire::TlsContext before = tls_->context();
    tls_->reload();
    recheck_sessions(before);
    reload_admins();
}

/// Each request is checked against the list, so a change also applies to open connections.
void Server::reload_admins() {
    const std::string& path = cluster_.origin.path;
    if (path.empty()) return;
    auto file = wire::load_cluster_file(path);
    // Such a file has no list either, which must not lock the admins out.
    if (file && !file->tls) file = bad_option(path + " has no \"tls\" section");
    if (!file) {
        return log_event(
            LogLevel::error, "cannot reload tls.admins; the previous list stays in use",
            {{"node", options_.id}, {"reason", file.error().context}});
    }
    if (file->admins == admins_) return;
    admins_ = std::move(file->admins);
    log_event(
        LogLevel::info, "tls.admins reloaded",
        {{"node", options_.id}, {"admins", strings::joined(admins_)}});
}

/// Connections survive a reload, unless it withdrew the CA that they relied on.
void Server::recheck_sessions(const wire::TlsContext& before) {
    stats_.certificate_expiry = tls_->context().expiry();
    if (tls_->context().trusts_all_of(before)) return;
    for (const auto& [id, c] : std::unordered_map(connections_)) {
        if (!c->tls) continue;
        const Result<void> accepted = c->handshaking() ? bad_option("the CAs have changed")
                                                       : c->tls->recheck(tls_->context());
        if (accepted) continue;
        report(*c, accepted.error().context);
        close(c, accepted.error().context);
    }
}

std::string_view Server::fault() const {
    if (tls_ && !tls_->fault().empty()) return tls_->fault();
    return hidden_from_clients_ ? loopback_name_ : std::string_view();
}

Result<void> Server::listen(Port port, const std::string& text) {
    PROMTACT_TRY_ASSIGN(const wire::Address address, wire::parse_address(text));
    const wire::NodeConfig& self = *cluster_.find(options_.id);
    const std::string& bind = port == Port::peer && self.bind.empty() ? self.peer_bind : self.bind;
    PROMTACT_TRY_ASSIGN(
        wire::Listening opened,
        wire::listen_on(text, bind, port == Port::http || tls_ || cluster_.insecure));
    const Tcp protocol = opened.host.contains(':') ? Tcp::v6() : Tcp::v4();
    listeners_.push_back({port, {io_.get_executor(), protocol, opened.socket.release()}, protocol});
    if (port == Port::http || !bind.empty() || address.is_loopback() ||
        !wire::Address{opened.host}.is_loopback())
        return {};
    const std::string warning = address.host + " resolves to the loopback address " + opened.host +
                                " here, so other hosts cannot connect; set \"bind\" or correct "
                                "/etc/hosts";
    log_event(
        LogLevel::warn, "listening on loopback only", {{"address", text}, {"reason", warning}});
    if (port == Port::peer) loopback_name_ = warning;
    return {};
}

void Server::accept(Listener& listener) {
    listener.accepting = true;
    listener.acceptor.async_wait(Socket::wait_read, [this, &listener](std::error_code error) {
        listener.accepting = false;
        if (error) return;
        UniqueFd fd(::accept4(listener.acceptor.native_handle(), nullptr, nullptr, SOCK_CLOEXEC));
        if (!fd && (errno == EAGAIN || errno == ECONNABORTED)) return accept(listener);
        if (!fd) return; // out of descriptors, for example; the next tick tries again
        Socket socket(io_);
        socket.assign(listener.protocol, fd.get(), error);
        if (error) return;
        static_cast<void>(fd.release());
        admit(std::move(socket), listener.port);
        accept(listener);
    });
}

/// Connections that never sent anything valid go first, but the newest few get the time to finish
/// a handshake. Then the client that has been idle longest goes, which loses nothing but its
/// socket.
ConnectionRef Server::least_needed_client() const {
    const std::set<ConnectionId>& unproven = unproven_.at(Port::client);
    ConnectionRef idlest;
    if (unproven.size() <= std::clamp<std::size_t>(clients_max_ / 4, 1, unproven_max)) {
        for (const auto& [id, c] : connections_) {
            if (c->port != Port::client || !c->established || c->unanswered != 0 ||
                c->backlog() != 0 || !c->input.empty())
                continue;
            if (!idlest || std::tie(c->progress, id) < std::tie(idlest->progress, idlest->id))
                idlest = c;
        }
    }
    return idlest ? idlest : connections_.at(*unproven.begin());
}

/// At the limit, a new connection displaces another.
void Server::admit(Socket socket, Port port) {
    const ConnectionRef c = add(std::move(socket), port);
    std::set<ConnectionId>& unproven = unproven_[port];
    unproven.insert(c->id);
    if (port == Port::client ? clients_ > clients_max_ : unproven.size() > unproven_max) {
        const ConnectionRef oldest =
            port == Port::client ? least_needed_client() : connections_.at(*unproven.begin());
        report(*oldest, "too many connections");
        close(oldest);
    }
    if (!c->closed) start(c);
}

void Server::watch(int event_fd, std::function<void()> on_signal) {
    events_.push_back(
        {{io_.get_executor(), ::fcntl(event_fd, F_DUPFD_CLOEXEC, 0)}, std::move(on_signal)});
    watch(events_.back());
}

void Server::watch(Event& event) {
    event.descriptor.async_read_some(
        asio::buffer(&event.count, sizeof event.count),
        [this, &event](std::error_code error, std::size_t) {
            PROMTACT_ASSERT(!error);
            event.on_signal();
            watch(event);
        });
}

/// Missed ticks are not made up. Nothing relies on leases, and a node that was starved of CPU
/// should read its messages before it concludes that the others are gone.
void Server::tick() {
    now_ += cluster_.tick;
    if (options_.stop != nullptr && *options_.stop) node_->begin_shutdown();
    notice_partial_messages();
    node_->on_tick();
    for (Listener& listener : listeners_)
        if (!listener.accepting) accept(listener);
    if (now_ >= next_sweep_ && tls_) {
        const wire::TlsContext before = tls_->context();
        tls_->watch(unix_seconds_now());
        recheck_sessions(before);
    }
    if (now_ >= next_sweep_) drop_stalled();
    maintain_links();
    timer_.expires_after(cluster_.tick);
    timer_.async_wait([this](std::error_code) { tick(); });
}

/// Idle clients may stay. Those stuck in a frame, a handshake or a response may not.
void Server::drop_stalled() {
    next_sweep_ = now_ + std::chrono::seconds(1);
    reports_.clear();
    std::vector<ConnectionRef> stalled;
    for (const auto& [id, c] : connections_) {
        const bool idle =
            c->port == Port::client && c->input.empty() && !c->blocked && !c->handshaking();
        if (idle || c->member != 0) continue;
        if (now_ - c->progress > 2 * cluster_.request_timeout) stalled.push_back(c);
    }
    for (const ConnectionRef& c : stalled) {
        report(*c, "too slow");
        close(c);
    }
}

/// Closes the connections that have held memory the longest without progress.
void Server::enforce_budget() {
    std::multimap<Time, ConnectionRef> holders;
    for (const auto& [id, c] : connections_)
        if (c->charged > 0) holders.emplace(c->progress, c);
    for (const auto& [since, c] : holders) {
        if (stats_.buffered_bytes <= buffer_budget / 4 * 3) return;
        report(*c, "connection buffers are full");
        close(c);
    }
}

} // namespace promtact::service
