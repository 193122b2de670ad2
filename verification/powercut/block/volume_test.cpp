// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/block/volume.hpp>

#include "disk_internal.hpp"
#include "eventually.hpp"
#include "temporary_directory.hpp"

namespace promtact::block {
namespace volume_test {

namespace fs = std::filesystem;
using test_support::eventually;

// Returns 0 or the errno.
int put(const fs::path& path, const std::string& text, bool sync) {
    const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (!file) return errno;
    const auto written = write_all(file.get(), std::as_bytes(std::span(text)), "file");
    if (!written) return written.error().sys_errno;
    if (sync && ::fsync(file.get()) != 0) return errno;
    if (!sync) return 0;
    const auto synced = sync_directory(path.parent_path());
    return synced ? 0 : synced.error().sys_errno;
}

std::string get(const fs::path& path) {
    return read_text_file(path, Bytes{1 << 24}).value_or("missing");
}

class PowercutVolume : public ::testing::TestWithParam<FileSystem> {
  protected:
    void SetUp() override {
        const auto host = check_host(GetParam());
        if (!host) GTEST_SKIP() << host.error().context;
        open({});
    }
    void open(VolumeOptions options) {
        volume_.reset();
        options.mount_point = directory_ / "mount";
        options.file_system = GetParam();
        auto made = Volume::create(options);
        ASSERT_TRUE(made) << describe(made.error());
        volume_ = *std::move(made);
    }
    fs::path file(const char* name) const { return volume_->data() / name; }

