// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Nanoseconds as decimal seconds. durations.hpp has the form of flags and files.
#pragma once

#include <cstdint>
#include <string>

namespace promtact::strings {

/// For reports: "1.50 s", rounded to that many decimals.
std::string seconds_text(std::uint64_t nanoseconds, int decimals);

/// For metrics: "1.5", without rounding, trailing zeros or a unit.
std::string exact_seconds(std::uint64_t nanoseconds);

} // namespace promtact::strings
