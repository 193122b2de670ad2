// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stretches of a case in which nothing is planned, and the case with one of them cut short.
#pragma once

#include <cstdint>
#include <vector>

#include <promtact/sim/case.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// No fault begins or ends, no message has a fate and no command is given in [first, next).
struct IdleGap {
    std::uint64_t first = 0;
    std::uint64_t next = 0;
    bool commands_follow = false;
};

/// The gaps before something planned that have at least `length_min` steps, the longest first.
/// Runs the case. Requires: it has fates, named by time
std::vector<IdleGap> idle_gaps(const Protocol& protocol, const Case& run, std::uint64_t length_min);

/// Moves all that follows the gap to step `to`. Commands keep their numbers, and so their content.
/// Requires: gap.first <= to < gap.next
Case without_gap(const Case& run, const IdleGap& gap, std::uint64_t to);
/// Where that moves a step.
std::uint64_t step_without_gap(std::uint64_t step, const IdleGap& gap, std::uint64_t to);

} // namespace promtact::sim
