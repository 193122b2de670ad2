// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <random>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/text/user_text.hpp>

namespace promtact::strings {
namespace {

std::string refusal_of_text(std::string_view bytes, HighBytes high = HighBytes::utf8) {
    const auto text = user_text(bytes, "f", high);
    return text ? "" : text.error().context;
}

TEST(UserText, RemovesOnlyTheByteOrderMark) {
    for (const std::string text : {"", "a", "caf\xC3\xA9\r\n\xF0\x9F\x92\xBE\n"}) {
        EXPECT_EQ(user_text(text, "f").value(), text);
        EXPECT_EQ(user_text("\xEF\xBB\xBF" + text, "f").value(), text);
    }
}

TEST(UserText, RefusesUtf16AndLoneCarriageReturns) {
    using std::string_literals::operator""s;
    for (const HighBytes high : {HighBytes::utf8, HighBytes::any}) {
        for (const std::string& utf16 : {"\xFF\xFE#\0"s, "\xFE\xFF\0#"s, "#\0"s, "\0#"s})
            EXPECT_THAT(refusal_of_text(utf16, high), testing::StartsWith("f:1: not UTF-8"));
        EXPECT_THAT(refusal_of_text("a\r\n# b\rc", high), testing::StartsWith("f:2: a CR without"));
        EXPECT_THAT(refusal_of_text("a\r", high), testing::StartsWith("f:1: a CR without"));
    }
}

TEST(UserText, KeepsRawValuesOnRequest) {
    EXPECT_EQ(
        refusal_of_text("\n\xE9"),
        "f:2: not UTF-8 text (byte 0xe9); save it as UTF-8, without compression");
    EXPECT_EQ(user_text("\n\xE9", "f", HighBytes::any).value(), "\n\xE9");
}

TEST(UserText, NamesTheLineOfABadByteInAnyText) {
    constexpr std::array good{"a", "\n", "\r\n", "\xC3\xA9", "\xE2\x82\xAC", "\xF0\x9F\x92\xBE"};
    constexpr std::array bad{"\rx", "\x80", "\xC3", "\xC0\xAF", "\xED\xA0\x80", "\xFF"};
    for (unsigned seed = 0; seed < 200; ++seed) {
        std::mt19937 random(seed);
        std::string text;
        while (random() % 20 != 0)
            text += good[random() % good.size()];
        EXPECT_EQ(refusal_of_text(text), "") << seed;
        const std::string place = "f:" + std::to_string(std::ranges::count(text, '\n') + 1) + ": ";
        const std::string damaged = std::string(text).append(bad[seed % bad.size()]).append(text);
        EXPECT_THAT(refusal_of_text(damaged), testing::StartsWith(place)) << seed;
    }
}

} // namespace
} // namespace promtact::strings
