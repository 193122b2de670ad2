// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The system calls at which a traced program stops, and where their arguments are.
#pragma once

#include <cstdint>
#include <vector>

#include <linux/filter.h>

namespace promtact::posix::traced {

enum class Kind : std::uint8_t {
    // handle_name_call():
    open,
    mkdir,
    mknod,
    symlink,
    link,
    unlink,
    rmdir,
    rename,
    chmod,
    chown,
    set_time,
    set_xattr,
    remove_xattr,
    truncate,
    ioctl,
    // handle_lookup():
    lookup,
    // handle_data_call():
    write,
    copy,
    fallocate,
    fsync,
    sync_all,
    write_back,
    msync,
    mmap,
    mprotect,
    read,
    close,
    list,
    submit,
    // SocketGuard:
    socket,
    bind,
    listen,
    send,
    // ProcessGuard:
    signal,
    process,
    pidfd,
    ipc_get,
    ipc_use,
    set_user,
    hide,
    forbidden,
};

/// The indexes of the arguments that name a file. Without `fd`, a path starts in the working
/// directory.
struct FileArgument {
    int fd = -1;
    int path = -1;
    bool follows = false; // a symbolic link at the end, unless a flag says otherwise
};

struct Rule {
    long number = 0;
    const char* name = "";
    Kind kind = Kind::forbidden;
    FileArgument file{};
    int flags = -1; // the index of its AT_, O_ or RENAME_ flags
    FileArgument target{};
};

/// Frequent calls that change nothing, and so are recorded only on request.
struct Extras {
    bool reads = false;
    bool opens = false;
    bool closes = false;
    bool listings = false;
    bool lookups = true; // and locks, and opens that only read; the overlay needs them all
};

/// Null for a call of the native architecture that never stops.
const Rule* rule_for(std::uint64_t number);
/// Whether this command of fcntl() takes, releases or tests a lock.
bool is_lock_command(int command);
/// Also stops every call of another architecture. Calls that are newer than the table get ENOSYS.
std::vector<sock_filter> filter_for(const Extras& extras);

} // namespace promtact::posix::traced
