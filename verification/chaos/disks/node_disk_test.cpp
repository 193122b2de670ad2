// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a nemesis can ask of a node's disk, on a block device and on the POSIX model.
#include <array>
#include <csignal>
#include <cstddef>
#include <thread>

#include <sys/inotify.h>
#include <unistd.h>

#include "node_disk_internal.hpp"
#include "tests/command_fixture_internal.hpp"

namespace promtact::chaos {
namespace node_disk_test {

class ChaosNodeDisk : public ChaosCommand, public testing::WithParamInterface<const char*> {
  protected:
    void SetUp() override {
        ChaosCommand::SetUp();
        plan.cluster.disk = Disk{.file_system = GetParam()};
        if (const auto host = check_disk_support(plan); !host) GTEST_SKIP() << host.error().context;
    }
    // A disk moves its thread into a mount namespace.
    void with_disk(const std::function<void(NodeDisk&)>& test) {
        std::thread([&] {
            const auto disk = NodeDisk::create(plan, directory.path(), 1);
            ASSERT_TRUE(disk) << describe(disk.error());
            test(**disk);
        }).join();
    }
    // Fills a file with one letter, and syncs it.
    process::Process start_writer(NodeDisk& disk, char letter) {
        EXPECT_TRUE(write_file_atomic(directory / "input", std::string(8192, letter)));
        process::Options options{
            .argv = {
                "dd", "if=" + std::string(directory / "input"),
                "of=" + (disk.data() / "f").string(), "bs=8192", "conv=notrunc,fdatasync",
                "status=none"}};
        disk.watch(options);
        return *process::Process::start(options);
    }
    Plan plan;
    const std::chrono::seconds long_enough{60};
};

TEST_P(ChaosNodeDisk, AHeldSyncWaits) {
    with_disk([&](NodeDisk& disk) {
        disk.hold_next_sync();
        EXPECT_FALSE(disk.holds_sync());
        process::Process writer = start_writer(disk, 'a');
        EXPECT_TRUE(eventually([&] { return disk.holds_sync(); }));
        EXPECT_GE(disk.unflushed_bytes(), 8192U);
        EXPECT_FALSE(writer.wait(std::chrono::milliseconds(50)));
        EXPECT_FALSE(disk.impaired());
        disk.release_sync();
        EXPECT_EQ(writer.wait(long_enough).value().code, 0);
        EXPECT_LT(disk.unflushed_bytes(), 8192U);
    });
}

TEST_P(ChaosNodeDisk, ACutDiscardsAHeldSyncAndListsExactlyWhatItLost) {
    with_disk([&](NodeDisk& disk) {
        EXPECT_EQ(start_writer(disk, 'a').wait(long_enough).value().code, 0);
        EXPECT_TRUE(disk.sync());
        int losses = 0;
        for (char letter = 'b'; letter < 'h'; ++letter) {
            disk.hold_next_sync();
            process::Process writer = start_writer(disk, letter);
            EXPECT_TRUE(eventually([&] { return disk.holds_sync(); }));
            disk.power_off();
            EXPECT_TRUE(writer.signal(SIGKILL));
            disk.release();
            EXPECT_EQ(writer.wait(long_enough).value().code, 128 + SIGKILL);
            const auto id = static_cast<std::uint32_t>(1000 + letter);
            ASSERT_TRUE(disk.power_on(id));
            EXPECT_FALSE(disk.may_block());
            FaultReport report;
            disk.count(id, report);
            const bool lost = text_of(disk.data() / "f") != std::string(8192, letter);
            EXPECT_EQ(report.changes.size(), lost ? 1U : 0U);
            EXPECT_EQ(report.kept_bytes < report.unflushed_bytes, lost);
            losses += lost ? 1 : 0;
        }
        EXPECT_GT(losses, 0);
    });
}

TEST_P(ChaosNodeDisk, InotifySeesTheFilesAlsoAfterACut) {
    with_disk([&](NodeDisk& disk) {
        disk.power_off();
        disk.release();
        ASSERT_TRUE(disk.power_on(1));
        const UniqueFd events(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
        for (const std::uint32_t kind : {std::uint32_t{IN_CREATE}, std::uint32_t{IN_MOVED_TO}}) {
            ASSERT_GE(::inotify_add_watch(events.get(), disk.data().c_str(), kind), 0);
            ASSERT_TRUE(write_file_atomic(disk.data() / "f", "text"));
            std::array<std::uint32_t, 1024> seen{};
            ASSERT_GT(::read(events.get(), seen.data(), sizeof seen), 0);
            EXPECT_EQ(seen[offsetof(inotify_event, mask) / sizeof seen[0]], kind);
        }
    });
}

INSTANTIATE_TEST_SUITE_P(
    FileSystems, ChaosNodeDisk, testing::Values("ext4", "posix"),
    [](const auto& row) { return std::string(row.param); });

} // namespace node_disk_test
} // namespace promtact::chaos
