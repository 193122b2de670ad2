// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include <promtact/base/text/json_line.hpp>

namespace promtact {
namespace {

TEST(JsonLine, SpellsEveryKindOfValueInEachStyle) {
    const auto value = read_json(R"([{"b": {"y":1.50,"x":-2}, "a":[true,null,"\n"]}, {}])", "test");
    ASSERT_TRUE(value);
    EXPECT_EQ(
        json_line(*value, JsonStyle::compact),
        R"([{"b":{"y":1.50,"x":-2},"a":[true,null,"\u000a"]},{}])");
    EXPECT_EQ(
        json_line(*value, JsonStyle::sorted),
        R"([{"a":[true,null,"\u000a"],"b":{"x":-2,"y":1.50}},{}])");
    EXPECT_EQ(
        json_line(*value, JsonStyle::readable),
        R"([{"b": {"y": 1.50, "x": -2}, "a": [true, null, "\n"]}, {}])");
}

TEST(JsonLine, EscapesWhatActsOnATerminalAndNothingElse) {
    EXPECT_EQ(json_string("\"\\\x1b\x7f\xc2\x9b"), R"("\"\\\u001b\u007f\u009b")");
    EXPECT_EQ(json_string("/\xc2\xb5"), "\"/\xc2\xb5\"");
}

} // namespace
} // namespace promtact
