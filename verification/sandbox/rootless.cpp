// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <csignal>
#include <cstdio>

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/sandbox/pid_namespace.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace rootless {
namespace {

namespace fs = std::filesystem;

bool entered = false;

[[noreturn]] void relay(pid_t child, const sigset_t& signals) {
    int status = 0;
    while (::waitpid(child, &status, WNOHANG) != child) {
        const int signal = ::sigwaitinfo(&signals, nullptr);
        if (signal > 0 && signal != SIGCHLD) ::kill(child, signal);
    }
    ::_exit(exit_code_of(status));
}

Result<void> write_own(const std::string& name, const std::string& text) {
    const std::string path = "/proc/self/" + name;
    const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (!file) return Error::from_errno(errno, "open " + path);
    return write_all(file.get(), bytes_of(text), path);
}

// The parent directory belongs to the real root, so a tmpfs with the same entries covers it.
Result<void> add_directory(const fs::path& path) {
    if (file_kind(path) == FileKind::directory) return {};
    const fs::path parent = path.parent_path();
    const UniqueFd covered(::open(parent.c_str(), O_PATH | O_CLOEXEC));
    if (::mount("promtact", parent.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") != 0 ||
        ::mkdir(path.c_str(), 0755) != 0) {
        return Error::from_errno(errno, "create " + path.string());
    }
    for (const std::string& name : list_directory(descriptor_path(covered)).value_or({})) {
        const fs::path from = descriptor_path(covered) / name;
        const fs::path to = parent / name;
        std::error_code ignored; // entries come and go
        if (fs::is_symlink(from, ignored)) {
            fs::copy_symlink(from, to, ignored);
            continue;
        }
        fs::is_directory(from, ignored) ? ::mkdir(to.c_str(), 0755)
                                        : ::mknod(to.c_str(), S_IFREG, 0);
        ::mount(from.c_str(), to.c_str(), nullptr, MS_BIND | MS_REC, nullptr);
    }
    return {};
}

// What the new namespaces hide.
struct Caller {
    uid_t user = ::geteuid();
    gid_t group = ::getegid();
    std::string first_pid = pid_base();
    UniqueFd process{static_cast<int>(::syscall(SYS_pidfd_open, ::getpid(), 0))};
};

// Runs as init, and returns in its child: an init would ignore fatal signals.
Result<void> set_up(const Caller& caller, const fs::path& mount_point, const sigset_t& signals) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::setsid(); // so that Ctrl-C arrives once, through the caller
    pollfd ended{caller.process.get(), POLLIN, 0};
    if (::poll(&ended, 1, 0) > 0) ::_exit(128 + SIGKILL);
    PROMTACT_TRY(write_own("setgroups", "deny"));
    PROMTACT_TRY(write_own("uid_map", "0 " + std::to_string(caller.user) + " 1"));
    PROMTACT_TRY(write_own("gid_map", "0 " + std::to_string(caller.group) + " 1"));
    if (const int error = prepare_init(caller.first_pid); error != 0)
        return Error::from_errno(error, "mount /proc");
    PROMTACT_TRY(add_directory(mount_point));
    const pid_t child = ::fork();
    if (child < 0) return Error::from_errno(errno, "fork");
    if (child > 0) relay(child, signals);
    entered = true;
    return {};
}

} // namespace
} // namespace rootless

Result<void> become_rootless(const std::filesystem::path& mount_point) {
    PROMTACT_ASSERT(!is_rootless());
    const rootless::Caller caller;
    sigset_t signals;
    sigset_t before;
    ::sigemptyset(&signals);
    for (const int signal : {SIGCHLD, SIGINT, SIGTERM})
        ::sigaddset(&signals, signal);
    static_cast<void>(std::signal(SIGCHLD, SIG_DFL));
    static_cast<void>(std::fflush(nullptr));
    ::pthread_sigmask(SIG_BLOCK, &signals, &before);
    // unshare() would refuse a process with a sanitizer's background thread.
    constexpr long flags = CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET | SIGCHLD;
    const auto init = static_cast<pid_t>(::syscall(SYS_clone, flags, 0L, 0L, 0L, 0L));
    if (init > 0) rootless::relay(init, signals);
    Result<void> ready = init == 0 ? rootless::set_up(caller, mount_point, signals)
                                   : Error::from_errno(errno, "create a user namespace");
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return ready;
}

bool is_rootless() noexcept {
    return rootless::entered;
}

} // namespace promtact::sandbox
