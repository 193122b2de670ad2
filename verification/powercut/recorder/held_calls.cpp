// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <climits>
#include <fmt/format.h>

#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>

#include "held_calls_internal.hpp"

namespace promtact::posix {
namespace {

// A message with room for one descriptor.
struct FdMessage {
    FdMessage() {
        header.msg_iov = &data;
        header.msg_iovlen = 1;
        header.msg_control = control.data();
        header.msg_controllen = control.size();
    }
    FdMessage(const FdMessage&) = delete;
    FdMessage& operator=(const FdMessage&) = delete;

    char byte = 0;
    iovec data{&byte, 1};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
    msghdr header{};
};

} // namespace

int send_listener(const UniqueFd& socket, int listener) noexcept {
    if (listener < 0) return errno;
    FdMessage message;
    cmsghdr* rights = CMSG_FIRSTHDR(&message.header);
    rights->cmsg_len = CMSG_LEN(sizeof listener);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    std::memcpy(CMSG_DATA(rights), &listener, sizeof listener);
    return ::sendmsg(socket.get(), &message.header, 0) == 1 ? 0 : errno;
}

UniqueFd receive_listener(const UniqueFd& socket) {
    FdMessage message;
    if (::recvmsg(socket.get(), &message.header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != 1) return {};
    const cmsghdr* rights = CMSG_FIRSTHDR(&message.header);
    int listener = -1;
    if (rights != nullptr) std::memcpy(&listener, CMSG_DATA(rights), sizeof listener);
    return UniqueFd(listener);
}

void respond(const UniqueFd& listener, std::uint64_t id, std::optional<std::int64_t> result) {
    const std::int64_t value = result.value_or(0);
    seccomp_notif_resp response{
        id, std::max<std::int64_t>(value, 0), static_cast<int>(std::min<std::int64_t>(value, 0)),
        result ? 0U : unsigned{SECCOMP_USER_NOTIF_FLAG_CONTINUE}};
    ::ioctl(listener.get(), SECCOMP_IOCTL_NOTIF_SEND, &response); // fails if the caller was killed
}

std::uint64_t open_flags(const seccomp_notif& call) {
    if (call.data.nr != SYS_openat2) return call.data.args[call.data.nr == SYS_openat ? 2 : 1];
    std::uint64_t flags = 0; // the first field of struct open_how
    const iovec ours{&flags, sizeof flags};
    const iovec theirs{reinterpret_cast<void*>(call.data.args[2]), sizeof flags};
    ::process_vm_readv(static_cast<pid_t>(call.pid), &ours, 1, &theirs, 1, 0);
    return flags;
}

std::string opened_path(const seccomp_notif& call) {
    const bool at = call.data.nr == SYS_openat || call.data.nr == SYS_openat2;
    std::array<char, PATH_MAX + 1> path{};
    const iovec ours{path.data(), PATH_MAX};
    const iovec theirs{reinterpret_cast<void*>(call.data.args[at ? 1 : 0]), PATH_MAX};
    // The count is short if the next page is not mapped.
    if (::process_vm_readv(static_cast<pid_t>(call.pid), &ours, 1, &theirs, 1, 0) <= 0) return "";
    if (path[0] == '/') return fmt::format("/proc/{}/root{}", call.pid, path.data());
    if (at && static_cast<int>(call.data.args[0]) != AT_FDCWD)
        return fmt::format("{}/{}", descriptor_path(call), path.data());
    return fmt::format("/proc/{}/cwd/{}", call.pid, path.data());
}

std::string descriptor_path(const seccomp_notif& call) {
    return fmt::format("/proc/{}/fd/{}", call.pid, static_cast<int>(call.data.args[0]));
}

std::optional<Descriptor> descriptor_of(const seccomp_notif& call) {
    const std::string path =
        fmt::format("/proc/{}/fdinfo/{}", call.pid, static_cast<int>(call.data.args[0]));
    const std::string text = read_text_file(path, Bytes{1U << 20}).value_or("");
    std::uint64_t position = 0;
    unsigned flags = 0;
    if (std::sscanf(text.c_str(), "pos: %" SCNu64 " flags: %o", &position, &flags) != 2)
        return std::nullopt;
    return Descriptor{position, static_cast<int>(flags)};
}

bool is_only_descriptor(const seccomp_notif& call) {
    std::error_code closed;
    const std::filesystem::path link = descriptor_path(call);
    const std::filesystem::path file = std::filesystem::read_symlink(link, closed);
    const auto same = [&](const std::string& number) {
        return std::filesystem::read_symlink(link.parent_path() / number, closed) == file;
    };
    const auto all = list_directory(link.parent_path());
    return all && std::ranges::count_if(*all, same) == 1;
}

void disable_descriptor(const UniqueFd& listener, const seccomp_notif& call) {
    const UniqueFd unusable(::open("/dev/null", O_ACCMODE | O_CLOEXEC));
    seccomp_notif_addfd replacement{
        call.id, SECCOMP_ADDFD_FLAG_SETFD, static_cast<std::uint32_t>(unusable.get()),
        static_cast<std::uint32_t>(call.data.args[0]), O_CLOEXEC};
    ::ioctl(listener.get(), SECCOMP_IOCTL_NOTIF_ADDFD, &replacement);
}

bool is_disabled(const seccomp_notif& call) {
    return (descriptor_of(call).value_or(Descriptor{}).flags & O_ACCMODE) == O_ACCMODE;
}

std::optional<Transfer> transfer_of(const seccomp_notif& call) {
    const auto is = [&](int read, int write) {
        return call.data.nr == read || call.data.nr == write;
    };
    const auto& arguments = call.data.args;
    const bool has_flags = is(SYS_preadv2, SYS_pwritev2);
    const std::optional<Descriptor> file = descriptor_of(call);
    if (!file || (has_flags && static_cast<int>(arguments[5]) != 0)) return std::nullopt;
    const bool moves = is(SYS_read, SYS_write) || is(SYS_readv, SYS_writev) ||
                       (has_flags && arguments[3] == UINT64_MAX);
    Transfer transfer{
        .offset = moves ? file->position : arguments[3],
        .moves_position = moves,
        .flags = file->flags};
    void* address = reinterpret_cast<void*>(arguments[1]);
    if (is(SYS_read, SYS_write) || is(SYS_pread64, SYS_pwrite64)) {
        transfer.buffers.push_back({address, arguments[2]});
    } else {
        if (arguments[2] > IOV_MAX) return std::nullopt;
        transfer.buffers.resize(arguments[2]);
        const iovec ours{transfer.buffers.data(), transfer.buffers.size() * sizeof(iovec)};
        const iovec theirs{address, ours.iov_len};
        const ssize_t got =
            ::process_vm_readv(static_cast<pid_t>(call.pid), &ours, 1, &theirs, 1, 0);
        if (got != static_cast<ssize_t>(ours.iov_len)) return std::nullopt;
    }
    for (const iovec& buffer : transfer.buffers)
        transfer.length += buffer.iov_len;
    return transfer;
}

} // namespace promtact::posix
