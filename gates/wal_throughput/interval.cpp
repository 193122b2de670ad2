// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cmath>

#include <promtact/base/assert.hpp>

#include "wal_throughput/interval_internal.hpp"

namespace promtact::gates::wal_throughput {

MedianInterval median_interval(std::vector<std::uint64_t> values) {
    const std::size_t n = values.size();
    PROMTACT_ASSERT(n >= 1);
    PROMTACT_ASSERT(n <= 1000); // 2^-n must fit a double
    std::sort(values.begin(), values.end());
    // The number of values below the true median is Binomial(n, 1/2). Find the highest rank at
    // which its lower tail is still within the error allowed on one side.
    constexpr double tail_max = 0.0005;
    double term = std::ldexp(1.0, -static_cast<int>(n));
    double tail = term;
    std::size_t rank = 0;
    while (tail <= tail_max) {
        term *= static_cast<double>(n - rank) / static_cast<double>(rank + 1);
        tail += term;
        ++rank;
    }
    const std::size_t outside = rank == 0 ? 0 : rank - 1;
    return {values[outside], values[(n - 1) / 2], values[n - 1 - outside], rank > 0};
}

} // namespace promtact::gates::wal_throughput
