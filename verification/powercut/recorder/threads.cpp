// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>
#include <chrono>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>

#include <sys/syscall.h>
#include <unistd.h>

#include <fmt/format.h>

#include <promtact/base/read_file.hpp>

#include "threads_internal.hpp"

namespace promtact::posix {
namespace {

std::string thread_file(int thread, std::string_view name) {
    return read_text_file(fmt::format("/proc/{}/{}", thread, name), Bytes{1U << 20}).value_or("");
}

} // namespace

bool BlockedCall::has_one_buffer() const noexcept {
    return number == SYS_read || number == SYS_write || number == SYS_pread64 ||
           number == SYS_pwrite64;
}

bool BlockedCall::transfers() const noexcept {
    constexpr std::array<long, 9> others{SYS_readv,   SYS_writev,   SYS_preadv,
                                         SYS_pwritev, SYS_preadv2,  SYS_pwritev2,
                                         SYS_splice,  SYS_sendfile, SYS_copy_file_range};
    return has_one_buffer() || std::ranges::count(others, number) > 0;
}

std::optional<BlockedCall> blocked_call(int thread) {
    // The request can arrive before its thread has gone to sleep.
    std::string text = thread_file(thread, "syscall");
    for (int naps = 0; text.starts_with("running") && naps < 100'000; ++naps) {
        std::this_thread::sleep_for(std::chrono::microseconds(10));
        text = thread_file(thread, "syscall");
    }
    BlockedCall call;
    const int fields = std::sscanf(
        text.c_str(), "%ld %" SCNx64 " %" SCNx64 " %" SCNx64 " %*s %*s %*s %" SCNx64 " %" SCNx64,
        &call.number, &call.arguments[0], &call.arguments[1], &call.arguments[2], &call.stack,
        &call.instruction);
    // A worker of io_uring shows the registers of the thread that started it, without a stack.
    return fields == 6 && call.stack != 0 ? std::optional(call) : std::nullopt;
}

std::optional<std::uint64_t> thread_status(int thread, std::string_view field, int base) {
    const std::string text = thread_file(thread, "status");
    const std::size_t line = text.find(fmt::format("\n{}:\t", field));
    if (line == std::string::npos) return std::nullopt;
    const std::size_t end = text.find('\n', line + 1);
    std::uint64_t number = 0;
    std::from_chars(&text[text.rfind('\t', end) + 1], &text[text.size()], number, base);
    return number;
}

bool is_runnable(int thread) {
    return thread_file(thread, "status").find("\nState:\tR") != std::string::npos;
}

bool is_our_thread(int thread) {
    return ::tgkill(::getpid(), thread, 0) == 0;
}

} // namespace promtact::posix
