// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>

#include <sys/times.h>

#include <promtact/base/host/procfs.hpp>

#include "wal_throughput/same_cpu_internal.hpp"

namespace promtact::gates::wal_throughput {
namespace {

struct CpuTicks {
    std::int64_t elapsed = 0;
    std::int64_t foreign = 0;
};

// System time is left out, because kernel threads spend it on our own I/O.
CpuTicks read_ticks(int cpu) {
    const CpuTimes all = read_cpu_times("cpu" + std::to_string(cpu)).value_or(CpuTimes{});
    tms own{};
    const std::int64_t elapsed = ::times(&own);
    return {elapsed, static_cast<std::int64_t>(all.user) - own.tms_utime};
}

} // namespace

SameCpu::SameCpu() : cpu_(::sched_getcpu()) {
    if (cpu_ < 0 || ::sched_getaffinity(0, sizeof before_, &before_) != 0) return;
    cpu_set_t one{};
    CPU_SET(static_cast<std::size_t>(cpu_), &one);
    pinned_ = ::sched_setaffinity(0, sizeof one, &one) == 0;
    const CpuTicks now = read_ticks(cpu_);
    began_ = now.elapsed;
    foreign_ = now.foreign;
}

SameCpu::~SameCpu() {
    if (pinned_) static_cast<void>(::sched_setaffinity(0, sizeof before_, &before_));
}

std::uint64_t SameCpu::foreign_percent() const {
    const CpuTicks now = read_ticks(cpu_);
    if (!pinned_ || now.elapsed <= began_ || now.foreign <= foreign_) return 0;
    return static_cast<std::uint64_t>(100 * (now.foreign - foreign_) / (now.elapsed - began_));
}

} // namespace promtact::gates::wal_throughput
