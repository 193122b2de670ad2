// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Disks that have requests and complete none. The tracer cannot see this of a request that is older
// than itself, or that was already in flight when another one completed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {

/// All times count from the start of the watch.
class StuckDisks {
  public:
    /// Reads the disk's counters.
    void poll(const std::string& disk, std::uint64_t now_ns);
    /// Gives the device the unexplained time of the stall during which its disk was stuck, and
    /// sets its `stuck_ns`.
    void explain(Stall& stall) const;
    /// Of a disk that was stuck when the watch began; `unfinished` if it still is.
    [[nodiscard]] std::optional<Stall> initial() const;
    /// Of the disk that has been stuck the longest, and still is.
    [[nodiscard]] std::optional<Stall> current() const;

  private:
    // A disk that resumes can be stuck again before the stall behind it ends. A period takes 2
    // polls, so these cover about a minute.
    static constexpr std::size_t periods_max = 256;

    struct Period {
        std::uint64_t from_ns = 0;
        std::uint64_t to_ns = 0;
    };
    struct Disk {
        std::uint64_t completed = 0;
        std::optional<std::uint64_t> busy_since_ns{}; // without a completion
        std::deque<Period> stuck{};                   // the latest is last; none overlap
    };
    std::map<std::string, Disk> disks_{};
};

} // namespace promtact::gates::stalls
