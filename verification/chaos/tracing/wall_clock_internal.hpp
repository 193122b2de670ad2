// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A wall clock of its own for each node, which a tracer thread answers.
#pragma once

#include "tracers_internal.hpp"

namespace promtact::chaos {

/// Whether a clock fault of the plan can fall on the node.
bool needs_own_clock(const Plan& plan, std::uint32_t node);
/// Errors, if the plan has clock faults: unsupported except on x86-64 and arm64; denied if
/// the host forbids ptrace or seccomp
Result<void> check_clock_support(const Plan& plan, const netns::Namespace& where);

/// The programs that it starts read this clock.
class WallClock : public Tracers {
  public:
    WallClock() : Tracers(true) {}

    using Tracers::jump;
    /// How often a process has read the clock.
    [[nodiscard]] std::uint64_t reads() const noexcept { return state().reads; }
    /// Whether a process may have used the host's clock, as a 32-bit program does.
    [[nodiscard]] bool missed() const noexcept { return state().missed; }
    /// Whether a jump has left a timer at its old deadline.
    [[nodiscard]] bool timer_missed() const noexcept { return state().timer_missed; }
};

} // namespace promtact::chaos
