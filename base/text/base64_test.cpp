// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <string>

#include <gtest/gtest.h>

#include <promtact/base/text/base64.hpp>

namespace promtact::strings {
namespace {

TEST(Base64, MatchesTheVectorsOfRfc4648) {
    const std::array<std::string, 7> encoded{"",         "Zg==",     "Zm8=",    "Zm9v",
                                             "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    for (std::size_t size = 0; size < encoded.size(); ++size) {
        const std::string bytes = std::string("foobar").substr(0, size);
        EXPECT_EQ(to_base64(bytes), encoded[size]);
        EXPECT_EQ(from_base64(encoded[size], SpareBits::must_be_zero), bytes);
    }
}

TEST(Base64, RefusesWrongPaddingAndForeignCharacters) {
    for (const char* bad :
         {"Zg", "Z===", "====", "Zg==Zg==", "Zg=v", "Zm9-", "Zm9\n", "Zm9\xff", "    Zm9v",
          "Zm9v\r\n\r\n", "Zm9v----", "    ", "Zm 9"})
        EXPECT_EQ(from_base64(bad, SpareBits::ignored), std::nullopt) << bad;
}

TEST(Base64, ChecksSpareBitsOnRequest) {
    EXPECT_EQ(from_base64("Zh==", SpareBits::ignored), "f");
    EXPECT_EQ(from_base64("YWJ=", SpareBits::ignored), "ab");
    EXPECT_EQ(from_base64("Zh==", SpareBits::must_be_zero), std::nullopt);
    EXPECT_EQ(from_base64("YWJ=", SpareBits::must_be_zero), std::nullopt);
}

} // namespace
} // namespace promtact::strings
