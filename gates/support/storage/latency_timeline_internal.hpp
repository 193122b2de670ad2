// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The latency of one write pattern over time, in bounded memory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

class LatencyTimeline {
  public:
    /// At most 240 intervals of at least 250 ms each.
    explicit LatencyTimeline(std::uint64_t duration_ns);

    /// began_ns: since the start of the run. Requires: it does not decrease
    void record(std::uint64_t began_ns, std::uint64_t took_ns);
    /// As record(), for a write of a similar pattern: it can only raise the interval's maximum.
    void record_maximum(std::uint64_t began_ns, std::uint64_t took_ns);
    /// Adds the series and <name>_p99_last_third, as read_disk_measurement() expects them.
    void finish(const std::string& name, GateReport& report);

    [[nodiscard]] std::uint64_t interval_ns() const noexcept { return interval_ns_; }

  private:
    void advance_to(std::uint64_t interval);

    std::uint64_t duration_ns_;
    std::uint64_t intervals_;
    std::uint64_t interval_ns_;
    Histogram current_{};
    std::uint64_t current_maximum_ = 0;
    Histogram last_third_{};
    std::vector<std::uint64_t> p50s_{};
    std::vector<std::uint64_t> p99s_{};
    std::vector<std::uint64_t> maxima_{};
};

} // namespace promtact::gates
