// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <span>

#include <arpa/inet.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>

#include <climits>
#include <fmt/format.h>

#include "escapes_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr int no_argument = -1;

/// The numbers are those of its arguments. Without a path, the descriptor names the file.
struct FileCall {
    std::uint32_t number = 0;
    std::string_view name{};
    int descriptor = no_argument;
    int path = no_argument;
    int open_flags = no_argument;
};

constexpr auto file_calls = std::to_array<FileCall>({
    {SYS_openat, "open", 0, 1, 2}, {SYS_mkdirat, "mkdir", 0, 1}, {SYS_mknodat, "mknod", 0, 1},
        {SYS_unlinkat, "unlink", 0, 1}, {SYS_renameat, "rename", 2, 3},
        {SYS_renameat2, "rename", 2, 3}, {SYS_linkat, "link", 2, 3},
        {SYS_symlinkat, "symlink", 1, 2}, {SYS_truncate, "truncate", no_argument, 0},
        {SYS_fchmod, "fchmod", 0}, {SYS_fchmodat, "chmod", 0, 1}, {SYS_fchown, "fchown", 0},
        {SYS_fchownat, "chown", 0, 1}, {SYS_utimensat, "utimensat", 0, 1},
        {SYS_setxattr, "setxattr", no_argument, 0}, {SYS_lsetxattr, "setxattr", no_argument, 0},
        {SYS_fsetxattr, "setxattr", 0}, {SYS_removexattr, "removexattr", no_argument, 0},
        {SYS_lremovexattr, "removexattr", no_argument, 0}, {SYS_fremovexattr, "removexattr", 0},
        // Older headers lack these, which have one number on all architectures.
        {452, "chmod", 0, 1}, {463, "setxattr", 0, 1}, {466, "removexattr", 0, 1},
#if defined(__x86_64__)
        {SYS_open, "open", no_argument, 0, 1}, {SYS_creat, "creat", no_argument, 0},
        {SYS_mkdir, "mkdir", no_argument, 0}, {SYS_mknod, "mknod", no_argument, 0},
        {SYS_unlink, "unlink", no_argument, 0}, {SYS_rmdir, "rmdir", no_argument, 0},
        {SYS_rename, "rename", no_argument, 1}, {SYS_link, "link", no_argument, 1},
        {SYS_symlink, "symlink", no_argument, 1}, {SYS_chmod, "chmod", no_argument, 0},
        {SYS_chown, "chown", no_argument, 0}, {SYS_lchown, "chown", no_argument, 0},
        {SYS_utime, "utime", no_argument, 0}, {SYS_utimes, "utimes", no_argument, 0},
        {SYS_futimesat, "utimes", 0, 1},
#endif
});

/// A filter cannot see what these do. Libraries fall back to the others, as on an older kernel.
constexpr std::array<std::uint32_t, 3> opaque_calls{
    SYS_io_uring_setup, SYS_openat2, SYS_open_by_handle_at};

/// These may be opened for writing: devices without content, terminals and the name of a thread.
constexpr std::array open_to_all{
    "/dev/null",   "/dev/zero",   "/dev/tty",     "/dev/pts/*",
    "/dev/stdout", "/dev/stderr", "/dev/fd/[12]", "/proc/self/task/*/comm"};
/// SQLite's overflow of a database in memory, the semaphores of glibc and the registry of OpenMP.
constexpr std::array scratch_paths{
    "*/etilqs_*", "/dev/shm/sem.*", "/dev/shm/__KMP_REGISTERED_LIB_*"};
/// The C library tries these before it reads /etc/passwd or /etc/hosts.
constexpr std::array name_services{
    "*/nscd/socket", "/run/systemd/userdb/*", "/run/systemd/resolve/*", "*/sss/pipes/nss",
    "*/winbindd/pipe"};
constexpr std::uint16_t node_inspector_port = 9229;

