// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The clock of --shrink-time, which load on the host does not advance.
#pragma once

#include <algorithm>
#include <chrono>
#include <ctime>

#include <sys/resource.h>
#include <unistd.h>

#include "program/child_internal.hpp"

namespace promtact::sim {

/// CPU time of this process since its fork, and of its children: crash probes and node programs.
inline std::chrono::nanoseconds processor_time() {
    rusage children{};
    ::getrusage(RUSAGE_CHILDREN, &children);
    const std::chrono::nanoseconds sum =
        std::chrono::seconds(children.ru_utime.tv_sec + children.ru_stime.tv_sec) +
        std::chrono::microseconds(children.ru_utime.tv_usec + children.ru_stime.tv_usec) +
        std::chrono::microseconds(std::clock() / (CLOCKS_PER_SEC / 1'000'000)) +
        program::children_cpu_time();
    // The sum drops when a program is killed before it has reaped its own children.
    struct Reading {
        int process = 0;
        std::chrono::nanoseconds sum{};
        std::chrono::nanoseconds total{};
    };
    thread_local Reading last;
    if (const int self = ::getpid(); last.process != self) last = {.process = self};
    last.total += std::max(sum - last.sum, std::chrono::nanoseconds{});
    last.sum = sum;
    return last.total;
}

} // namespace promtact::sim
