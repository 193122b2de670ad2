// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>

#include <promtact/base/seccomp_filter.hpp>

#include "call_table_internal.hpp"

namespace promtact::posix::traced {
namespace {

constexpr long fchmodat2_number = 452;
constexpr std::uint32_t last_known_number = 462; // mseal; the next ones change attributes

constexpr auto rules = std::to_array<Rule>({
    {SYS_write, "write", Kind::write, {0}}, {SYS_pwrite64, "pwrite64", Kind::write, {0}},
        {SYS_writev, "writev", Kind::write, {0}}, {SYS_pwritev, "pwritev", Kind::write, {0}},
        {SYS_pwritev2, "pwritev2", Kind::write, {0}}, {SYS_read, "read", Kind::read, {0}},
        {SYS_pread64, "pread64", Kind::read, {0}}, {SYS_readv, "readv", Kind::read, {0}},
        {SYS_preadv, "preadv", Kind::read, {0}}, {SYS_preadv2, "preadv2", Kind::read, {0}},
        {SYS_fsync, "fsync", Kind::fsync, {0}}, {SYS_fdatasync, "fdatasync", Kind::fsync, {0}},
        {SYS_openat, "openat", Kind::open, {0, 1, true}, 2},
        {SYS_openat2, "openat2", Kind::open, {0, 1, true}}, {SYS_close, "close", Kind::close, {0}},
        {SYS_mmap, "mmap", Kind::mmap, {4}}, {SYS_mprotect, "mprotect", Kind::mprotect},
        {SYS_pkey_mprotect, "pkey_mprotect", Kind::mprotect}, {SYS_msync, "msync", Kind::msync},
        {SYS_sync, "sync", Kind::sync_all}, {SYS_syncfs, "syncfs", Kind::sync_all, {0}},
        {SYS_sync_file_range, "sync_file_range", Kind::write_back, {0}},
        {SYS_sendfile, "sendfile", Kind::copy, {0}}, {SYS_splice, "splice", Kind::copy, {2}},
        {SYS_copy_file_range, "copy_file_range", Kind::copy, {2}},
        {SYS_fallocate, "fallocate", Kind::fallocate, {0}},
        {SYS_getdents64, "getdents64", Kind::list, {0}}, {SYS_io_submit, "io_submit", Kind::submit},
        {SYS_mkdirat, "mkdirat", Kind::mkdir, {0, 1}},
        {SYS_mknodat, "mknodat", Kind::mknod, {0, 1}},
        {SYS_symlinkat, "symlinkat", Kind::symlink, {1, 2}},
        {SYS_linkat, "linkat", Kind::link, {0, 1}, 4, {2, 3}},
        {SYS_unlinkat, "unlinkat", Kind::unlink, {0, 1}, 2},
        {SYS_renameat, "renameat", Kind::rename, {0, 1}, -1, {2, 3}},
        {SYS_renameat2, "renameat2", Kind::rename, {0, 1}, 4, {2, 3}},
        {SYS_fchmod, "fchmod", Kind::chmod, {0}},
        {SYS_fchmodat, "fchmodat", Kind::chmod, {0, 1, true}},
        {fchmodat2_number, "fchmodat2", Kind::chmod, {0, 1, true}, 3},
        {SYS_fchown, "fchown", Kind::chown, {0}},
        {SYS_fchownat, "fchownat", Kind::chown, {0, 1, true}, 4},
        {SYS_utimensat, "utimensat", Kind::set_time, {0, 1, true}, 3},
        {SYS_setxattr, "setxattr", Kind::set_xattr, {-1, 0, true}},
        {SYS_lsetxattr, "lsetxattr", Kind::set_xattr, {-1, 0}},
        {SYS_fsetxattr, "fsetxattr", Kind::set_xattr, {0}},
        {SYS_removexattr, "removexattr", Kind::remove_xattr, {-1, 0, true}},
        {SYS_lremovexattr, "lremovexattr", Kind::remove_xattr, {-1, 0}},
        {SYS_fremovexattr, "fremovexattr", Kind::remove_xattr, {0}},
        {SYS_truncate, "truncate", Kind::truncate, {-1, 0, true}},
        {SYS_ftruncate, "ftruncate", Kind::truncate, {0}}, {SYS_ioctl, "ioctl", Kind::ioctl, {0}},
        {SYS_newfstatat, "newfstatat", Kind::lookup, {0, 1, true}, 3},
        {SYS_statx, "statx", Kind::lookup, {0, 1, true}, 2},
        {SYS_faccessat, "faccessat", Kind::lookup, {0, 1, true}},
        {SYS_faccessat2, "faccessat2", Kind::lookup, {0, 1, true}, 3},
        {SYS_readlinkat, "readlinkat", Kind::lookup, {0, 1}},
        {SYS_execve, "execve", Kind::lookup, {-1, 0, true}},
        {SYS_execveat, "execveat", Kind::lookup, {0, 1, true}, 4},
        {SYS_chdir, "chdir", Kind::lookup, {-1, 0, true}}, {SYS_getcwd, "getcwd", Kind::lookup},
        {SYS_statfs, "statfs", Kind::lookup, {-1, 0, true}},
        {SYS_getxattr, "getxattr", Kind::lookup, {-1, 0, true}},
        {SYS_lgetxattr, "lgetxattr", Kind::lookup, {-1, 0}},
        {SYS_listxattr, "listxattr", Kind::lookup, {-1, 0, true}},
        {SYS_llistxattr, "llistxattr", Kind::lookup, {-1, 0}},
        {SYS_inotify_add_watch, "inotify_add_watch", Kind::lookup, {-1, 1, true}},
        {SYS_name_to_handle_at, "name_to_handle_at", Kind::lookup, {0, 1}, 4},
        {SYS_fstat, "fstat", Kind::lookup, {0}}, {SYS_flock, "flock", Kind::lookup, {0}},
        {SYS_fgetxattr, "fgetxattr", Kind::lookup, {0}},
        {SYS_flistxattr, "flistxattr", Kind::lookup, {0}},
        {SYS_setrlimit, "setrlimit", Kind::process}, {SYS_socket, "socket", Kind::socket},
        {SYS_bind, "bind", Kind::bind}, {SYS_listen, "listen", Kind::listen},
        {SYS_connect, "connect", Kind::send}, {SYS_sendto, "sendto", Kind::send},
        {SYS_sendmsg, "sendmsg", Kind::send}, {SYS_sendmmsg, "sendmmsg", Kind::send},
        {SYS_kill, "kill", Kind::signal}, {SYS_tkill, "tkill", Kind::signal},
        {SYS_tgkill, "tgkill", Kind::signal},
        {SYS_rt_sigqueueinfo, "rt_sigqueueinfo", Kind::signal},
        {SYS_rt_tgsigqueueinfo, "rt_tgsigqueueinfo", Kind::signal},
        {SYS_fcntl, "fcntl", Kind::process}, {SYS_prlimit64, "prlimit64", Kind::process},
        {SYS_setpriority, "setpriority", Kind::process},
        {SYS_ioprio_set, "ioprio_set", Kind::process},
        {SYS_sched_setaffinity, "sched_setaffinity", Kind::process},
        {SYS_sched_setscheduler, "sched_setscheduler", Kind::process},
        {SYS_sched_setparam, "sched_setparam", Kind::process},
        {SYS_sched_setattr, "sched_setattr", Kind::process},
        {SYS_process_vm_writev, "process_vm_writev", Kind::process},
        {SYS_pidfd_send_signal, "pidfd_send_signal", Kind::pidfd},
        {SYS_pidfd_getfd, "pidfd_getfd", Kind::pidfd}, {SYS_shmget, "shmget", Kind::ipc_get},
        {SYS_semget, "semget", Kind::ipc_get}, {SYS_msgget, "msgget", Kind::ipc_get},
        {SYS_shmat, "shmat", Kind::ipc_use}, {SYS_shmctl, "shmctl", Kind::ipc_use},
        {SYS_semop, "semop", Kind::ipc_use}, {SYS_semtimedop, "semtimedop", Kind::ipc_use},
        {SYS_semctl, "semctl", Kind::ipc_use}, {SYS_msgsnd, "msgsnd", Kind::ipc_use},
        {SYS_msgrcv, "msgrcv", Kind::ipc_use}, {SYS_msgctl, "msgctl", Kind::ipc_use},
        {SYS_setuid, "setuid", Kind::set_user}, {SYS_setreuid, "setreuid", Kind::set_user},
        {SYS_setresuid, "setresuid", Kind::set_user}, {SYS_setfsuid, "setfsuid", Kind::set_user},
        {SYS_prctl, "prctl", Kind::hide}, {SYS_io_uring_setup, "io_uring_setup", Kind::forbidden},
        {SYS_clone, "clone", Kind::forbidden}, {SYS_unshare, "unshare", Kind::forbidden},
        {SYS_setns, "setns", Kind::forbidden}, {SYS_chroot, "chroot", Kind::forbidden},
        {SYS_pivot_root, "pivot_root", Kind::forbidden}, {SYS_mount, "mount", Kind::forbidden},
        {SYS_umount2, "umount2", Kind::forbidden}, {SYS_ptrace, "ptrace", Kind::forbidden},
        {SYS_open_by_handle_at, "open_by_handle_at", Kind::forbidden},
        {SYS_mq_open, "mq_open", Kind::forbidden}, {SYS_mq_unlink, "mq_unlink", Kind::forbidden},
        {SYS_add_key, "add_key", Kind::forbidden}, {SYS_keyctl, "keyctl", Kind::forbidden},
#if defined(__x86_64__)
        {SYS_open, "open", Kind::open, {-1, 0, true}, 1},
        {SYS_creat, "creat", Kind::open, {-1, 0, true}}, {SYS_mkdir, "mkdir", Kind::mkdir, {-1, 0}},
        {SYS_mknod, "mknod", Kind::mknod, {-1, 0}},
        {SYS_symlink, "symlink", Kind::symlink, {-1, 1}},
        {SYS_link, "link", Kind::link, {-1, 0}, -1, {-1, 1}},
        {SYS_unlink, "unlink", Kind::unlink, {-1, 0}}, {SYS_rmdir, "rmdir", Kind::rmdir, {-1, 0}},
        {SYS_rename, "rename", Kind::rename, {-1, 0}, -1, {-1, 1}},
        {SYS_chmod, "chmod", Kind::chmod, {-1, 0, true}},
        {SYS_chown, "chown", Kind::chown, {-1, 0, true}},
        {SYS_lchown, "lchown", Kind::chown, {-1, 0}},
        {SYS_utime, "utime", Kind::set_time, {-1, 0, true}},
        {SYS_utimes, "utimes", Kind::set_time, {-1, 0, true}},
        {SYS_futimesat, "futimesat", Kind::set_time, {0, 1, true}},
        {SYS_getdents, "getdents", Kind::list, {0}},
        {SYS_stat, "stat", Kind::lookup, {-1, 0, true}},
        {SYS_lstat, "lstat", Kind::lookup, {-1, 0}},
        {SYS_access, "access", Kind::lookup, {-1, 0, true}},
        {SYS_readlink, "readlink", Kind::lookup, {-1, 0}},
#endif
});

constexpr std::array lock_commands{F_GETLK,     F_SETLK,     F_SETLKW,
                                   F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW};

constexpr sock_filter to_tracer{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_TRACE};
constexpr sock_filter allow{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW};
constexpr sock_filter absent{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | ENOSYS};

sock_filter load(std::size_t offset) {
    return {BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<std::uint32_t>(offset)};
}

sock_filter load_argument(int index) {
    return load(offsetof(seccomp_data, args) + 8 * static_cast<std::size_t>(index));
}

// The next `count` instructions run only if the comparison holds.
sock_filter when(int comparison, std::uint32_t value, std::size_t count = 1) {
    return {
        static_cast<std::uint16_t>(BPF_JMP | comparison), 0, static_cast<std::uint8_t>(count),
        value};
}

// Empty if the call stops whatever its arguments are.
std::vector<sock_filter> condition_of(const Rule& rule, const Extras& extras) {
    using Code = std::vector<sock_filter>;
    const auto any_bit = [](int index, std::uint32_t bits) {
        return Code{load_argument(index), when(BPF_JSET, bits), to_tracer, allow};
    };
    constexpr std::uint32_t escapes =
        CLONE_UNTRACED | CLONE_NEWNS | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC;
    if (rule.kind == Kind::mprotect) return any_bit(2, PROT_WRITE);
    if (rule.kind == Kind::open && rule.flags >= 0 && !extras.opens && !extras.lookups)
        return any_bit(rule.flags, O_ACCMODE | O_CREAT | O_TRUNC);
    switch (rule.number) {
    case SYS_mmap:
        return {
            load_argument(3),
            when(BPF_JSET, MAP_ANONYMOUS),
            allow,
            when(BPF_JSET, extras.reads ? MAP_SHARED | MAP_PRIVATE : MAP_SHARED),
            to_tracer,
            allow};
    case SYS_ioctl: // not those of terminals
        return {
            load_argument(1),
            {BPF_ALU | BPF_AND | BPF_K, 0, 0, 0xff00},
            when(BPF_JEQ, 'T' << 8),
            allow,
            to_tracer};
    case SYS_fcntl: {
        std::vector commands{F_SETOWN, F_SETOWN_EX};
        if (extras.lookups)
            commands.insert(commands.end(), lock_commands.begin(), lock_commands.end());
        Code code{load_argument(1)};
        for (const int command : commands) {
            code.insert(
                code.end(), {when(BPF_JEQ, static_cast<std::uint32_t>(command)), to_tracer});
        }
        code.push_back(allow);
        return code;
    }
    case SYS_prctl:
        return {load_argument(0), when(BPF_JEQ, PR_SET_DUMPABLE), to_tracer, allow};
    case SYS_io_uring_setup: // a container's errno would take precedence over a stop
        return {{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_TRAP}};
    case SYS_sendto:
        return any_bit(5, UINT32_MAX);
    case SYS_prlimit64:
        return {
            load_argument(0),
            when(BPF_JSET, UINT32_MAX),
            to_tracer,
            load_argument(1),
            when(BPF_JEQ, RLIMIT_CORE),
            to_tracer,
            allow};
    case SYS_setrlimit:
        return {load_argument(0), when(BPF_JEQ, RLIMIT_CORE), to_tracer, allow};
    case SYS_clone:
    case SYS_unshare:
        return any_bit(0, escapes);
    default:
        return {};
    }
}

} // namespace

const Rule* rule_for(std::uint64_t number) {
    const auto* rule = std::ranges::find(rules, static_cast<long>(number), &Rule::number);
    return rule == rules.end() ? nullptr : rule;
}

bool is_lock_command(int command) {
    return std::ranges::count(lock_commands, command) > 0;
}

// The kernel compiles this for each crash state, so most calls get a single instruction.
std::vector<sock_filter> filter_for(const Extras& extras) {
    std::vector<sock_filter> code{
        load(offsetof(seccomp_data, arch)),
        {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, process::native_architecture},
        to_tracer,
        load(offsetof(seccomp_data, nr)),
        when(BPF_JGT, last_known_number),
        absent,
        when(BPF_JEQ, SYS_clone3),
        absent}; // a filter cannot read its flags
    std::vector<std::uint32_t> always;
    for (const Rule& rule : rules) {
        if ((rule.kind == Kind::read && !extras.reads) ||
            (rule.kind == Kind::lookup && !extras.lookups) ||
            (rule.kind == Kind::close && !extras.closes)) {
            continue;
        }
        const auto number = static_cast<std::uint32_t>(rule.number);
        const std::vector<sock_filter> condition = condition_of(rule, extras);
        condition.empty() ? always.push_back(number)
                          : code.push_back(when(BPF_JEQ, number, condition.size()));
        code.insert(code.end(), condition.begin(), condition.end());
    }
    static_assert(rules.size() <= UINT8_MAX);
    auto to_stop = static_cast<std::uint8_t>(always.size());
    for (const std::uint32_t number : always)
        code.push_back({BPF_JMP | BPF_JEQ | BPF_K, to_stop--, 0, number});
    code.insert(code.end(), {allow, to_tracer});
    return code;
}

} // namespace promtact::posix::traced
