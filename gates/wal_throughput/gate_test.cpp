// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether the share is reached here and now is for the gate to say, on a machine that does nothing
// else; a test run shares it.
#include <cstdint>
#include <numeric>

#include <fcntl.h>

#include <gmock/gmock.h>

#include <promtact/base/os/huge_pages.hpp>
#include <promtact/wal/log_core.hpp>

#include "support/storage/direct_target_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"
#include "wal_throughput/ceiling_internal.hpp"
#include "wal_throughput/gate.hpp"
#include "wal_throughput/interval_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class WalThroughputGate : public testing::StorageGate {};

TEST_F(WalThroughputGate, MeasuresEveryRowAndLeavesNothing) {
    const auto report = run_wal_throughput({options_, false, {}, std::chrono::seconds{6}});

    if (!report) { // an inconclusive report has measurements too
        PROMTACT_NEEDS_REPORT(report);
    }
    EXPECT_EQ(report->measurements.size(), 27U);
    EXPECT_EQ(report->verdict == Verdict::pass, report->reason.empty());
    EXPECT_TRUE(nothing_is_left());
}

// The ceiling does all that the format needs, and nothing else.
TEST(FrameLoop, EncodesTheSameBytesAsTheLog) {
    for (const std::uint32_t records : {1U, 8U, 62U, 63U, 64U}) {
        for (const std::size_t bytes : {1U, 100U, 1024U}) {
            const std::vector<std::byte> payload(bytes, std::byte{0x5a});
            wal_throughput::FrameLoop loop(payload, records);
            std::vector<std::byte> frame(loop.frame_bytes(), std::byte{0xff});
            std::vector<std::byte> expected(frame.size());
            wal::FrameBuilder::Closing closing;
            for (; closing.block_no < 2; ++closing.block_no, closing.durable_lsn += records) {
                wal::FrameBuilder builder;
                builder.start(expected, wal::Layout::variable, closing.durable_lsn + 1);
                for (std::uint32_t i = 0; i < records; ++i)
                    ASSERT_TRUE(builder.append(payload, {}));
                closing.prev_chain = builder.finish(closing).chain;

                loop.encode(frame, closing.block_no * wal::block_bytes);

                EXPECT_EQ(frame, expected) << records << " records of " << bytes << " bytes";
            }
        }
    }
}

// AlignedBuffer asks for huge pages wherever a whole, aligned one fits.
TEST_F(WalThroughputGate, TheCeilingHasHugePagesLikeTheLog) {
    ASSERT_GE(wal::LogCore::arena_bytes({}), huge_page_bytes);
    const auto file = SyncedFile::create(target_directory({options_, false, {}}), O_DIRECT);
    if (!file) GTEST_SKIP() << "needs " << describe(file.error());
    const auto ceiling = wal_throughput::Ceiling::open(*file);
    if (!ceiling) GTEST_SKIP() << "needs " << describe(ceiling.error());

    const auto buffer = (*ceiling)->buffer();

    EXPECT_GE(buffer.size(), huge_page_bytes);
    EXPECT_EQ(reinterpret_cast<std::uintptr_t>(buffer.data()) % huge_page_bytes, 0U);
}

TEST_F(WalThroughputGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_wal_throughput, HasSubstr("of the ceiling"));
}

TEST_F(WalThroughputGate, LeavesNothingWhenKilledAtEachPoint) {
    // Clean-up does not depend on the verdict, so a short, inconclusive sample will do.
    const GateBody briefly = [](const GateContext& context) {
        return run_wal_throughput({context.options(), false, {}, std::chrono::milliseconds{300}});
    };
    if (const auto report = run(briefly, false); !report) {
        PROMTACT_NEEDS_REPORT(report);
    }
    kill_at_each_point(briefly);
}

TEST(MedianInterval, DecidesOnlyOutsideTheSignTestsBounds) {
    std::vector<std::uint64_t> values(100);
    std::iota(values.rbegin(), values.rend(), 1U);

    // For Binomial(100, 1/2), P(X <= 33) = 0.00044 and P(X <= 34) = 0.00089.
    const auto interval = wal_throughput::median_interval(values);

    EXPECT_EQ(interval.against(34), Verdict::pass);
    EXPECT_EQ(interval.against(35), Verdict::unsupported);
    EXPECT_EQ(interval.against(67), Verdict::unsupported);
    EXPECT_EQ(interval.against(68), Verdict::fail);
    values.resize(10);
    EXPECT_EQ(wal_throughput::median_interval(values).against(1), Verdict::unsupported);
}

} // namespace
} // namespace promtact::gates
