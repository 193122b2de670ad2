// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A sweep's failures by property, so that a frequent one hides no other.
#pragma once

#include <algorithm>
#include <vector>

#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// The failures of one property, or with one error, in the order of their seeds.
using FailureGroup = std::vector<const SweepFailure*>;

/// Safety violations come first, then errors, stalls and undecided runs.
/// Requires: the failures are in the order of their seeds. Lifetime: that of the failures
std::vector<FailureGroup> failure_groups(const std::vector<SweepFailure>& failures);

/// Seeds may wrap around after `first`.
inline void sort_by_seed(std::vector<SweepFailure>& failures, std::uint64_t first) {
    std::ranges::sort(failures, {}, [first](const SweepFailure& one) { return one.seed - first; });
}
/// Keeps failures_max: the first of each group, and then the lowest seeds.
void limit_failures(std::vector<SweepFailure>& failures);

/// The one that gives a sweep its verdict. Requires: there is a failure
const SweepFailure& leading_failure(const SweepReport& report);
/// As SweepReport::verdict() and text(), but of the leading failure instead of the first.
engine::Verdict leading_verdict(const SweepReport& report);
std::string leading_text(const SweepReport& report);

} // namespace promtact::sim
