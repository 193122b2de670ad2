// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cstring>

#include <sys/socket.h>

#include <promtact/base/os/pass_descriptor.hpp>

namespace promtact {

ssize_t send_with_descriptor(
    const UniqueFd& socket, const void* data, std::size_t size, int passed, int flags) noexcept {
    iovec part{const_cast<void*>(data), size}; // NOLINT: it is only read
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof passed)> control{};
    const msghdr message{nullptr, 0, &part, 1, control.data(), passed < 0 ? 0 : control.size(), 0};
    const cmsghdr rights{CMSG_LEN(sizeof passed), SOL_SOCKET, SCM_RIGHTS};
    std::memcpy(control.data(), &rights, sizeof rights);
    std::memcpy(control.data() + CMSG_LEN(0), &passed, sizeof passed);
    return ::sendmsg(socket.get(), &message, flags);
}

ssize_t receive_with_descriptor(
    const UniqueFd& socket, void* data, std::size_t size, UniqueFd& passed, int flags) noexcept {
    iovec part{data, size};
    int fd = -1;
    // Without padding, which would have room for a second descriptor.
    alignas(cmsghdr) std::array<char, CMSG_LEN(sizeof fd)> control{};
    msghdr message{nullptr, 0, &part, 1, control.data(), control.size(), 0};
    const ssize_t got = ::recvmsg(socket.get(), &message, flags | MSG_CMSG_CLOEXEC);
    const cmsghdr* rights = got < 0 ? nullptr : CMSG_FIRSTHDR(&message);
    if (rights != nullptr && rights->cmsg_type == SCM_RIGHTS) {
        std::memcpy(&fd, CMSG_DATA(rights), sizeof fd);
        passed = UniqueFd(fd);
    }
    return got;
}

} // namespace promtact