    test_support::TemporaryDirectory directory_{};
    std::optional<Volume> volume_{};
};

TEST(PowercutMounts, AThreadKeepsItsNamespaceWhileOthersMakeTheirs) {
    if (::geteuid() != 0) GTEST_SKIP() << "needs root";
    const auto current = [] { return std::filesystem::read_symlink("/proc/thread-self/ns/mnt"); };
    std::promise<void> first_done;
    std::promise<void> second_done;
    std::thread first([&] {
        EXPECT_TRUE(isolate_mounts());
        const std::filesystem::path own = current();
        first_done.set_value();
        second_done.get_future().wait();
        EXPECT_TRUE(isolate_mounts());
        EXPECT_EQ(current(), own);
    });
    first_done.get_future().wait();
    std::thread([] { EXPECT_TRUE(isolate_mounts()); }).join();
    second_done.set_value();
    first.join();
}

// A sanitizer's allocator stays locked in the child of such a fork, until the exec.
TEST(PowercutDisk, StartsWhileAnotherThreadAllocates) {
    const auto host = check_host(FileSystem::ext4);
    if (!host) GTEST_SKIP() << host.error().context;
    ASSERT_TRUE(isolate_mounts());
    for (int round = 0; round < 20; ++round) {
        const std::jthread other([](const std::stop_token& stop) {
            std::vector<std::vector<std::string>> kept;
            while (!stop.stop_requested() && kept.size() < 100)
                kept.emplace_back(300, std::string(16 * kept.size(), 'x'));
        });
        auto disk = Disk::create(1 << 20, 1 << 24);
        ASSERT_TRUE(disk) << describe(disk.error());
        EXPECT_TRUE(disk->healthy());
        disk->remove();
    }
}

TEST_P(PowercutVolume, KeepsSyncedFilesAndLosesTheRest) {
    ASSERT_EQ(put(file("synced"), "kept", true), 0);
    ASSERT_EQ(put(file("cached"), "lost", false), 0);
    ASSERT_TRUE(volume_->power_on(Keep::everything, 1));
    EXPECT_EQ(get(file("synced")), "kept");
    EXPECT_NE(get(file("cached")), "lost");

    ASSERT_EQ(put(file("later"), "not in the image", true), 0);
    ASSERT_TRUE(volume_->save_image(directory_ / "image"));
    ASSERT_NO_FATAL_FAILURE(open({.image = directory_ / "image"}));
    EXPECT_EQ(get(file("synced")), "kept");
    EXPECT_EQ(get(file("later")), "missing");
}

TEST_P(PowercutVolume, AJournalCommitKeepsNamesWithoutTheirData) {
    const std::string text(20'000, 'x');
    ASSERT_EQ(put(file("new"), text, false), 0);
    fs::rename(file("new"), file("published"));
    ASSERT_TRUE(volume_->commit_journal());
    ASSERT_EQ(put(file("later"), text, false), 0);
    ASSERT_TRUE(volume_->power_on(Keep::nothing, 1));
    EXPECT_EQ(get(file("published")), "");
    EXPECT_EQ(get(file("later")), "missing");
}

TEST_P(PowercutVolume, NamesWhatACutChangedWithoutChangingIt) {
    ASSERT_EQ(put(file("db"), std::string(8192, 'a'), true), 0);
    ASSERT_EQ(put(file("tmp"), "text", true), 0);
    ASSERT_TRUE(volume_->power_on(Keep::nothing, 1));
    const FileTree durable = *list_tree(volume_->data());
    ASSERT_EQ(put(file("db"), "b", false), 0);
    ASSERT_EQ(put(file("x"), "text", false), 0);
    fs::rename(file("tmp"), file("z"));
    const auto before = capture_tree(volume_->data(), durable);
    ASSERT_TRUE(before) << describe(before.error());
    ASSERT_TRUE(volume_->power_on(Keep::everything, 1));
    const auto found = find_changes(*before, volume_->data());
    std::vector<std::string> sentences;
    for (const FileChange& change : *found)
        sentences.push_back(change.sentence);
    EXPECT_EQ(
        sentences, (std::vector<std::string>{
                       "4,096 bytes of `db` differ", "`x` is gone",
                       "the cut undid the rename of `tmp` to `z`"}));
}

TEST_P(PowercutVolume, APinnedImageOutlastsLaterCuts) {
    for (const std::string text : {"1", "2", "3"}) {
        ASSERT_EQ(put(file("a"), text, true), 0);
        ASSERT_TRUE(volume_->power_on(Keep::nothing, 1));
        ASSERT_TRUE(text != "1" || volume_->pin_image(true));
    }
    ASSERT_TRUE(volume_->save_pinned_image(directory_ / "image"));
    ASSERT_NO_FATAL_FAILURE(open({.image = directory_ / "image"}));
    EXPECT_EQ(get(file("a")), "1");
}

// Each test leaves one operation half done on the disk.
class PowercutHalfDone : public PowercutVolume {
  protected:
    void sync(const char* name) {
        const UniqueFd opened(::open(file(name).c_str(), O_RDONLY | O_CLOEXEC));
        ASSERT_EQ(::fsync(opened.get()), 0);
    }
    // Writes the block that holds the first inodes.
    void sync_a_neighbour() {
        fs::last_write_time(file("log"), fs::file_time_type{});
        sync("log");
    }
    FileTree cut() {
        FileTree before = *capture_tree(volume_->data());
        EXPECT_TRUE(volume_->power_on(Keep::nothing, 1));
        return before;
    }
};

TEST_P(PowercutHalfDone, AReplacedFileIsNeverLostWithItsSyncedSuccessor) {
    for (const char* name : {"log", "st\tate", "tmp"})
        ASSERT_EQ(put(file(name), name, true), 0);
    fs::rename(file("tmp"), file("st\tate"));
    sync_a_neighbour();
    const FileTree before = cut();
    ASSERT_EQ(get(file("st\tate")), "missing");
    EXPECT_EQ(volume_->complete_half_done(before).value_or(0), 1U);
    ASSERT_TRUE(volume_->save_image(directory_ / "image"));
    ASSERT_NO_FATAL_FAILURE(open({.image = directory_ / "image"}));
    EXPECT_EQ(get(file("st\tate")), "tmp");
}

TEST_P(PowercutHalfDone, AFileIsNeverLostBetweenTwoDirectories) {
    fs::create_directory(file("a"));
    fs::create_directory(file("b"));
    ASSERT_EQ(put(file("a/x"), "text", true), 0);
    ASSERT_TRUE(volume_->commit_journal());
    fs::rename(file("a/x"), file("b/x"));
    sync("a");
    const FileTree before = cut();
    ASSERT_EQ(get(file("a/x")) + get(file("b/x")), "missingmissing");
    EXPECT_EQ(volume_->complete_half_done(before).value_or(0), 1U);
    EXPECT_EQ(get(file("b/x")), "text");
}

TEST_P(PowercutHalfDone, ADeletedFileNeverReturnsWithAnothersData) {
    ASSERT_EQ(put(file("old"), std::string(1 << 20, 'o'), true), 0);
    for (int i = 0; i < 32; ++i) // so that the next inode is in another block
        ASSERT_EQ(put(file("pad") += std::to_string(i), "", false), 0);
    ASSERT_EQ(put(file("log"), "", false), 0);
    ASSERT_TRUE(volume_->commit_journal());
    ASSERT_TRUE(volume_->power_on(Keep::nothing, 1));
    fs::remove(file("old"));
    ASSERT_EQ(put(file("log"), std::string(1 << 20, 'n'), false), 0);
    sync("log");
    const FileTree before = cut();
    if (get(file("old")).find('n') == std::string::npos) GTEST_SKIP() << "no block was reused";
    EXPECT_EQ(volume_->complete_half_done(before).value_or(0), 1U);
    EXPECT_FALSE(fs::exists(file("old")));
    EXPECT_TRUE(get(file("log")) == std::string(1 << 20, 'n'));
}

TEST_P(PowercutHalfDone, MissingSyncsStayVisible) {
    for (const char* name : {"log", "tmp"})
        ASSERT_EQ(put(file(name), name, true), 0);
    fs::rename(file("tmp"), file("first"));
    ASSERT_EQ(put(file("state"), "", false), 0);
    sync_a_neighbour();
    EXPECT_EQ(volume_->complete_half_done(cut()).value_or(9), 0U);
    EXPECT_EQ(get(file("first")), "missing");
    EXPECT_EQ(get(file("state")), "missing");
}

INSTANTIATE_TEST_SUITE_P(
    , PowercutHalfDone, ::testing::Values(FileSystem::ext4_nojournal),
    [](const auto&) { return "ext4_nojournal"; });

TEST_P(PowercutVolume, ADiskThatIgnoresFlushesLosesSyncedFiles) {
    volume_->set({.ignores_flushes = true});
    ASSERT_EQ(put(file("synced"), "lost", true), 0);
    EXPECT_GT(volume_->counters().ignored_flushes, 0U);
    ASSERT_TRUE(volume_->power_on(Keep::nothing, 1));
    EXPECT_EQ(get(file("synced")), "missing");
}

TEST_P(PowercutVolume, ACutInsideAFlushHoldsItAndDiscardsIt) {
    volume_->arm({.at = Trigger::At::flush, .count = 1});
    auto writer = std::async(std::launch::async, [&] { return put(file("a"), "lost", true); });
    EXPECT_TRUE(eventually([&] { return !volume_->powered(); }));
    EXPECT_EQ(writer.wait_for(std::chrono::milliseconds(50)), std::future_status::timeout);
    volume_->release();
    EXPECT_EQ(writer.get(), 0);
    const auto cut = volume_->power_on(Keep::nothing, 1);
    ASSERT_TRUE(cut);
    EXPECT_TRUE(cut->inside_flush);
    EXPECT_GT(cut->unflushed_bytes, 0U);
    EXPECT_NE(get(file("a")), "lost");
}

TEST_P(PowercutVolume, ACutCanWaitForUnflushedData) {
    for (const Trigger::At at : {Trigger::At::write, Trigger::At::flush}) {
        for (std::uint64_t count = 1; count <= 3; ++count) {
            ASSERT_EQ(put(file("a"), "text", true), 0);
            volume_->arm({.at = at, .count = count, .hold = false, .needs_unflushed_data = true});
            for (int n = 0; n < 10 && volume_->powered(); ++n)
                ASSERT_EQ(put(file("a"), "text", true), 0);
            EXPECT_FALSE(volume_->powered());
            const auto cut = volume_->power_on(Keep::nothing, 1);
            ASSERT_TRUE(cut);
            EXPECT_GT(cut->unflushed_bytes, 0U) << count;
        }
    }
}

TEST_P(PowercutVolume, TearsNoFinerThanTheFileSystemSurvives) {
    volume_->set({.ignores_flushes = true});
    ASSERT_EQ(put(file("a"), std::string(1 << 20, 'x'), true), 0);
    const auto cut = volume_->settle(Keep::sectors_512, 2);
    ASSERT_TRUE(cut);
    EXPECT_EQ(
        cut->torn_writes > 0 || cut->kept_bytes > 0, GetParam() != FileSystem::ext4_nojournal);
    if (GetParam() == FileSystem::btrfs) {
        EXPECT_EQ(cut->kept_bytes % 4096, 0U);
    }
    EXPECT_EQ(
        survivable(GetParam(), Keep::sectors_512) == Keep::sectors_512,
        GetParam() == FileSystem::ext4);
}

TEST_P(PowercutVolume, StallsSlowsAndFailsOnCommand) {
    volume_->set({.stalled = true});
    auto writer = std::async(std::launch::async, [&] { return put(file("a"), "text", true); });
    EXPECT_TRUE(eventually([&] { return volume_->counters().stalled > 0; }));
    EXPECT_EQ(writer.wait_for(std::chrono::milliseconds(50)), std::future_status::timeout);
    volume_->set({});
    EXPECT_EQ(writer.get(), 0);
    EXPECT_EQ(volume_->counters().delayed, 0U);

    volume_->set({.flush_time = std::chrono::milliseconds(30)});
    const auto began = std::chrono::steady_clock::now();
    EXPECT_EQ(put(file("b"), "text", true), 0);
    EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(30));
    EXPECT_GT(volume_->counters().delayed, 0U);

    volume_->set({.failing = true});
    EXPECT_NE(put(file("c"), "text", true), 0);
    EXPECT_GT(volume_->counters().failed, 0U);
    volume_->set({});
    ASSERT_TRUE(volume_->power_on(Keep::everything, 1));
    EXPECT_EQ(get(file("b")), "text");
    EXPECT_EQ(put(file("c"), "text", true), 0);
}

TEST_P(PowercutVolume, FillsUpWithoutUsingMemory) {
    const auto taken = volume_->fill(true);
    ASSERT_TRUE(taken) << describe(taken.error());
    EXPECT_GT(*taken, 500U << 20);
    EXPECT_EQ(put(file("a"), std::string(4 << 20, 'x'), true), ENOSPC);
    ASSERT_TRUE(volume_->fill(false));
    EXPECT_EQ(put(file("b"), std::string(4 << 20, 'x'), true), 0);
    EXPECT_LT(volume_->counters().memory_peak_bytes, 200U << 20);
}

TEST_P(PowercutVolume, FlipsOneBitOfAFile) {
    if (GetParam() == FileSystem::btrfs) {
        EXPECT_EQ(volume_->flip_bit(1).error().code, Errc::unsupported);
        return;
    }
    EXPECT_EQ(volume_->flip_bit(1).error().code, Errc::not_found);
    ASSERT_EQ(put(file("a"), std::string(20'000, 'x'), true), 0);
    EXPECT_EQ(volume_->flip_bit(1).value_or(""), file("a"));
    const std::string found = get(file("a"));
    EXPECT_EQ(std::count(found.begin(), found.end(), 'x'), 19'999);
    EXPECT_GT(volume_->counters().rotten_reads, 0U);
}

TEST_P(PowercutVolume, NamesItsMemoryLimit) {
    ASSERT_NO_FATAL_FAILURE(open({.memory_max_bytes = 80 << 20}));
    EXPECT_TRUE(volume_->healthy());
    EXPECT_NE(put(file("a"), std::string(90 << 20, 'x'), true), 0);
    ASSERT_FALSE(volume_->healthy());
    EXPECT_EQ(
        volume_->healthy().error().context, "the modelled disk reached its memory limit of 80 MiB");
}

INSTANTIATE_TEST_SUITE_P(
    , PowercutVolume,
    ::testing::Values(
        FileSystem::ext4, FileSystem::ext4_nojournal, FileSystem::xfs, FileSystem::btrfs),
    [](const auto& row) {
        std::string name(to_string(row.param));
        std::replace(name.begin(), name.end(), '-', '_');
        return name;
    });

} // namespace volume_test
} // namespace promtact::block
