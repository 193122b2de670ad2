// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>

#include <promtact/http/responder.hpp>

#include "metrics_server_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::size_t clients_max = 16;

} // namespace

Result<std::string> MetricsServer::listen(const std::string& address) {
    PROMTACT_ASSERT(!listener_);
    PROMTACT_TRY_ASSIGN(const std::vector<peer::Address> addresses, peer::resolve(address));
    peer::Address bound = addresses.front();
    PROMTACT_TRY_ASSIGN(UniqueFd socket, peer::stream_socket(bound));
    if (::bind(socket.get(), bound.raw(), bound.size) != 0 || ::listen(socket.get(), 64) != 0 ||
        ::getsockname(socket.get(), bound.raw(), &bound.size) != 0)
        return Error::from_errno(errno, "listen on " + address);
    listener_ = std::move(socket);
    return bound.text();
}

bool MetricsServer::advance(Client& client, const std::function<std::string()>& metrics) {
    const int fd = client.socket.get();
    if (client.unsent.empty()) {
        std::array<char, 2048> buffer{};
        const ssize_t got = ::recv(fd, buffer.data(), buffer.size(), 0);
        if (got <= 0) return got < 0 && peer::try_again();
        client.request.append(buffer.data(), static_cast<std::size_t>(got));
        auto response = http::respond(client.request, [&metrics](std::string_view path) {
            return path == "/metrics" ? http::Page{"200 OK", metrics()}
                                      : http::Page{"404 Not Found", "there is only /metrics\n"};
        });
        if (!response) return true;
        client.unsent = std::move(*response);
    }
    const ssize_t sent = ::send(fd, client.unsent.data(), client.unsent.size(), MSG_NOSIGNAL);
    if (sent < 0) return peer::try_again();
    return !client.unsent.erase(0, static_cast<std::size_t>(sent)).empty();
}

void MetricsServer::serve(peer::Time deadline, const std::function<std::string()>& metrics) {
    std::vector<pollfd> polled{{listener_.get(), POLLIN, 0}};
    for (const Client& client : clients_) {
        const short events = client.unsent.empty() ? POLLIN : POLLOUT;
        polled.push_back({client.socket.get(), events, 0});
    }
    if (!peer::wait_until(polled, deadline)) return;
    for (Client& client : clients_)
        if (!advance(client, metrics)) client.socket.reset();
    std::erase_if(clients_, [](const Client& client) { return !client.socket; });
    UniqueFd socket{::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)};
    if (!socket) return;
    if (clients_.size() == clients_max) clients_.erase(clients_.begin());
    clients_.push_back({std::move(socket)});
}

} // namespace promtact::gates::stalls
