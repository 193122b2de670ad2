// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shows whether code depends on the host's clocks.
#pragma once

#include <cstdint>
#include <functional>

namespace promtact::sim {

/// Calls `function` while this thread's clocks are ahead by more than a year, and by an amount that
/// depends on the seed. Under a sanitizer, which has its own clock functions, they are not shifted.
void with_shifted_clocks(std::uint64_t seed, const std::function<void()>& function);

} // namespace promtact::sim
