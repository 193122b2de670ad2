// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <thread>
#include <vector>

#include <promtact/base/bytes.hpp>
#include <promtact/base/text.hpp>
#include <promtact/peer/listener.hpp>

#include "pattern_internal.hpp"
#include "responder_internal.hpp"

namespace promtact::gates {
namespace peer {
namespace {

constexpr std::size_t connections_max = 64;
constexpr std::chrono::seconds greeting_timeout{5};
constexpr std::chrono::seconds idle_timeout{120}; // also the longest bulk transfer
constexpr std::chrono::milliseconds stop_interval{100};
constexpr int batch_max = 512; // per socket and turn, so that no client starves another

struct Connection {
    UniqueFd fd{};
    Time deadline{};
    Conversation conversation{};
    Frame frame{};
    std::size_t filled = 0;
    std::uint64_t streamed = 0; // bytes of its bulk transfer
    bool altered = false;       // the client has been told
    Address prober{};           // the source of its last probe
};

struct Sockets {
    UniqueFd stream{};
    UniqueFd datagrams{};
    Address address{};
};

Result<Sockets> bind_both(const Address& address) {
    Sockets sockets;
    PROMTACT_TRY_ASSIGN(sockets.stream, stream_socket(address));
    PROMTACT_TRY_ASSIGN(sockets.datagrams, datagram_socket(address));
    Address& bound = sockets.address;
    if (::bind(sockets.stream.get(), address.raw(), address.size) != 0 ||
        ::getsockname(sockets.stream.get(), bound.raw(), &bound.size) != 0 ||
        ::bind(sockets.datagrams.get(), bound.raw(), bound.size) != 0 ||
        ::listen(sockets.stream.get(), connections_max) != 0)
        return Error::from_errno(errno, "listen on " + address.text());
    return sockets;
}

// Debian's /etc/hosts maps the host's own name to 127.0.1.1, where no peer could reach it.
Result<Address> address_to_bind(const std::string& text) {
    PROMTACT_TRY_ASSIGN(const std::vector<Address> addresses, resolve(text));
    for (const Address& address : addresses) {
        const std::string numeric = address.text();
        if (!numeric.starts_with("127.") && !numeric.starts_with("[::1]")) return address;
    }
    PROMTACT_TRY_ASSIGN(const HostPort split, split_address(text));
    const std::string& host = split.host;
    if (host == "localhost" || host.starts_with("127.") || host.find(':') != std::string::npos)
        return addresses.front();
    // Any other loopback address was chosen on purpose.
    const std::string first = addresses.front().text();
    if (first.starts_with("127.") && !first.starts_with("127.0.1.1:") &&
        !first.starts_with("127.0.0.1:"))
        return addresses.front();
    return Error{
        Errc::invalid_argument, 0,
        host + " resolves here to the loopback address " + first +
            ", which no peer can reach; give this host's IP address"};
}

Result<Token> random_token() {
    Token token{};
    for (std::size_t at = 0; at < token.size(); at += 8) {
        PROMTACT_TRY_ASSIGN(const std::uint64_t part, random_id());
        store_le<std::uint64_t>(token, at, part);
    }
    return token;
}

class Server {
  public:
    Server(const Sockets& sockets, const Token& token, Responder responder)
        : sockets_(sockets), token_(token), responder_(std::move(responder)) {}

    void turn(Time deadline) {
        std::vector<pollfd> polled{
            {sockets_.datagrams.get(), POLLIN, 0}, {sockets_.stream.get(), POLLIN, 0}};
        for (const Connection& connection : connections_) {
            const bool sends = connection.conversation.mode == Conversation::Mode::download;
            polled.push_back({connection.fd.get(), sends ? short{POLLOUT} : short{POLLIN}, 0});
        }
        static_cast<void>(wait_until(polled, deadline));
        if (polled[0].revents != 0) echo_probes();
        for (std::size_t i = 0; i < connections_.size(); ++i) {
            Connection& connection = connections_[i];
            const bool alive = polled[i + 2].revents == 0 || advance(connection);
            if (alive && now() < connection.deadline) continue;
            responder_.disconnected(connection.conversation, now());
            connection.fd.reset();
        }
        std::erase_if(connections_, [](const Connection& connection) { return !connection.fd; });
        if (polled[1].revents != 0) accept_one();
    }

  private:
    // The reply is exactly as long as the probe, so the listener amplifies nothing.
    void echo_probes() {
        const int fd = sockets_.datagrams.get();
        for (int i = 0; i < batch_max; ++i) {
            Address from;
            const ssize_t got =
                ::recvfrom(fd, packet_.data(), packet_.size(), 0, from.raw(), &from.size);
            if (got < 0) return;
            const std::span<std::byte> packet(packet_.data(), static_cast<std::size_t>(got));
            const std::optional<Message> probe = decode(packet, token_);
            if (!probe) {
                count_altered_probe(from);
                continue;
            }
            for (Connection& connection : connections_) {
                auto reply = Responder::echo(connection.conversation, *probe);
                if (!reply) continue;
                if (!padding_is_intact(packet, probe->number)) ++reply->values[1];
                connection.deadline = now() + idle_timeout;
                connection.prober = from;
                std::ranges::copy(encode(*reply, token_), packet.begin());
                pad_probe(packet, probe->number);
                static_cast<void>(
                    ::sendto(fd, packet.data(), packet.size(), 0, from.raw(), from.size));
                break;
            }
        }
    }

