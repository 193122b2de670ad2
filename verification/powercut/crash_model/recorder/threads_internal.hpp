// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What /proc says about a thread of the recorded program.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace promtact::crash_model {

/// A system call of the native architecture.
struct BlockedCall {
    long number = -1;
    std::array<std::uint64_t, 3> arguments{};
    std::uint64_t stack = 0;
    std::uint64_t instruction = 0; // the next one

    /// read(), write(), pread() or pwrite(): the arguments are a descriptor, a buffer and a length.
    [[nodiscard]] bool has_one_buffer() const noexcept;
    /// Any call that moves a file's bytes and waits for that.
    [[nodiscard]] bool transfers() const noexcept;
};

/// The call in which a thread waits for the server. Empty for a worker of the kernel.
/// Requires: the thread has made a request that it will wait for
std::optional<BlockedCall> blocked_call(int thread);
/// Whether the thread runs, or waits only for a CPU.
bool is_runnable(int thread);
/// Whether the thread exists in this process.
bool is_our_thread(int thread);

} // namespace promtact::crash_model
