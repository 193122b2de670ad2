// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/text/chart_axis.hpp>
#include <promtact/base/text/markup.hpp>

namespace promtact::markup {
namespace markup_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(Markup, TextStaysText) {
    EXPECT_EQ(escaped("<a b='c'>&\"é"), "&lt;a b=&#39;c&#39;&gt;&amp;&quot;é");
    const std::string text = "\"><img>";
    const std::string svg = label(0, 0, text, text, text) + line(0, 0, 1, 1, text);
    const std::string html =
        page(text, "", element("p", text, text) + figure(chart(text, 10, svg)));
    EXPECT_THAT(html, Not(HasSubstr("<img")));
    EXPECT_THAT(html, HasSubstr("<h1>&quot;&gt;&lt;img&gt;</h1>"));
    EXPECT_THAT(html, HasSubstr("default-src 'none'"));
}

TEST(ChartAxis, PlacesValuesInEitherDirectionAndClampsThem) {
    const Axis right(Scale::linear, 100, 200, 50, 150);
    EXPECT_EQ(right.at(125), 75);
    EXPECT_EQ(right.at(0), 50);
    EXPECT_EQ(right.at(UINT64_MAX), 150);
    const Axis up(Scale::logarithmic, 16, 256, 400, 0);
    EXPECT_EQ(up.at(32), 300);
    EXPECT_EQ(up.at(256), 0);
    EXPECT_EQ(Axis(Scale::linear, 0, UINT64_MAX, 0, 1000).at(UINT64_MAX / 2 + 1), 500);
}

TEST(ChartAxis, TicksAreRound) {
    constexpr std::uint64_t minute = 60'000'000'000;
    EXPECT_THAT(Axis(Scale::linear, 10, 75, 0, 65).ticks(15), ElementsAre(20, 40, 60));
    EXPECT_THAT(
        Axis(Scale::time, 0, 2 * minute, 0, 100).ticks(40), ElementsAre(0, minute, 2 * minute));
    EXPECT_THAT(Axis(Scale::logarithmic, 3, 60, 0, 500).ticks(10), ElementsAre(5, 10, 20, 50));
    EXPECT_THAT(Axis(Scale::decades, 30, 600, 100, 0).ticks(10), ElementsAre(10, 100, 1000));
    EXPECT_THAT(Axis(Scale::decades, 100, 100, 100, 0).ticks(10), ElementsAre(100, 1000));
}

TEST(ChartAxis, EveryRangeKeepsItsTicksApartAndOnTheAxis) {
    const std::vector<std::uint64_t> ends{0, 1, 7, 1000, 1001, 1ULL << 50, ~1ULL, ~0ULL};
    for (const Scale scale : {Scale::linear, Scale::time, Scale::logarithmic, Scale::decades}) {
        for (std::size_t low = 0; low < ends.size(); ++low) {
            for (std::size_t high = low; high < ends.size(); ++high) {
                SCOPED_TRACE(std::to_string(ends[low]) + " to " + std::to_string(ends[high]));
                const Axis axis(scale, ends[low], ends[high], 0, 600);
                std::int64_t free_from = 0;
                for (const std::uint64_t tick : axis.ticks(50)) {
                    EXPECT_GE(axis.at(tick), free_from);
                    EXPECT_LE(axis.at(tick), 600);
                    free_from = axis.at(tick) + 50;
                }
            }
        }
    }
}

} // namespace markup_test
} // namespace promtact::markup
