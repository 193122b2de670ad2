// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps this thread, and those it starts, on one CPU. CPUs differ in load and in whether the disk
// interrupts them, so both sides of a comparison must run on the same one.
#pragma once

#include <cstdint>

#include <sched.h>

namespace promtact::gates::wal_throughput {

class SameCpu {
  public:
    SameCpu();
    SameCpu(const SameCpu&) = delete;
    SameCpu& operator=(const SameCpu&) = delete;
    ~SameCpu();

    /// The share of the CPU that user code of other processes has taken since construction.
    [[nodiscard]] std::uint64_t foreign_percent() const;

  private:
    int cpu_;
    std::int64_t began_ = 0; // in clock ticks
    std::int64_t foreign_ = 0;
    cpu_set_t before_{};
    bool pinned_ = false;
};

} // namespace promtact::gates::wal_throughput
