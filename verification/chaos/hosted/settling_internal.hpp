// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Watches a condition in the healed cluster until it has become true for good.
#pragma once

#include <chrono>
#include <cstdint>

#include <promtact/consistency/stability.hpp>

namespace promtact::chaos::hosted {

/// Times are in ns.
class Settling {
  public:
    /// The condition must hold for `watch_ns`. That ends before the runner's `timeout`, so that
    /// watching alone makes no run stuck.
    Settling(std::uint64_t now, std::uint64_t watch_ns, std::chrono::nanoseconds timeout)
        : stability_(now), watch_ns_(watch_ns),
          last_(now + static_cast<std::uint64_t>(timeout.count()) / 4 * 3) {}

    void disturb(std::uint64_t now) { stability_ = consistency::Stability(now); }
    /// Returns whether the wait is over.
    bool note(std::uint64_t now, bool holds) {
        stability_.note(now, holds);
        if (!holds || stability_.flaps()) return false;
        return now >= last_ || (stability_.held_for() >= watch_ns_ && !stability_.in_doubt());
    }
    [[nodiscard]] const consistency::Stability& stability() const { return stability_; }

  private:
    consistency::Stability stability_;
    std::uint64_t watch_ns_;
    std::uint64_t last_;
};

inline constexpr const char* unsettled_advice =
    "ceased to hold too late to tell whether it settles; raise cluster.ready.timeout";

} // namespace promtact::chaos::hosted