    // Nothing in an invalid packet can be trusted, so only its source says whose it is.
    void count_altered_probe(const Address& from) {
        for (Connection& connection : connections_) {
            if (connection.prober.size == from.size &&
                std::memcmp(connection.prober.raw(), from.raw(), from.size) == 0)
                ++connection.conversation.altered_probes;
        }
    }

    // Only a client that has shown the token is told, and only once.
    void report_altered(Connection& connection) {
        if (connection.conversation.mode == Conversation::Mode::greeting || connection.altered)
            return;
        connection.altered = true;
        const Frame frame = encode(Responder::altered(connection.conversation), token_);
        static_cast<void>(::send(connection.fd.get(), frame.data(), frame.size(), MSG_NOSIGNAL));
    }

    // False if the connection is to be closed.
    bool advance(Connection& connection) {
        const int fd = connection.fd.get();
        ssize_t moved = 0;
        if (connection.conversation.mode == Conversation::Mode::upload) {
            moved = ::recv(fd, uploaded_.data(), uploaded_.size(), 0);
            if (moved > 0 && !matches_pattern(
                                 std::span(uploaded_).first(static_cast<std::size_t>(moved)),
                                 connection.streamed))
                report_altered(connection);
        } else if (connection.conversation.mode == Conversation::Mode::download) {
            moved = ::send(fd, pattern_at(connection.streamed).data(), pattern_bytes, MSG_NOSIGNAL);
        } else {
            return answer_requests(connection);
        }
        if (moved > 0) connection.streamed += static_cast<std::uint64_t>(moved);
        return moved > 0 || (moved < 0 && try_again());
    }

    bool answer_requests(Connection& connection) {
        const int fd = connection.fd.get();
        Conversation& conversation = connection.conversation;
        for (int i = 0; i < batch_max && conversation.mode <= Conversation::Mode::requests; ++i) {
            const auto rest = std::span(connection.frame).subspan(connection.filled);
            const ssize_t got = ::recv(fd, rest.data(), rest.size(), 0);
            if (got <= 0) return got < 0 && try_again();
            connection.filled += static_cast<std::size_t>(got);
            if (connection.filled < message_bytes) return true;
            connection.filled = 0;
            const std::optional<Message> request = decode(connection.frame, token_);
            if (!request) {
                report_altered(connection);
                return false;
            }
            if (request->kind == Kind::status) conversation.mtu = route_mtu(fd, sockets_.address);
            const std::optional<Message> reply = responder_.answer(conversation, *request, now());
            if (!reply) return false;
            connection.deadline = now() + idle_timeout;
            // Nothing is queued here: a client that lets the socket buffer fill is dropped.
            const Frame frame = encode(*reply, token_);
            if (::send(fd, frame.data(), frame.size(), MSG_NOSIGNAL) != ssize_t{message_bytes})
                return false;
        }
        return true;
    }

    // Connections without the token cannot crowd out those with it.
    bool evict_unauthenticated() {
        const auto oldest = std::ranges::find_if(connections_, [](const Connection& connection) {
            return connection.conversation.mode == Conversation::Mode::greeting;
        });
        if (oldest == connections_.end()) return false;
        connections_.erase(oldest);
        return true;
    }

    void accept_one() {
        UniqueFd fd(
            ::accept4(sockets_.stream.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!fd) {
            // Out of descriptors: the socket stays readable, so do not spin on it.
            if (!try_again() && errno != ECONNABORTED && !evict_unauthenticated())
                std::this_thread::sleep_for(std::chrono::milliseconds{1});
            return;
        }
        const Result<std::uint64_t> session = random_id();
        if (!session || (connections_.size() >= connections_max && !evict_unauthenticated()))
            return;
        connections_.push_back(
            {.fd = std::move(fd),
             .deadline = now() + greeting_timeout,
             .conversation = {.session = *session}});
    }

    const Sockets& sockets_;
    Token token_;
    Responder responder_;
    std::vector<Connection> connections_{};
    std::vector<std::byte> packet_ = std::vector<std::byte>(packet_bytes_max);
    std::vector<std::byte> uploaded_ = std::vector<std::byte>(pattern_bytes);
};

} // namespace
} // namespace peer

struct Listener::State {
    peer::Sockets sockets{};
    peer::Token token{};
    peer::Time end{};
};

Listener::Listener(std::unique_ptr<State> state) noexcept : state_(std::move(state)) {}
Listener::Listener(Listener&&) noexcept = default;
Listener::~Listener() = default;

Result<Listener> Listener::open(const ListenerOptions& options) {
    PROMTACT_TRY_ASSIGN(
        const peer::Token token,
        options.token.empty() ? peer::random_token() : peer::parse_token(options.token));
    PROMTACT_TRY_ASSIGN(const peer::Address address, peer::address_to_bind(options.address));
    Result<peer::Sockets> sockets = peer::bind_both(address);
    // With port 0, the port that is free for TCP may be taken for UDP.
    for (int i = 0; i < 8 && !sockets && sockets.error().sys_errno == EADDRINUSE; ++i)
        sockets = peer::bind_both(address);
    if (!sockets) return std::move(sockets).error();
    return Listener(
        std::make_unique<State>(State{std::move(*sockets), token, peer::now() + options.lifetime}));
}

Peer Listener::peer() const {
    return {.address = state_->sockets.address.text(), .token = strings::hex(state_->token)};
}

void Listener::serve(
    const std::function<bool()>& stop, const std::function<void(std::string_view)>& log) {
    peer::Server server(state_->sockets, state_->token, peer::Responder(state_->end, log));
    while (peer::now() < state_->end && !stop())
        server.turn(std::min(state_->end, peer::now() + peer::stop_interval));
}

} // namespace promtact::gates
