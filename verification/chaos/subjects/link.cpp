// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <string>

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "link_internal.hpp"

namespace promtact::subject {
namespace {

sockaddr_in endpoint(in_addr address, std::uint16_t port) {
    return {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = address, .sin_zero = {}};
}

const sockaddr* generic(const sockaddr_in& address) {
    return static_cast<const sockaddr*>(static_cast<const void*>(&address));
}

void set_option(const UniqueFd& socket, int level, int name, int value) {
    ::setsockopt(socket.get(), level, name, &value, sizeof value);
}

} // namespace

Result<UniqueFd> listen_on(in_addr address, std::uint16_t port, int type) {
    UniqueFd socket(::socket(AF_INET, type | SOCK_NONBLOCK, 0));
    set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    if (::bind(socket.get(), generic(endpoint(address, port)), sizeof(sockaddr_in)) != 0 ||
        (type == SOCK_STREAM && ::listen(socket.get(), 128) != 0)) {
        return Error::from_errno(errno, "listen on port " + std::to_string(port));
    }
    return socket;
}

void send_datagram(const UniqueFd& socket, in_addr to, const wire::Bytes& bytes) {
    ::sendto(
        socket.get(), bytes.data(), bytes.size(), 0, generic(endpoint(to, peer_port)),
        sizeof(sockaddr_in));
}

Link Link::dial(in_addr address, std::uint16_t port) {
    Link link{.socket = UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0))};
    set_option(link.socket, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(link.socket, IPPROTO_TCP, TCP_USER_TIMEOUT, 1000); // bounds the backoff
    const int result =
        ::connect(link.socket.get(), generic(endpoint(address, port)), sizeof(sockaddr_in));
    if (result != 0 && errno != EINPROGRESS) link.close(errno);
    return link;
}

void Link::send(const wire::Bytes& frame) {
    if (socket) output.insert(output.end(), frame.begin(), frame.end());
}

void Link::flush() {
    if (!socket || output.empty()) return;
    const ssize_t sent = ::send(socket.get(), output.data(), output.size(), MSG_NOSIGNAL);
    if (sent > 0) output.erase(output.begin(), output.begin() + sent);
    if (sent < 0 && errno != EAGAIN) close(errno);
}

std::vector<Received> Link::receive() {
    std::vector<Received> frames;
    if (!socket) return frames;
    std::array<std::byte, 16384> buffer;
    const ssize_t size = ::recv(socket.get(), buffer.data(), buffer.size(), 0);
    if (size > 0) input.insert(input.end(), buffer.begin(), buffer.begin() + size);
    if (size == 0) close(EPIPE);
    if (size < 0 && errno != EAGAIN) close(errno);
    while (!input.empty()) {
        const auto parsed = wire::parse_frame(input);
        if (!parsed) close(EBADMSG);
        if (!parsed || !*parsed) break;
        const wire::Frame frame = **parsed;
        frames.push_back({frame.kind, {frame.payload.begin(), frame.payload.end()}});
        input.erase(input.begin(), input.begin() + static_cast<std::ptrdiff_t>(frame.size()));
    }
    return frames;
}

short Link::events() const {
    return output.empty() ? POLLIN : POLLIN | POLLOUT;
}

void Link::close(int why) {
    socket.reset();
    error = why;
}

} // namespace promtact::subject
