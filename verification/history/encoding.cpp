// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <promtact/base/text/user_text.hpp>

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

Result<void> make_plain_text(std::string& text, std::string_view name) {
    strip_colours(text);
    if (text.ends_with('\x1A')) text.pop_back();
    // to_edn() stores a server's values and errors as they came, which need not be UTF-8.
    PROMTACT_TRY_ASSIGN(
        const std::string_view plain, strings::user_text(text, name, strings::HighBytes::any));
    text.erase(0, text.size() - plain.size());
    return {};
}

} // namespace promtact::history::detail