bool matches_any(const std::string& path, std::span<const char* const> patterns) {
    return std::ranges::any_of(
        patterns, [&path](const char* one) { return ::fnmatch(one, path.c_str(), 0) == 0; });
}

/// The TypeScript loader tsx writes its cache from a thread that the runtime does not see.
bool is_scratch(const std::string& path) {
    return matches_any(path, scratch_paths) ||
           (path + "/").find(fmt::format("/tsx-{}/", ::geteuid())) != std::string::npos;
}

/// What cannot be read stays as it was.
template <class T>
bool read_memory(int thread, std::uint64_t address, T& value, std::size_t size = sizeof(T)) {
    const iovec ours{&value, std::min(size, sizeof value)};
    const iovec theirs{reinterpret_cast<void*>(address), ours.iov_len};
    return ::process_vm_readv(thread, &ours, 1, &theirs, 1, 0) > 0;
}

std::string path_of_call(int thread, const FileCall& call, const seccomp_data& data) {
    std::array<char, PATH_MAX + 1> text{};
    // The read ends early at a page that is not mapped.
    if (call.path != no_argument) read_memory(thread, data.args[call.path], text, PATH_MAX);
    std::filesystem::path path = text.data();
    if (path.is_absolute()) return path.lexically_normal();
    const int descriptor =
        call.descriptor == no_argument ? AT_FDCWD : static_cast<int>(data.args[call.descriptor]);
    std::error_code ignored;
    const std::filesystem::path base = std::filesystem::read_symlink(
        descriptor == AT_FDCWD ? fmt::format("/proc/{}/cwd", thread)
                               : fmt::format("/proc/{}/fd/{}", thread, descriptor),
        ignored);
    return path.empty() ? base : (base / path).lexically_normal();
}

CallKind classify_file_call(int thread, const FileCall& call, const seccomp_data& data) {
    const std::string path = path_of_call(thread, call, data);
    if (path == "/proc/promtact-confine") return ConfinementRequest::confine;
    if (path == "/proc/promtact-release") return ConfinementRequest::release;
    if (path == "/proc/promtact-suspend") return ConfinementRequest::suspend;
    const bool opens = call.open_flags != no_argument;
    if (opens && (data.args[call.open_flags] & O_TMPFILE) == O_TMPFILE) return Harmless{};
    if ((opens && matches_any(path, open_to_all)) || is_scratch(path)) return Harmless{};
    return Escape{
        fmt::format("{}()", call.name), fmt::format("of {}{}", path, opens ? " for writing" : "")};
}

/// name: of the call that binds, connects or sends to the socket address at `pointer`
CallKind classify_address(int thread, std::string name, std::uint64_t pointer, std::uint32_t size) {
    union {
        sockaddr_storage any;
        sockaddr_un local;
        sockaddr_in v4;
        sockaddr_in6 v6;
    } address{};
    if (!read_memory(thread, pointer, address, std::min<std::size_t>(size, sizeof(sockaddr_un))))
        return Escape{std::move(name), "to an address that cannot be read"};
    const int family = address.any.ss_family;
    if (family == AF_UNIX) {
        const char* text = &address.local.sun_path[0]; // `any` is longer, and ends it with a zero
        const std::string path = *text == 0 ? fmt::format("@{}", text + 1) : text;
        if (matches_any(path, name_services) || is_scratch(path)) return Probe{ENOENT};
        return Escape{std::move(name), "to " + path};
    }
    if (family != AF_INET && family != AF_INET6) return Probe{EAFNOSUPPORT};
    const bool is_v4 = family == AF_INET;
    const std::uint16_t port = ntohs(is_v4 ? address.v4.sin_port : address.v6.sin6_port);
    // Nobody listens there. Libraries use it to find out which addresses the host has.
    if (port == 0) return Probe{EADDRNOTAVAIL};
    std::array<char, INET6_ADDRSTRLEN> host{};
    const void* bytes = is_v4 ? static_cast<void*>(&address.v4.sin_addr) : &address.v6.sin6_addr;
    ::inet_ntop(family, bytes, host.data(), host.size());
    return Escape{
        std::move(name), is_v4 ? fmt::format("to {}:{}", host.data(), port)
                               : fmt::format("to [{}]:{}", host.data(), port)};
}

