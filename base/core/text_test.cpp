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

} // namespace
} // namespace promtact::strings
