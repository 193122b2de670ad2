// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Watches the C library's clocks and the usual sources of randomness, which a protocol must not
// depend on. Both twins run within one second, so without this they would read the same time().
#pragma once

#include <cstdint>
#include <ctime>

namespace promtact::sim {

/// How often this thread has read one of them. Always 0 under a sanitizer, which has its own
/// definitions of these functions.
std::uint64_t host_reads() noexcept;

/// For promtact::sim_libc, whose definitions replace these: what they do outside of nodes.
void count_host_read() noexcept;
int read_host_clock(clockid_t clock, timespec* now) noexcept;

/// What promtact::sim_libc gives a node in place of the host's clocks and randomness.
class VirtualHost {
  public:
    /// On the node's clock, since the run began.
    [[nodiscard]] virtual std::uint64_t elapsed_ns() const = 0;
    virtual std::uint64_t random_bits() = 0;

  protected:
    ~VirtualHost() = default;
};
/// Of the node whose code this thread runs, if any.
inline thread_local VirtualHost* virtual_host = nullptr;

/// Clocks that are more than a year ahead of the host's, and gain a minute with each reading, so
/// that dates and intervals both come out differently.
struct ClockShift {
    explicit ClockShift(std::uint64_t seed) noexcept;
    std::int64_t seconds;
    std::int64_t nanoseconds = 123'456'789;
};

/// While it lives, this thread's clocks are shifted. Lifetime: the shift outlives it.
class ShiftedClocks {
  public:
    explicit ShiftedClocks(ClockShift* shift) noexcept; // nullptr: not shifted
    ~ShiftedClocks();
    ShiftedClocks(const ShiftedClocks&) = delete;
    ShiftedClocks& operator=(const ShiftedClocks&) = delete;

  private:
    ClockShift* before_;
};

/// While it lives, the simulator reads the clocks for itself: unshifted, and without counting.
class OwnClockReads {
  public:
    OwnClockReads() noexcept;
    ~OwnClockReads();
    OwnClockReads(const OwnClockReads&) = delete;
    OwnClockReads& operator=(const OwnClockReads&) = delete;

  private:
    ShiftedClocks unshifted_{nullptr};
    std::uint64_t reads_before_;
};

} // namespace promtact::sim
