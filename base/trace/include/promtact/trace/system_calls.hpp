// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The native system calls that reach files, sockets or other processes, and where their arguments
// are. Tracers select calls by kind, so a new row reaches all of them.
#pragma once

#include <cstdint>
#include <span>

namespace promtact::trace {

enum class CallKind : std::uint8_t {
    // Calls that may change a name or an attribute:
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
    // Calls that only look at one:
    lookup,
    // Calls on the content of a file:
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
    // Calls on sockets:
    socket,
    bind,
    listen,
    send,
    // Calls on processes:
    signal,
    process,
    pidfd,
    ipc_get,
    ipc_use,
    set_user,
    hide,   // it may keep a tracer from the memory
    escape, // it may take the program where no tracer can follow it
};

/// The indexes of the arguments that name a file. Without `fd`, a path starts in the working
/// directory.
struct FileArgument {
    int fd = -1;
    int path = -1;
    bool follows = false; // a symbolic link at the end, unless a flag says otherwise
};

struct SystemCall {
    std::uint32_t number = 0;
    const char* name = "";
    CallKind kind = CallKind::escape;
    FileArgument file{};
    int flags = -1;        // the index of its AT_, O_ or RENAME_ flags
    FileArgument target{}; // the new name that link() or rename() gives `file`
};

/// The whole table, in which each number occurs once.
std::span<const SystemCall> system_calls();
/// Null if the table does not have it.
const SystemCall* find_system_call(std::uint64_t number);

/// The name that a call creates, changes or looks at.
inline const FileArgument& affected_file(const SystemCall& call) {
    return call.target.path >= 0 ? call.target : call.file;
}

/// The O_ flags of a call in which the thread waits; 0 if they cannot be read.
/// Requires: call.kind == CallKind::open, and `after_path` is the argument that follows its path
std::uint64_t open_flags(int thread, const SystemCall& call, std::uint64_t after_path);

} // namespace promtact::trace
