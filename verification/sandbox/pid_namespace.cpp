// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <atomic>
#include <csignal>

#include <fcntl.h>
#include <poll.h>
#include <sys/mount.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/magic.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/sandbox/machine.hpp>
#include <promtact/sandbox/pid_namespace.hpp>

namespace promtact::sandbox {

std::string pid_base() {
    static std::atomic<std::uint64_t> calls{0};
    static const std::uint64_t pid_max = read_number("/proc/sys/kernel/pid_max").value_or(32'768);
    constexpr std::uint64_t spacing = 1021; // a prime, so that the numbers repeat late
    return std::to_string(
        300 + (static_cast<std::uint64_t>(::getpid()) + calls++) * spacing % (pid_max / 4 * 3));
}

int prepare_init(const std::string& base) {
    struct statfs status {};
    const bool covered = ::statfs(boot_id_file, &status) == 0 && status.f_type != PROC_SUPER_MAGIC;
    const UniqueFd cover(
        covered ? ::open_tree(AT_FDCWD, boot_id_file, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC) : -1);
    if (covered && !cover) return errno;
    if (::mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) != 0)
        return errno;
    const UniqueFd last(::open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC));
    static_cast<void>(::write(last.get(), base.data(), base.size()) < 0);
    if (!covered) return 0;
    if (::move_mount(cover.get(), "", AT_FDCWD, boot_id_file, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return errno;
    return 0;
}

int protect_kernel_settings() {
    const auto own_mount = [](const char* path) {
        return ::mount(path, path, nullptr, MS_BIND | MS_REC, nullptr) == 0;
    };
    // This changes one mount, and not its file system. A user namespace may not drop the last 3.
    const auto read_only = [](const char* path) {
        constexpr auto flags = MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC;
        return ::mount(nullptr, path, nullptr, flags, nullptr) == 0;
    };
    if (!own_mount("/proc/sys/net")) return errno;
    for (const char* path : {"/proc/sys", "/proc/irq"})
        if (!(own_mount(path) && read_only(path)) && errno != ENOENT) return errno;
    // A chroot may lack /sys, or have nothing mounted there.
    return read_only("/sys") || errno == ENOENT || errno == EINVAL ? 0 : errno;
}

int exit_code_of(int status) {
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

void close_from(int first) {
    if (::syscall(SYS_close_range, first, ~0U, 0) == 0) return;
    for (int fd = first, end = ::getdtablesize(); fd < end; ++fd)
        ::syscall(SYS_close, fd);
}

// Launch's init shares errno and the sanitizers' state with a running thread, so these are raw
// calls that do not fail.
int supervise(int program, int control) {
    if (control != 0) ::syscall(SYS_dup3, control, 0, 0);
    close_from(1);
    const std::uint64_t children = 1U << (SIGCHLD - 1);
    ::syscall(SYS_rt_sigprocmask, SIG_BLOCK, &children, nullptr, sizeof children);
    const auto ended =
        static_cast<int>(::syscall(SYS_signalfd4, -1, &children, sizeof children, 0));
    std::array<pollfd, 2> events{{{0, POLLIN, 0}, {ended, POLLIN, 0}}};
    for (;;) {
        int status = 0;
        const long child = ::syscall(SYS_wait4, -1, &status, WNOHANG | WUNTRACED, nullptr);
        if (child == program && !WIFSTOPPED(status)) return exit_code_of(status);
        // Nobody could bring a command back after Ctrl-Z, since it holds the terminal.
        if (child == program && WSTOPSIG(status) == SIGTSTP) ::syscall(SYS_kill, -program, SIGCONT);
        if (child > 0 || ::syscall(SYS_ppoll, events.data(), 2, nullptr, nullptr, 0) <= 0) continue;
        signalfd_siginfo info{};
        if (events[1].revents != 0 && ::syscall(SYS_read, ended, &info, sizeof info) > 0) continue;
        std::uint8_t number = 0;
        // kill(-1) is confined to the namespace only for its init, so make sure of that.
        if (::syscall(SYS_read, 0, &number, 1) != 1 || ::syscall(SYS_getpid) != 1)
            return 128 + SIGKILL;
        ::syscall(SYS_kill, -1, number);
        ::syscall(SYS_sendto, 0, &number, 1, MSG_NOSIGNAL | MSG_DONTWAIT, nullptr, 0);
    }
}

bool signal_all(int control, int signal) {
    auto number = static_cast<char>(signal);
    return ::send(control, &number, 1, MSG_NOSIGNAL) == 1 &&
           TEMP_FAILURE_RETRY(::recv(control, &number, 1, 0)) == 1;
}

} // namespace promtact::sandbox
