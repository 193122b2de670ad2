// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// harness/tests/gates_peer_test.cpp cuts the power under the real commands.
#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/catalog/plug_pull.hpp>

#include "declarations_internal.hpp"
#include "files_internal.hpp"
#include "temporary_directory.hpp"
#include "testing/listener_fixture_internal.hpp"
#include "verify_internal.hpp"

namespace promtact::gates::plug_pull {
namespace gate_test {

using peer::Ending;
using ::testing::HasSubstr;

TEST(GatePlugPull, TellsLostBlocksFromTornOnes) {
    const Block block = make_block(1, slots + 5);
    const Block older = make_block(1, 5);
    EXPECT_EQ(classify(block, 1, slots + 5), BlockState::intact);
    EXPECT_EQ(classify(block, 2, slots + 5), BlockState::lost);
    EXPECT_EQ(classify(older, 1, slots + 5), BlockState::lost);
    EXPECT_EQ(classify({}, 1, slots + 5), BlockState::lost);
    for (std::size_t at = 0; at < block_bytes; at += 512) {
        Block mixed = block;
        std::copy_n(older.bytes.begin() + at, 512, mixed.bytes.begin() + at);
        EXPECT_EQ(classify(mixed, 1, slots + 5), BlockState::torn) << at;
    }
}

TEST(GatePlugPull, ChecksNoSlotThatAnUnreportedBlockMayHaveReused) {
    for (const std::uint64_t blocks : {std::uint64_t{1}, slots - window, slots, 3 * slots + 17}) {
        std::set<std::uint64_t> offsets;
        for (std::uint64_t i = first_checked(blocks); i < blocks + window; ++i)
            ASSERT_TRUE(offsets.insert(offset_of(i)).second) << blocks << " " << i;
        EXPECT_EQ(offsets.size(), std::min(blocks + window, slots));
        EXPECT_LT(*offsets.rbegin(), slots * block_bytes);
    }
}

TEST(GatePlugPull, PassesOnlyIntactBlocksAfterACutUnderARunningWriter) {
    struct Row {
        const char* name;
        Verdict verdict;
        std::function<void(Findings&)> change;
    };
    const auto ended = [](Ending ending, bool rebooted) {
        return [=](Findings& f) { f.ledger.ending = ending, f.rebooted = rebooted; };
    };
    for (const Row& row : {
             Row{"the host lost power", Verdict::pass, ended(Ending::silent, true)},
             Row{"the disk lost power", Verdict::pass, ended(Ending::disk_failed, false)},
             Row{"stopped, then cut", Verdict::vacuous, ended(Ending::stopped, true)},
             Row{"killed, then cut", Verdict::vacuous, ended(Ending::closed, true)},
             Row{"a clean reboot", Verdict::vacuous, [](Findings& f) { f.canary = 500; }},
             Row{"no canary", Verdict::vacuous, [](Findings& f) { f.canary.reset(); }},
             Row{"too few blocks", Verdict::vacuous, [](Findings& f) { f.ledger.blocks = 99; }},
             Row{"lost", Verdict::fail, [](Findings& f) { f.lost = 1; }},
             Row{"torn, no cut", Verdict::fail, [](Findings& f) { f.torn = 1, f.canary = 500; }},
             Row{"unreadable", Verdict::fail, [](Findings& f) { f.unreadable = 1; }},
             Row{"not remounted", Verdict::error,
                 [](Findings& f) { f.unreadable = 500, f.canary = 500; }},
             Row{"deleted, no cut", Verdict::vacuous,
                 [](Findings& f) { f.file_missing = true, f.lost = 500, f.canary = 500; }},
         }) {
        Findings found{.ledger = {.blocks = 500}, .rebooted = true, .canary = 0, .checked = 500};
        row.change(found);
        EXPECT_EQ(to_string(report_of(found).verdict), to_string(row.verdict)) << row.name;
    }
}

TEST(GatePlugPull, RecordsThatTheWriterRanWithoutFlushes) {
    for (const bool withheld : {false, true}) {
        const peer::Ledger sent{
            .blocks = 500, .ending = Ending::disk_failed, .flushes_withheld = withheld};
        const GateReport report =
            report_of({.ledger = peer::Ledger::from(sent.values()), .canary = 0, .checked = 500});
        EXPECT_EQ(report.verdict, Verdict::pass);
        EXPECT_EQ(
            std::ranges::count(report.parameters, "flushes_withheld", &Parameter::name), withheld);
    }
}

TEST(GatePlugPull, ChecksAFileThatHasWrappedAndItsControlFails) {
    const test_support::TemporaryDirectory directory("/dev/shm"); // 9,000 syncs take no time
    const testing_gates::RunningListener listener;
    const GateOptions options{.peers = {listener.peer()}, .plug_pull_directory = directory.path()};
    EXPECT_THAT(run_plug_pull({options, false, {}}).error().context, HasSubstr("no ledger"));
    const UniqueFd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
    const auto wrapped = [&] {
        const UniqueFd file(::open((directory / blocks_name).c_str(), O_RDONLY | O_CLOEXEC));
        std::array<std::uint64_t, 2> head{};
        return ::pread(file.get(), head.data(), 16, offset_of(800)) == 16 && head[1] > slots;
    };
    const auto written = write_plug_pull(
        {listener.peer(), directory.path(), std::chrono::minutes{2}, null.get(), wrapped,
         [](std::string_view) {}});
    ASSERT_TRUE(written) << describe(written.error());

    const GateReport body = *run_plug_pull({options, false, {}});
    const GateReport control = *run_plug_pull({options, true, {}});

    EXPECT_EQ(body.verdict, Verdict::vacuous);
    EXPECT_EQ(body.summary, "0 lost and 0 torn of 7,936 acknowledged blocks");
    EXPECT_EQ(control.verdict, Verdict::fail);
    EXPECT_EQ(control.reason, "1 lost and 1 torn of 7,936 acknowledged blocks");
    ASSERT_TRUE(clear_plug_pull(listener.peer(), directory.path()));
    EXPECT_EQ(directory.names().size(), 0U);
    EXPECT_FALSE(run_plug_pull({options, false, {}}));
}

} // namespace gate_test
} // namespace promtact::gates::plug_pull
