// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstring>
#include <fstream>

#include <promtact/base/os/read_file.hpp>
#include <promtact/service/backup.hpp>

#include "confined.hpp"
#include "fixture_internal.hpp"

namespace promtact::service {
namespace storage_test {

namespace fs = std::filesystem;

std::atomic<bool> faulty = false;
std::atomic<int> fired = 0;

bool is_snapshot(int fd) {
    return fs::read_symlink("/proc/self/fd/" + std::to_string(fd)).filename() == "snapshot.tmp";
}

struct ServiceStorage : Service {
    void TearDown() override {
        faulty = false;
        Service::TearDown();
        fired = 0;
    }
};

TEST_F(ServiceStorage, FallsBackToPwriteWhereIoUringIsBlocked) {
    on_server_thread = [] { EXPECT_TRUE(test_support::forbid_io_uring()); };
    launch();
    EXPECT_TRUE(logs("io_uring is unavailable"));
    EXPECT_EQ(status().storage, "pwrite");
    EXPECT_TRUE(user().put("k", "v").ok());
    stop(1);
    on_server_thread = [] {};
    launch();
    EXPECT_EQ(user().get("k").value, "v");
}

TEST_F(ServiceStorage, AFailedSyncStopsTheNodeAndIsNeverAcknowledged) {
    io = IoMode::pwrite;
    calls.fdatasync = [](int fd) {
        errno = EIO;
        return faulty ? -1 : ::fdatasync(fd);
    };
    launch();
    ASSERT_TRUE(user().put("kept", "v").ok());
    auto connection = connect(node().client);
    faulty = true;
    const auto response = connection.call({.op = Op::put, .key = "k"}, patience());
    EXPECT_TRUE(!response || response->status != Status::ok);
    EXPECT_EQ(exit_of(1).code, Errc::io);
    faulty = false;
    launch();
    EXPECT_EQ(user().get("kept").value, "v");
}

TEST_F(ServiceStorage, WritesContinueWhileEverySnapshotSyncHangs) {
    file.snapshot_entries = 10;
    calls.fdatasync = [](int fd) {
        if (faulty && is_snapshot(fd)) ++fired;
        while (faulty && is_snapshot(fd))
            std::this_thread::sleep_for(5ms);
        return ::fdatasync(fd);
    };
    launch(3);
    faulty = true;
    auto client = user();
    ASSERT_TRUE(eventually([&] { return client.put("k", "v").ok() && fired == 3; }));
    for (int i = 0; i < 30; ++i)
        ASSERT_TRUE(client.put("k", std::to_string(i)).ok());
    EXPECT_EQ(client.get("k").value, "29");
    EXPECT_EQ(status().snapshot_index, 0U);
    faulty = false;
    EXPECT_TRUE(eventually([&] { return status().snapshot_index > 0; }));
}

TEST_F(ServiceStorage, ASlowFollowerUnderLoadNeedsOnlyOneSnapshot) {
    keep_the_leader();
    file.snapshot_entries = 5;
    launch(3);
    stop(3);
    auto client = user();
    ASSERT_TRUE(client.put("large", std::string(900'000, 'v')).ok());
    const auto write_until = [&](const std::function<bool()>& done) {
        return eventually([&] { return client.put("k", "v").ok() && done(); });
    };
    ASSERT_TRUE(write_until(
        [&] { return metric("promtact_snapshots_written_total", client.get("k").leader) > 4; }));
    // The transfer now takes many times as long as the leader needs for its next snapshot.
    calls.fdatasync = [](int fd) {
        if (is_snapshot(fd)) std::this_thread::sleep_for(100ms);
        return ::fdatasync(fd);
    };
    start(3);
    auto caught_up =
        std::async(std::launch::async, [&] { return eventually([&] { return status(3).ready; }); });
    EXPECT_TRUE(write_until([&] { return caught_up.wait_for(0s) == std::future_status::ready; }));
    EXPECT_TRUE(caught_up.get());
    EXPECT_EQ(status(3).snapshots_installed, 1U);
}

TEST_F(ServiceStorage, DisksThatFillInTurnAreNamedAndNoRestoreIsAdvised) {
    io = IoMode::pwrite;
    calls.pwrite = [](int fd, const void* data, size_t size, off_t offset) -> ssize_t {
        if (!faulty || !is_snapshot(fd)) return ::pwrite(fd, data, size, offset);
        errno = ENOSPC;
        return -1;
    };
    static std::atomic<int> last_full_member;
    calls.fallocate = [](int fd, int mode, off_t offset, off_t size) {
        const fs::path wal = fs::read_symlink("/proc/self/fd/" + std::to_string(fd)).parent_path();
        if (!faulty || std::atoi(wal.parent_path().filename().c_str()) > last_full_member)
            return ::fallocate(fd, mode, offset, size);
        errno = ENOSPC;
        return -1;
    };
    launch(3);
    skip_log();
    client::Options options = *client::options_for(file);
    options.timeout = 200ms;
    client::Client impatient(options);
    const auto write_until_logged = [&](const std::string& text) {
        return eventually([&] {
            static_cast<void>(impatient.put("k", std::string(200'000, 'v')).ok());
            const std::scoped_lock lock(mutex);
            return log.find(text) != std::string::npos;
        });
    };
    last_full_member = 1;
    faulty = true;
    ASSERT_TRUE(write_until_logged("the disk is full"));
    ASSERT_TRUE(user().put("ahead", "v").ok());
    last_full_member = 3;
    EXPECT_TRUE(
        write_until_logged(R"(node=1 reason="no leader: the disk is full on member 1, member)"));
    faulty = false;
    EXPECT_TRUE(user().put("k", "v").ok());
    const std::scoped_lock lock(mutex);
    EXPECT_THAT(log.substr(log_skipped), ::testing::Not(HasSubstr("backup restore")));
}

TEST_F(ServiceStorage, AMemberThatLagsBehindStalledDisksAdvisesNoRestore) {
    io = IoMode::pwrite;
    calls.fdatasync = [](int fd) {
        while (faulty)
            std::this_thread::sleep_for(5ms);
        return ::fdatasync(fd);
    };
    launch(3);
    stop(1);
    auto client = user();
    ASSERT_TRUE(client.put("ahead", "v").ok());
    faulty = true;
    auto stalled = std::async(std::launch::async, [&] { return client.put("k", "v").ok(); });
    EXPECT_TRUE(eventually([&] { return status(2).leader == 0 && status(3).leader == 0; }));
    calls = real_sys_calls;
    start(1);
    EXPECT_TRUE(eventually([&] { return status(1).problem.ends_with("which has later entries"); }));
    faulty = false;
    EXPECT_TRUE(stalled.get());
}

TEST_F(ServiceStorage, NoRoomForASnapshotFailsTheBackupButNotTheNode) {
    calls.pwrite = [](int fd, const void* data, size_t size, off_t offset) -> ssize_t {
        if (!faulty || !is_snapshot(fd)) return ::pwrite(fd, data, size, offset);
        errno = ENOSPC;
        return -1;
    };
    launch();
    faulty = true;
    auto connection = connect(node().client);
    EXPECT_TRUE(eventually([&] {
        return connection.call({.op = Op::backup}, patience())->status == Status::unavailable;
    }));
    EXPECT_TRUE(user().put("k", "v").ok());
    faulty = false;
    EXPECT_TRUE(user().backup(directory / "backup"));
}

TEST_F(ServiceStorage, ForeignAndPartlyWipedDirectoriesAreRefusedAndKept) {
    launch();
    ASSERT_TRUE(user().put("k", "v").ok());
    EXPECT_EQ(backup_data_directory(node().data_dir, directory / "b").error().code, Errc::busy);
    stop(1);
    for (const char* part : {"/member.json", "/wal", "/snapshots"}) {
        const std::string path = node().data_dir + part;
        fs::rename(path, directory / "aside");
        if (fs::is_directory(directory / "aside")) fs::create_directory(path);
        start(1);
        EXPECT_EQ(exit_of(1).code, path.ends_with("snapshots") ? Errc::corrupt : Errc::refused);
        fs::rename(directory / "aside", path);
    }
    file.name = "other";
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("belongs to cluster"));
    file.name = "";
    launch();
    EXPECT_EQ(user().get("k").value, "v");
}

TEST_F(ServiceStorage, ARestoredNodeJoinsOnlyNodesOfTheSameBackup) {
    launch(2);
    ASSERT_TRUE(user().put("k", "old").ok());
    ASSERT_TRUE(user().backup(directory / "backup"));
    const std::uint64_t later_session = user().call({.op = Op::open_session}).session;
    ASSERT_TRUE(user().put("k", "new").ok());
    const auto restore = [&](std::uint64_t id) {
        stop(id);
        EXPECT_EQ(
            restore_backup(directory / "backup", node(id).data_dir).error().code, Errc::refused);
        fs::remove_all(node(id).data_dir);
        EXPECT_TRUE(restore_backup(directory / "backup", node(id).data_dir));
        start(id);
    };
    restore(1);
    EXPECT_TRUE(logs("started from another backup"));
    EXPECT_EQ(status().digest, verify_backup(directory / "backup")->digest);
    restore(2);
    EXPECT_EQ(user().get("k").value, "old");
    EXPECT_GT(user().call({.op = Op::open_session}).session, later_session + 1000);
}

TEST_F(ServiceStorage, AClientThatOutlivesARebuiltClusterLosesNoWrite) {
    launch();
    std::vector<client::Client> survivors;
    for (int i = 0; i < 2; ++i)
        ASSERT_TRUE(survivors.emplace_back(user()).put("k", "before").ok());
    stop(1);
    fs::remove_all(node().data_dir);
    launch();
    std::vector<client::Client> newcomers; // they get the same session ids
    for (int i = 0; i < 2; ++i)
        ASSERT_TRUE(newcomers.emplace_back(user()).put("k", "theirs").ok());
    for (const std::size_t i : {0U, 1U, 1U})
        ASSERT_TRUE(newcomers[i].put("k", "theirs").ok());
    for (const std::size_t i : {0U, 1U}) {
        EXPECT_TRUE(survivors[i].put("k", std::to_string(i)).ok());
        EXPECT_EQ(user().get("k").value, std::to_string(i));
    }
}

TEST_F(ServiceStorage, AnOfflineBackupReportsADamagedTail) {
    io = IoMode::pwrite;
    // The sync of the last key fails, which ends the node without a clean close.
    calls.pwrite = [](int fd, const void* data, size_t size, off_t offset) -> ssize_t {
        if (::memmem(data, size, "last key", 8) != nullptr) faulty = true;
        return ::pwrite(fd, data, size, offset);
    };
    calls.fdatasync = [](int fd) {
        errno = EIO;
        return faulty ? -1 : ::fdatasync(fd);
    };
    launch();
    ASSERT_TRUE(user().put("k", "v").ok());
    static_cast<void>(
        connect(node().client)
            .call(
                {.op = Op::put, .key = "k", .value = std::string(6000, 'v') + "last key"},
                patience())
            .has_value());
    ASSERT_EQ(exit_of(1).code, Errc::io);
    fs::copy(node().data_dir, directory / "intact", fs::copy_options::recursive);
    for (const auto& entry : fs::directory_iterator(node().data_dir + "/wal")) {
        std::string bytes = *read_text_file(entry.path(), Bytes{2U << 20});
        if (const auto at = bytes.find("last key"); at != std::string::npos)
            std::ofstream(entry.path()) << bytes.replace(at - at % 4096, 4096, 4096, '\0');
    }
    for (const std::string name : {"intact", "1"}) {
        const auto info =
            backup_data_directory(directory.path() / name, directory.path() / (name + "b"));
        ASSERT_TRUE(info) << name << ": " << info.error().context;
        EXPECT_EQ(info->possible_loss, name != "intact");
    }
}

TEST_F(ServiceStorage, OneBatchReturnsABoundedAmountOfValues) {
    io = IoMode::pwrite;
    file.election_ticks = 200;
    calls.fdatasync = [](int fd) {
        while (faulty)
            std::this_thread::sleep_for(5ms);
        return ::fdatasync(fd);
    };
    launch();
    ASSERT_TRUE(user().put("k", std::string(wire::value_bytes_max, 'v')).ok());
    faulty = true;
    std::vector<client::Connection> connections;
    for (int i = 1; i <= 70; ++i) {
        connections.emplace_back(connect(node().client))
            .send({.op = Op::compare_and_set, .key = "k"});
        ASSERT_TRUE(connections.back().flush());
        if (i != 1 && i != 70) continue; // the first blocks the disk, and the rest form one batch
        ASSERT_TRUE(eventually([&] { return metric("promtact_requests_in_flight") == i; }));
    }
    faulty = false;
    std::map<Status, int> answers;
    for (client::Connection& connection : connections)
        ++answers[connection.receive(patience())->status];
    EXPECT_GE(answers[Status::mismatch], 64);
    EXPECT_GE(answers[Status::timeout], 5);
}

TEST_F(ServiceStorage, AFounderThatMissedTheRestoreStops) {
    launch();
    ASSERT_TRUE(user().backup(directory / "backup"));
    stop(1);
    fs::remove_all(node().data_dir);
    declare(2);
    ASSERT_TRUE(restore_backup(directory / "backup", node(1).data_dir));
    start(1);
    start(2);
    EXPECT_THAT(exit_of(2).context, HasSubstr("restore the same backup"));
}

TEST_F(ServiceStorage, EveryDamagedOrTruncatedBackupIsRejected) {
    launch();
    ASSERT_TRUE(user().put("k", "v").ok());
    const std::string digest = status().digest;
    stop(1);
    ASSERT_EQ(backup_data_directory(node().data_dir, directory / "good")->digest, digest);
    EXPECT_EQ(
        backup_data_directory(node().data_dir, directory / "good").error().code, Errc::exists);
    const std::string good = *read_text_file(directory / "good", Bytes{4096});
    for (std::size_t at = 0; at < good.size(); ++at) {
        std::string damaged = good;
        damaged[at] ^= 0x10;
        for (const std::string& bytes : {damaged, good.substr(0, at)}) {
            std::ofstream(directory / "bad") << bytes;
            ASSERT_FALSE(restore_backup(directory / "bad", directory / "target")) << at;
            fs::remove(directory / "bad");
        }
    }
    EXPECT_FALSE(fs::exists(directory / "target"));
}

} // namespace storage_test
} // namespace promtact::service
