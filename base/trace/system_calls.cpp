// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fcntl.h>
#include <sys/syscall.h>

#include <promtact/trace/system_calls.hpp>
#include <promtact/trace/tracee.hpp>

namespace promtact::trace {
namespace {

using Kind = CallKind;

constexpr auto call_table = std::to_array<SystemCall>({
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
        {SYS_prctl, "prctl", Kind::hide}, {SYS_io_uring_setup, "io_uring_setup", Kind::escape},
        {SYS_clone, "clone", Kind::escape}, {SYS_unshare, "unshare", Kind::escape},
        {SYS_setns, "setns", Kind::escape}, {SYS_chroot, "chroot", Kind::escape},
        {SYS_pivot_root, "pivot_root", Kind::escape}, {SYS_mount, "mount", Kind::escape},
        {SYS_umount2, "umount2", Kind::escape}, {SYS_ptrace, "ptrace", Kind::escape},
        {SYS_open_by_handle_at, "open_by_handle_at", Kind::escape},
        {SYS_mq_open, "mq_open", Kind::escape}, {SYS_mq_unlink, "mq_unlink", Kind::escape},
        {SYS_add_key, "add_key", Kind::escape}, {SYS_keyctl, "keyctl", Kind::escape},
        // Older headers lack these, which have one number on all architectures.
        {452, "fchmodat2", Kind::chmod, {0, 1, true}, 3},
        {463, "setxattrat", Kind::set_xattr, {0, 1, true}, 2},
        {466, "removexattrat", Kind::remove_xattr, {0, 1, true}, 2},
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

} // namespace

std::span<const SystemCall> system_calls() {
    return call_table;
}

const SystemCall* find_system_call(std::uint64_t number) {
    const auto* call = std::ranges::find(call_table, number, &SystemCall::number);
    return call == call_table.end() ? nullptr : call;
}

std::uint64_t open_flags(int thread, const SystemCall& call, std::uint64_t after_path) {
    if (call.flags >= 0) return after_path;
    if (call.number != SYS_openat2) return O_WRONLY | O_CREAT | O_TRUNC; // creat()
    std::uint64_t flags = 0; // the first field of struct open_how
    return read_from(thread, after_path, flags) ? flags : 0;
}

} // namespace promtact::trace
