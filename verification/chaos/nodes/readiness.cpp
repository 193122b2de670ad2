// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <poll.h>
#include <sys/socket.h>

#include "readiness_internal.hpp"

namespace promtact::chaos {

Result<bool> ReadyPort::poll(const netns::Fabric& fabric, std::uint32_t id, std::uint16_t port) {
    if (open_) return true;
    const auto now = std::chrono::steady_clock::now();
    if (!connecting_) {
        const auto create = []() -> Result<UniqueFd> {
            UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
            if (!fd) return Error::from_errno(errno, "open a socket");
            return fd;
        };
        PROMTACT_TRY_ASSIGN(
            UniqueFd fd, netns::run_inside(fabric.host(netns::Fabric::clients), create));
        sockaddr_storage node{};
        const socklen_t size = fabric.address_of(id).socket_address(port, node);
        if (::connect(fd.get(), reinterpret_cast<sockaddr*>(&node), size) != 0 &&
            errno != EINPROGRESS) {
            return false;
        }
        connecting_ = std::move(fd);
        began_ = now;
    }
    pollfd done{connecting_.get(), POLLOUT, 0};
    const bool ended = ::poll(&done, 1, 0) > 0;
    int error = 0;
    socklen_t length = sizeof error;
    if (ended) ::getsockopt(connecting_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    open_ = ended && (error == 0 || error == ECONNRESET || error == EPIPE); // accepted, then closed
    // A new connection sends its SYN sooner than TCP would send a lost one again.
    if (ended || now - began_ > std::chrono::milliseconds(500)) connecting_.reset();
    return open_;
}

void ReadyCommand::abandon() {
    for (Attempt& attempt : attempts_)
        attempt.process.send_kill();
    abandoned_.splice(abandoned_.end(), attempts_);
    last_exit_.reset();
}

Result<bool> ReadyCommand::poll(
    const netns::Namespace& where, const process::Options& program,
    std::chrono::nanoseconds timeout, const std::function<int()>& inside) {
    constexpr int attempts_max = 8;
    abandoned_.remove_if([](Attempt& one) { return one.process.exit_code().has_value(); });
    for (auto attempt = attempts_.begin(); attempt != attempts_.end();) {
        const std::optional<int> code = attempt->process.exit_code();
        if (code == 0) {
            abandon();
            return true;
        }
        if (code) last_exit_ = code;
        attempt = code ? attempts_.erase(attempt) : std::next(attempt);
    }
    const auto now = std::chrono::steady_clock::now();
    if (!attempts_.empty() && now - attempts_.back().began < timeout / attempts_max) return false;
    if (std::ssize(attempts_) == attempts_max) {
        attempts_.front().process.send_kill();
        abandoned_.splice(abandoned_.end(), attempts_, attempts_.begin());
    }
    PROMTACT_TRY_ASSIGN(
        sandbox::Sandbox started, sandbox::Sandbox::start(where, program, -1, inside));
    attempts_.push_back({std::move(started), now});
    return false;
}

std::string ReadyCommand::outcome() const {
    return last_exit_ ? sandbox::describe_exit(*last_exit_) : "has not finished";
}

} // namespace promtact::chaos
