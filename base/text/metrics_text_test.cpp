// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>

#include <gtest/gtest.h>

#include <promtact/base/os/process.hpp>
#include <promtact/base/text/metrics_text.hpp>

#include "temporary_directory.hpp"

namespace promtact {
namespace metrics_text_test {

using Type = MetricsText::Type;

MetricsText every_type() {
    MetricsText out;
    for (const char* peer : {"1", "2"}) {
        out.family("sent_total", Type::counter, "A counter.");
        out.sample("18446744073709551615", {{"peer", peer}});
    }
    out.family("odd", Type::gauge, "a\"b\\c\nd");
    out.sample("-2.5");
    out.sample("1", {{"empty", ""}, {"text", "a\"b\\c\nd é"}});
    out.family("sync_seconds", Type::histogram, "A histogram.");
    const std::vector<MetricsText::Bucket> buckets{{"6.4e-05", 1}, {"0.5", 3}};
    out.histogram(buckets, 4, "1.25", {{"call", "fsync"}});
    return out;
}

TEST(MetricsText, WritesEveryTypeAndEscapesText) {
    EXPECT_EQ(every_type().text(), R"(# HELP sent_total A counter.
# TYPE sent_total counter
sent_total{peer="1"} 18446744073709551615
sent_total{peer="2"} 18446744073709551615
# HELP odd a"b\\c\nd
# TYPE odd gauge
odd -2.5
odd{empty="",text="a\"b\\c\nd é"} 1
# HELP sync_seconds A histogram.
# TYPE sync_seconds histogram
sync_seconds_bucket{call="fsync",le="6.4e-05"} 1
sync_seconds_bucket{call="fsync",le="0.5"} 3
sync_seconds_bucket{call="fsync",le="+Inf"} 4
sync_seconds_sum{call="fsync"} 1.25
sync_seconds_count{call="fsync"} 4
)");
}

TEST(MetricsText, PromtoolAcceptsEveryTypeAndEveryAsciiCharacter) {
    if (!process::find_program("promtool")) GTEST_SKIP() << "promtool is not installed";
    const test_support::TemporaryDirectory directory;
    const auto check = [&](const std::string& page) {
        std::ofstream(directory / "page") << page;
        return *process::run(
            {.argv = {"promtool", "check", "metrics"}, .input = directory / "page"});
    };
    MetricsText out = every_type();
    for (int code = 0; code < 128; ++code) {
        const std::string text{'x', static_cast<char>(code)};
        out.family("character" + std::to_string(code), Type::gauge, text);
        out.sample("1", {{"text", text}});
    }
    const auto checked = check(out.text());
    EXPECT_EQ(checked.exit_code, 0) << checked.out << checked.err;
    EXPECT_NE(check(out.text() + "odd{text=\"a\"b\"} 1\n").exit_code, 0);
}

} // namespace metrics_text_test
} // namespace promtact
