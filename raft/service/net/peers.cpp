// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Persistent connections between members.
#include <algorithm>
#include <array>

#include <promtact/base/os/log.hpp>

#include "net/server.hpp"

namespace promtact::service {
namespace {

/// Twice the core's replication window. Beyond it messages are dropped, which Raft tolerates.
constexpr std::size_t peer_backlog_max = std::size_t{16} << 20;

} // namespace

/// Both sides prefer the connection that the lower id dialled, so TCP acknowledgements travel with
/// the replies instead of in packets of their own.
const ConnectionRef* Server::route(std::uint64_t member) const {
    const auto link = links_.find(member);
    if (link == links_.end()) return nullptr;
    std::array choices{&link->second.dialled, &link->second.accepted};
    if (member < options_.id) std::swap(choices[0], choices[1]);
    for (const ConnectionRef* c : choices)
        if (*c && (*c)->established) return c;
    return nullptr;
}

/// An unanswered name lookup says nothing about the member, which dials us if it runs.
bool Server::silent(std::uint64_t member) const {
    const auto link = links_.find(member);
    return link != links_.end() && !connected(member) && link->second.dialled;
}

wire::Bytes* Server::peer_buffer(std::uint64_t member, bool urgent) {
    const ConnectionRef* c = route(member);
    if (c == nullptr || (*c)->backlog() > peer_backlog_max) return nullptr;
    if (urgent) queue(*c);
    return &(*c)->output;
}

/// Replaces silent connections. After a partition, TCP's exponential backoff would keep the old
/// ones silent long after the network is back.
void Server::maintain_links() {
    const Time silence_max = cluster_.silence_max();
    const bool ping = now_ >= next_ping_;
    if (ping) next_ping_ = now_ + silence_max / 8;
    for (const auto& [member, link] : links_) {
        for (const ConnectionRef& c : {link.dialled, link.accepted}) {
            if (c && now_ - c->progress > silence_max) close(c, "no answer");
            if (!c || !c->established) continue;
            if (ping && c->backlog() == 0)
                wire::end_frame(c->output, wire::begin_frame(c->output), wire::FrameKind::ping);
            queue(c);
        }
    }
    for (const auto& [member, address] : node_->peers()) {
        Link& link = links_[member];
        if (link.address != address) {
            link.address = address;
            link.lookup = {};
            link.hosts.clear();
            link.next_lookup = {};
        }
        if (connected(member)) continue;
        if (!link.dialled && !link.accepted && now_ >= link.next_dial) dial(member, link);
        report_unreachable(member, link);
    }
}

void Server::notice_partial_messages() {
    for (const auto& [member, link] : links_) {
        for (const ConnectionRef& c : {link.dialled, link.accepted}) {
            if (!c || !c->established) continue;
            if (c->received && !c->completed && !c->input.empty())
                node_->on_partial_message(member);
            c->received = c->completed = false;
        }
    }
}

/// Never waits. The last answer stays in use while the resolver is slow or failing.
void Server::resolve(Link& link, const std::string& host) const {
    if (!link.lookup.valid() && now_ >= link.next_lookup) link.lookup = wire::look_up(host);
    if (!link.lookup.valid()) return;
    if (link.lookup.wait_for(Time{}) != std::future_status::ready) {
        if (link.hosts.empty() && link.problem.empty())
            link.problem = "the resolver has not answered";
        return;
    }
    link.next_lookup = now_ + std::chrono::seconds(1);
    wire::Addresses found = link.lookup.get();
    if (found) link.hosts = std::move(*found);
    if (link.hosts.empty()) link.problem = "cannot resolve the name: " + found.error().context;
}

void Server::dial(std::uint64_t member, Link& link) {
    const auto address = wire::parse_address(link.address);
    if (!address) return; // not known yet; the member can still dial us
    resolve(link, address->host);
    if (link.hosts.empty()) return;
    link.next_dial = now_ + 2 * cluster_.tick;
    link.dialling = link.hosts[link.attempts++ % link.hosts.size()];
    std::error_code error;
    const auto ip = asio::ip::make_address(link.dialling, error);
    if (!error) connect(member, {ip, address->port});
}

/// Members rarely start together, so the first second of failures is not worth a line.
void Server::report_unreachable(std::uint64_t member, Link& link) {
    if (link.problem.empty()) return;
    if (!link.next_report) link.next_report = now_ + std::chrono::seconds(1);
    if (now_ < *link.next_report) return;
    link.next_report = now_ + std::chrono::seconds(30);
    log_event(
        LogLevel::warn, "cannot reach a peer",
        {{"node", options_.id},
         {"peer", member},
         {"address", link.address},
         {"reason", link.problem}});
}

std::string Server::explain(std::string_view problem) const {
    std::string text(problem);
    if (problem.empty() || !node_) return text;
    for (const auto& [member, address] : node_->peers()) {
        const auto link = links_.find(member);
        if (link == links_.end() || link->second.problem.empty() || connected(member)) continue;
        text += "; cannot reach member " + std::to_string(member) + " at " + address + ": " +
                link->second.problem;
    }
    if (text.size() > problem.size() && !loopback_name_.empty() && problem != loopback_name_)
        text += "; " + loopback_name_;
    return text;
}

void Server::connect(std::uint64_t member, const Tcp::endpoint& endpoint) {
    const ConnectionRef c = add(Socket(io_), Port::peer);
    c->member = member;
    c->dialled = true;
    links_[member].dialled = c;
    // Our ephemeral port may be one that a stopped member on this host will want to listen on.
    std::error_code failure;
    open_socket(c->socket, endpoint.protocol(), failure);
    if (!failure) c->socket.set_option(Socket::reuse_address(true), failure);
    if (failure) return close(c, failure.message());
    c->socket.async_connect(endpoint, [this, c](std::error_code error) {
        if (error || c->closed) return close(c, error.message());
        c->progress = now_;
        start(c);
        receive(c, {}); // sends the first handshake record, or the hello
    });
}

Result<void> Server::greet(const ConnectionRef& c) {
    if (c->tls && c->tls->remote_member() == 0)
        return Error{Errc::denied, 0, "a client certificate cannot act as a peer"};
    if (c->tls && c->dialled && c->tls->remote_member() != c->member) {
        return Error{
            Errc::denied, 0, "the certificate is not that of member " + std::to_string(c->member)};
    }
    c->greeted = true;
    node_->write_hello(c->output);
    queue(c);
    return {};
}

/// A member that listens on loopback by accident still joins, because it dials its peers.
void Server::note_remote_peer(const Connection& c) {
    if (loopback_name_.empty()) return;
    const wire::NodeConfig& self = *cluster_.find(options_.id);
    std::error_code error;
    const Tcp::endpoint remote = c.socket.remote_endpoint(error);
    if (error || remote.address().is_loopback()) return;
    hidden_from_clients_ =
        wire::parse_address(self.client)->host == wire::parse_address(self.peer)->host;
}

Result<void> Server::on_peer_frame(const ConnectionRef& c, const wire::Frame& frame) {
    using Kind = wire::FrameKind;
    if (c->introduced && (frame.kind == Kind::message || frame.kind == Kind::ping))
        return node_->on_peer_frame(c->id, frame);
    if (c->introduced || frame.kind != Kind::hello)
        return Error{Errc::format, 0, "unexpected kind of frame on the peer port"};
    PROMTACT_TRY_ASSIGN(
        c->member, node_->on_hello(frame, c->tls ? c->tls->remote_member() : c->member));
    c->introduced = true;
    std::error_code ignored; // the next read fails too
    const Tcp::endpoint remote = c->socket.remote_endpoint(ignored);
    node_->on_peer_opened(
        c->id, {c->member, c->dialled, remote.address().to_string(), remote.port()});
    // Admission waits for this answer, so do not leave it to a later tick.
    Link& link = links_[c->member];
    if (!link.dialled && !link.accepted && node_->peers().contains(c->member))
        dial(c->member, link);
    return {};
}

void Server::refuse_peer(ConnectionId connection, const Error& why, const wire::Bytes& frames) {
    const ConnectionRef c = connections_.at(connection);
    c->output.insert(c->output.end(), frames.begin(), frames.end());
    if (!c->ending) fail(c, why);
}

void Server::admit_peer(ConnectionId connection) {
    const ConnectionRef c = connections_.at(connection);
    PROMTACT_ASSERT(c->introduced);
    PROMTACT_ASSERT(!c->established);
    if (!connected(c->member))
        log_event(LogLevel::info, "peer connected", {{"node", options_.id}, {"peer", c->member}});
    links_[c->member].problem.clear();
    links_[c->member].next_report.reset();
    establish(*c);
    note_remote_peer(*c);
    c->progress = now_;
    if (c->dialled) return;
    if (const ConnectionRef old = std::exchange(links_[c->member].accepted, c)) close(old);
}

void Server::unlink(const ConnectionRef& c, std::string_view why) {
    ++stats_.peer_errors;
    if (c->member == 0) return;
    node_->on_peer_closed(c->id);
    Link& link = links_.at(c->member);
    if (c->dialled && !connected(c->member) && !c->established) {
        link.problem = why.substr(0, 256);
        std::ranges::replace_if(
            link.problem, [](unsigned char b) { return b < ' '; }, ' ');
        if (link.address.find(link.dialling) == std::string::npos)
            link.problem += " (resolved to " + link.dialling + ")";
    }
    if (link.dialled == c) link.dialled.reset();
    if (link.accepted == c) link.accepted.reset();
    if (c->established && !connected(c->member)) {
        log_event(
            LogLevel::warn, "peer disconnected",
            {{"node", options_.id}, {"peer", c->member}, {"reason", why}});
    }
}

} // namespace promtact::service
