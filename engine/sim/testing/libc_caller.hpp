// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A shared library that reads the clocks and draws random numbers, as an existing one would.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace promtact::sim::testing {

/// Results by the name of the function.
using Readings = std::map<std::string, std::int64_t>;

/// Each clock, in its own unit.
[[gnu::visibility("default")]] Readings read_clocks();
/// One number from each source.
[[gnu::visibility("default")]] Readings draw_numbers();

} // namespace promtact::sim::testing
