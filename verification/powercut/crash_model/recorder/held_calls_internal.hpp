// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Examines and answers a system call that waits for a seccomp listener.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <sys/syscall.h>
#include <sys/uio.h>

#include <linux/seccomp.h>

#include <promtact/base/unique_fd.hpp>

namespace promtact::crash_model {

inline constexpr std::array<int, 5> read_calls{
    SYS_read, SYS_pread64, SYS_readv, SYS_preadv, SYS_preadv2};
inline constexpr std::array<int, 5> write_calls{
    SYS_write, SYS_pwrite64, SYS_writev, SYS_pwritev, SYS_pwritev2};

/// Returns 0 or an errno, which for a negative `listener` is the current one. Async-signal-safe.
int send_listener(const UniqueFd& socket, int listener) noexcept;
/// Invalid if none is waiting.
UniqueFd receive_listener(const UniqueFd& socket);
/// Ends the call with a count or a negated errno. Without a result, the kernel performs it.
void respond(const UniqueFd& listener, std::uint64_t id, std::optional<std::int64_t> result = {});

/// The flags of open(), openat() or openat2().
std::uint64_t open_flags(const seccomp_notif& call);
/// The path of such a call, as we can reach it. Empty if it is invalid.
std::string opened_path(const seccomp_notif& call);

// The rest is about the descriptor that is the call's first argument.

struct Descriptor {
    std::uint64_t position = 0;
    int flags = 0;
};
/// Its link in /proc.
std::string descriptor_path(const seccomp_notif& call);
std::optional<Descriptor> descriptor_of(const seccomp_notif& call);
/// Whether the process has no other for the same path.
bool is_only_descriptor(const seccomp_notif& call);
/// Closes its file. The number stays taken, by a descriptor that can neither read nor write.
void disable_descriptor(const UniqueFd& listener, const seccomp_notif& call);
bool is_disabled(const seccomp_notif& call);

/// One of read_calls or write_calls.
struct Transfer {
    std::uint64_t offset = 0; // without regard to O_APPEND
    std::uint64_t length = 0;
    bool moves_position = false;
    int flags = 0;                // of the descriptor
    std::vector<iovec> buffers{}; // in the program's memory
};
/// Empty if the arguments are invalid, or have flags.
std::optional<Transfer> transfer_of(const seccomp_notif& call);

} // namespace promtact::crash_model
