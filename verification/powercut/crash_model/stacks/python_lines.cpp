// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The three formats in which CPython maps bytecode to lines.
#include "address_space_internal.hpp"

namespace promtact::crash_model {
namespace {

// 6 bits in each byte, and the sign in the lowest bit of all.
std::int64_t signed_python_varint(std::string_view bytes) {
    std::int64_t value = 0;
    for (std::size_t at = 0; at < bytes.size() && at < 5; ++at) {
        value |= std::int64_t{bytes[at] & 63} << (6 * at);
        if ((bytes[at] & 64) == 0) break;
    }
    return value % 2 == 0 ? value / 2 : -(value / 2);
}

} // namespace

std::int64_t python_line_delta(std::uint64_t minor, std::string_view table, std::uint64_t offset) {
    std::int64_t delta = 0;
    std::uint64_t end = 0;
    if (minor <= 10) { // pairs of a length and a step, which 3.10 takes before those bytes
        for (std::size_t at = 0; at + 1 < table.size() && end <= offset; at += 2) {
            end += static_cast<unsigned char>(table[at]);
            const auto step = static_cast<std::int8_t>(table[at + 1]);
            if (minor == 10 ? step != INT8_MIN : end <= offset) delta += step;
        }
        return delta;
    }
    // Only the first byte of an entry has its top bit set. The rest is its form and its length.
    for (std::size_t at = 0; at < table.size() && end <= offset; ++at) {
        const unsigned first = static_cast<unsigned char>(table[at]);
        if (first < 128) continue;
        const unsigned form = first / 8 % 16;
        if (form == 11 || form == 12) delta += form - 10;
        if (form == 13 || form == 14) delta += signed_python_varint(table.substr(at + 1));
        end += 2 * (first % 8 + 1);
    }
    return delta;
}

} // namespace promtact::crash_model