/// A message without an address goes to a peer that the socket had before the confinement, such as
/// a debugger, or to the other end of a pair.
CallKind classify_messages(int thread, std::uint64_t first, std::uint32_t count) {
    for (std::uint32_t i = 0; i < std::min<std::uint32_t>(count, UIO_MAXIOV); ++i) {
        msghdr message{};
        if (!read_memory(thread, first + i * sizeof(mmsghdr), message)) return Probe{EFAULT};
        if (message.msg_name == nullptr || message.msg_namelen == 0) continue;
        return classify_address(
            thread, "sendmsg()", reinterpret_cast<std::uint64_t>(message.msg_name),
            message.msg_namelen);
    }
    return Harmless{};
}

/// A socket does nothing until it is bound or connected, and that call names the target.
CallKind classify_socket(int family, int type) {
    const bool is_stream = (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_STREAM;
    if (family == AF_UNIX || family == AF_INET || (family == AF_INET6 && is_stream))
        return Harmless{};
    return Probe{EAFNOSUPPORT};
}

/// Node.js opens it when a debugger attaches to the running process.
bool is_inspector(int thread, std::uint64_t pointer) {
    sockaddr_in address{};
    return read_memory(thread, pointer, address) && address.sin_family == AF_INET &&
           ntohl(address.sin_addr.s_addr) == INADDR_LOOPBACK &&
           ntohs(address.sin_port) == node_inspector_port;
}

} // namespace

void add_escape_rules(process::SeccompFilter& filter) {
    constexpr std::uint32_t writes = O_ACCMODE | O_CREAT | O_TRUNC;
    for (const FileCall& call : file_calls) {
        if (call.open_flags == no_argument) {
            filter.trace(call.number);
        } else {
            const auto index = static_cast<std::size_t>(call.open_flags);
            filter.trace(call.number, {{.index = index, .min = 1, .mask = writes}});
        }
    }
    for (const std::uint32_t call : opaque_calls)
        filter.trace(call);
    filter.trace(SYS_setsid);
    filter.trace(SYS_setpgid);
    filter.trace(SYS_socket);
    filter.trace(SYS_bind);
    filter.trace(SYS_connect);
    filter.trace_with(SYS_sendto, 4);
    filter.trace(SYS_sendmsg, {{.index = 2, .max = 0, .mask = unfiltered_send_flag}});
    filter.trace(SYS_sendmmsg);
}

CallKind classify_call(int thread, const seccomp_data& call) {
    const auto number = static_cast<std::uint32_t>(call.nr);
    const auto low = [&call](std::size_t index) {
        return static_cast<std::uint32_t>(call.args[index]);
    };
    const auto* const file_call = std::ranges::find(file_calls, number, &FileCall::number);
    if (file_call != file_calls.end()) return classify_file_call(thread, *file_call, call);
    switch (number) {
    case SYS_setsid:
    case SYS_setpgid:
        return NewGroup{};
    case SYS_socket:
        return classify_socket(static_cast<int>(low(0)), static_cast<int>(low(1)));
    case SYS_bind:
        if (is_inspector(thread, call.args[1])) return Harmless{};
        return classify_address(thread, "bind()", call.args[1], low(2));
    case SYS_connect:
        return classify_address(thread, "connect()", call.args[1], low(2));
    case SYS_sendto:
        return classify_address(thread, "sendto()", call.args[4], low(5));
    case SYS_sendmsg:
        return classify_messages(thread, call.args[1], 1);
    case SYS_sendmmsg:
        return classify_messages(thread, call.args[1], low(2));
    default:
        PROMTACT_ASSERT(std::ranges::count(opaque_calls, number) == 1);
        return Probe{ENOSYS};
    }
}

} // namespace promtact::sim::program
