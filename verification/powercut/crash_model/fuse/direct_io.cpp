// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "direct_io_internal.hpp"
#include "recorder/threads_internal.hpp"

namespace promtact::crash_model {

DirectIo::Kind DirectIo::classify(const Range& range, int thread) {
    constexpr std::uint64_t alignment = 512;
    if ((range.offset | range.length) % alignment != 0) return Kind::misaligned;
    const std::optional<BlockedCall> call =
        recorder_.asynchronous_io ? std::nullopt : blocked_call(thread);
    if (call && call->has_one_buffer()) {
        const bool aligned = (call->arguments[1] | call->arguments[2]) % alignment == 0;
        return aligned ? Kind::synchronous : Kind::misaligned;
    }
    // The addresses are in the program's memory, whose lock may be waiting for this server.
    recorder_.differs(Difference::direct_buffer);
    return call && call->transfers() ? Kind::synchronous : Kind::asynchronous;
}

void DirectIo::submit(Inode inode, std::function<void()> complete) {
    PROMTACT_ASSERT(inode != 0);
    if (generation_ != recorder_.generation()) submitted_ = 0;
    generation_ = recorder_.generation();
    // Unequal times let later writes complete first.
    const bool slow = recorder_.options().races && (submitted_ < 64 || submitted_ % 13 == 0);
    const std::chrono::microseconds time(slow ? 3000 - submitted_ % 3 * 1000 : 100);
    ++submitted_;
    in_flight_.emplace(Clock::now() + time, std::pair(inode, std::move(complete)));
}

std::optional<DirectIo::Clock::duration> DirectIo::complete_due() {
    while (!in_flight_.empty()) {
        const Clock::duration left = in_flight_.begin()->first - Clock::now();
        if (left > Clock::duration::zero()) return left;
        in_flight_.extract(in_flight_.begin()).mapped().second();
    }
    return std::nullopt;
}

void DirectIo::drain(Inode inode) {
    for (auto next = in_flight_.begin(); next != in_flight_.end();) {
        const auto write = next++;
        if (inode == 0 || write->second.first == inode) in_flight_.extract(write).mapped().second();
    }
}

} // namespace promtact::crash_model
