// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/text.hpp>

namespace promtact::strings {
namespace {

TEST(Text, TrimsOnlyTheEnds) {
    EXPECT_EQ(trimmed("\t a b\r\n"), "a b");
    EXPECT_EQ(trimmed(" \n"), "");
    EXPECT_EQ(trimmed(" \ta ", " "), "\ta");
}

TEST(Text, JoinKeepsEmptyElements) {
    EXPECT_EQ(joined(std::vector<std::string>{"", "a", "b"}, "|"), "|a|b");
    EXPECT_EQ(joined(std::vector<std::string>{}), "");
}

TEST(Text, HexPadsEveryByte) {
    EXPECT_EQ(hex(std::array{std::byte{0x0a}, std::byte{0xf0}}), "0af0");
}

TEST(Text, JoinsWhatAFunctionMakesOfEachElement) {
    const auto decimal = [](int number) { return std::to_string(number); };
    EXPECT_EQ(strings::joined(std::array{1, 22}, "+", decimal), "1+22");
}

TEST(Text, WritesANumberAsSixteenHexadecimalDigits) {
    EXPECT_EQ(strings::hex(std::uint64_t{0x0123456789abcdef}), "0123456789abcdef");
}

TEST(Text, ReadsExactlyTwoHexadecimalDigitsForEachByte) {
    std::array<std::byte, 2> bytes{};
    ASSERT_TRUE(strings::from_hex("0aFf", bytes));
    EXPECT_EQ(strings::hex(bytes), "0aff");
    for (const char* bad : {"", "0af", "0aff0", "0afg", "-1ff", "+1ff", " 1ff", "0xff"})
        EXPECT_FALSE(strings::from_hex(bad, bytes)) << bad;
}

} // namespace
} // namespace promtact::strings
