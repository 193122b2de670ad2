// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace promtact::strings {

/// How a program came by a part of a file name: "UserData", "wal7", or "9fe3" and "XQWERt".
enum class NamePart : std::uint8_t { fixed, counted, random };

/// Guesses from the spelling alone. Requires: `word` has only ASCII letters and digits
constexpr NamePart classify_name_part(std::string_view word) {
    constexpr std::string_view small = "abcdefghijklmnopqrstuvwxyz";
    constexpr std::string_view digits = "0123456789";
    constexpr std::size_t none = std::string_view::npos;
    // The letters of mkstemp() and the like: a capital that starts no word of CamelCase.
    const bool mixed = word.size() >= 6 && word.find_first_of(small) != none;
    for (std::size_t at = 0; mixed && at < word.size(); ++at) {
        const std::size_t end = std::min(word.find_first_not_of(small, at + 1), word.size());
        if (word[at] >= 'A' && word[at] <= 'Z' && end < at + 3) return NamePart::random;
    }
    const std::size_t digit = word.find_first_of(digits);
    const bool hex = word.find_first_not_of("0123456789abcdefABCDEF") == none;
    if (digit == none) return hex && word.size() >= 8 ? NamePart::random : NamePart::fixed;
    return hex || word.find_first_not_of(digits, digit) != none ? NamePart::random
                                                                : NamePart::counted;
}

} // namespace promtact::strings
