// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include "encoding_internal.hpp"

namespace promtact::history::detail {
namespace {

/// Removes the colour and erase codes that a terminal capture or `grep --color` leaves.
void strip_colours(std::string& text) {
    std::size_t kept = text.find('\x1B');
    if (kept == std::string::npos) return;
    for (std::size_t at = kept; at < text.size(); ++at) {
        const std::size_t end = text.compare(at, 2, "\x1B[") == 0
                                    ? text.find_first_not_of("0123456789;", at + 2)
                                    : std::string::npos;
        if (end != std::string::npos && (text[end] == 'm' || text[end] == 'K')) {
            at = end;
        } else {
            text[kept++] = text[at];
        }
    }
    text.resize(kept);
}

} // namespace

void append_utf16(std::string& text, std::u16string_view units) {
    for (std::size_t i = 0; i < units.size(); ++i) {
        unsigned point = units[i];
        const unsigned next = i + 1 < units.size() ? units[i + 1] : 0U;
        if ((point & 0xFC00U) == 0xD800U && (next & 0xFC00U) == 0xDC00U) {
            point = 0x10000U + ((point & 0x3FFU) << 10U) + (next & 0x3FFU);
            ++i;
        }
        constexpr std::array lead{0x00U, 0xC0U, 0xE0U, 0xF0U};
        unsigned following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
        text += static_cast<char>(lead[following] | point >> (6 * following));
        while (following-- > 0)
            text += static_cast<char>(0x80U | (point >> (6 * following) & 0x3FU));
    }
}

void normalize_encoding(std::string& text) {
    if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) {
        const std::size_t high = text[0] == '\xFF' ? 1 : 0;
        const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(text[at]); };
        std::u16string units;
        for (std::size_t i = 2; i + 1 < text.size(); i += 2)
            units += static_cast<char16_t>(byte(i + high) << 8U | byte(i + 1 - high));
        text.clear();
        append_utf16(text, units);
    }
    if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);
    strip_colours(text);
    if (text.ends_with('\x1A')) text.pop_back();
    for (auto at = text.find('\r'); at != std::string::npos; at = text.find('\r', at + 1))
        if (text[at + 1] != '\n') text[at] = '\n';
}

} // namespace promtact::history::detail
