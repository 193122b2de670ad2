// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A confidence interval for the median of paired ratios that assumes nothing about their
// distribution, since disk latencies have heavy tails.
#pragma once

#include <cstdint>
#include <vector>

#include <promtact/gates/verdict.hpp>

namespace promtact::gates::wal_throughput {

struct MedianInterval {
    std::uint64_t low = 0;
    std::uint64_t median = 0;
    std::uint64_t high = 0;
    bool confident = false; // false: too few values, and low and high are only their range

    /// pass or fail if the whole interval is on one side of the limit; else unsupported.
    [[nodiscard]] Verdict against(std::uint64_t limit) const noexcept {
        if (confident && low >= limit) return Verdict::pass;
        return confident && high < limit ? Verdict::fail : Verdict::unsupported;
    }
};

/// The 99.9 % interval of the sign test, which takes 11 values. Requires: 1 to 1,000 values
MedianInterval median_interval(std::vector<std::uint64_t> values);

} // namespace promtact::gates::wal_throughput
