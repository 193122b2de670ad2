// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What looks for a small case is made of.
#pragma once

#include <promtact/sim/shrink.hpp>

namespace promtact::sim {

/// Less to understand, or as much in fewer steps.
inline bool is_smaller(const CaseSize& a, const CaseSize& b) {
    return std::pair(a.weight(), a.steps) < std::pair(b.weight(), b.steps);
}

/// Leaves out whatever is not needed, one after the other. Fates that the seed decided are named by
/// when their message was sent, or by its index on the link, which is another way down.
/// Requires: the case fails or is stuck or in error
ShrinkReport shrink_once(
    const Protocol& protocol, const Case& failing, const ShrinkOptions& options, bool by_index);

} // namespace promtact::sim
