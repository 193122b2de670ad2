// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstddef>
#include <cstdint>
#include <string_view>

#include <promtact/base/assert.hpp>

#include "address_space_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using promtact::crash_model::python_line_delta;
    const std::string_view table(reinterpret_cast<const char*>(data), size);
    // No byte covers more than 255 of code, so both offsets are behind the table.
    for (const std::uint64_t minor : {9U, 10U, 11U}) {
        PROMTACT_ASSERT(
            python_line_delta(minor, table, 256 * size) ==
            python_line_delta(minor, table, UINT64_MAX));
    }
    return 0;
}
