// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>

#include <sys/syscall.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>

#include "threads_internal.hpp"

namespace promtact::crash_model {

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
    const std::string file = proc_folder(thread) + "/syscall";
    std::string text = read_kernel_file(file).value_or("");
    for (int naps = 0; text.starts_with("running") && naps < 100'000; ++naps) {
        std::this_thread::sleep_for(std::chrono::microseconds(10));
        text = read_kernel_file(file).value_or("");
    }
    BlockedCall call;
    const int fields = std::sscanf(
        text.c_str(), "%ld %" SCNx64 " %" SCNx64 " %" SCNx64 " %*s %*s %*s %" SCNx64 " %" SCNx64,
        &call.number, &call.arguments[0], &call.arguments[1], &call.arguments[2], &call.stack,
        &call.instruction);
    // A worker of io_uring shows the registers of the thread that started it, without a stack.
    return fields == 6 && call.stack != 0 ? std::optional(call) : std::nullopt;
}

bool is_runnable(int thread) {
    return thread_state(thread) == 'R';
}

bool is_our_thread(int thread) {
    return ::tgkill(::getpid(), thread, 0) == 0;
}

} // namespace promtact::crash_model
