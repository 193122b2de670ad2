// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The three formats in which CPython maps bytecode to lines.
#pragma once

#include <cstdint>
#include <string_view>

namespace promtact::crash_model {

/// How many lines after its function's first one is the instruction at byte `offset`, in Python
/// 3.`minor`. The table may be any bytes.
std::int64_t python_line_delta(std::uint64_t minor, std::string_view table, std::uint64_t offset);

} // namespace promtact::crash_model
