// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Small string helpers. They have their own namespace so that they never compete with a caller's.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace promtact::strings {

/// `text` without leading and trailing `blanks`.
constexpr std::string_view trimmed(std::string_view text, std::string_view blanks = " \t\r\n") {
    const std::size_t first = text.find_first_not_of(blanks);
    if (first == std::string_view::npos) return {};
    return text.substr(first, text.find_last_not_of(blanks) - first + 1);
}

/// The elements of `words` with `separator` between them.
template <class Range>
std::string joined(const Range& words, std::string_view separator = ", ") {
    std::string text;
    std::string_view before;
    for (const auto& word : words) {
        text.append(before).append(word);
        before = separator;
    }
    return text;
}

/// Two lower-case hexadecimal digits per byte.
inline std::string hex(std::span<const std::byte> bytes) {
    constexpr std::string_view digits = "0123456789abcdef";
    std::string text;
    text.reserve(2 * bytes.size());
    for (const std::byte byte : bytes) {
        text += digits[std::to_integer<std::size_t>(byte) >> 4U];
        text += digits[std::to_integer<std::size_t>(byte) & 15U];
    }
    return text;
}

} // namespace promtact::strings
