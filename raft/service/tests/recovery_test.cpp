// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Torn and damaged files, and slow disks.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <promtact/base/os/read_file.hpp>
#include <promtact/service/backup.hpp>
#include <promtact/wire/peer.hpp>

#include "disk/data_directory.hpp"
#include "fixture_internal.hpp"

namespace promtact::service {
namespace recovery_test {

namespace fs = std::filesystem;

constexpr std::size_t block = 4096;
std::atomic<int> sync_delay_ms = 0;
std::atomic<bool> hanging = false;
std::atomic<bool> deleting = false;

int delayed_sync(int fd) {
    std::this_thread::sleep_for(std::chrono::milliseconds(sync_delay_ms));
    while (hanging)
        std::this_thread::sleep_for(5ms);
    return ::fdatasync(fd);
}

int sync_and_delete_partial_snapshot(int fd) {
    std::error_code ignored;
    const fs::path path = fs::read_symlink("/proc/self/fd/" + std::to_string(fd), ignored);
    if (path.filename() == "snapshot.tmp" && deleting.exchange(false)) fs::remove(path);
    return ::fdatasync(fd);
}

std::string contents(const fs::path& path) {
    return *read_text_file(path, Bytes{8U << 20});
}

struct ServiceRecovery : Service {
    int backups = 0;

    void TearDown() override {
        sync_delay_ms = 0;
        hanging = false;
        Service::TearDown();
    }

    fs::path data(std::uint64_t id) { return node(id).data_dir; }

    /// Applies `change` to each file of the directory that contains `text`, at its position.
    template <class Change>
    void edit(const fs::path& folder, const std::string& text, const Change& change) {
        int files = 0;
        for (const auto& entry : fs::directory_iterator(folder)) {
            std::string bytes = contents(entry.path());
            const std::size_t at = bytes.find(text);
            if (at == std::string::npos) continue;
            change(bytes, at);
            std::fstream(entry.path(), std::ios::in | std::ios::out) << bytes;
            ++files;
        }
        ASSERT_GT(files, 0) << text << " in " << folder;
    }
    void flip(const fs::path& folder, const std::string& text) {
        edit(folder, text, [](std::string& bytes, std::size_t at) { bytes[at] ^= 1; });
    }
    /// Zeroes the log from the block with this text on.
    void erase_from(std::uint64_t id, const std::string& text) {
        edit(data(id) / "wal", text, [](std::string& bytes, std::size_t at) {
            const std::size_t kept = at - at % block;
            bytes.replace(kept, bytes.size(), bytes.size() - kept, '\0');
        });
    }

    void put_on(std::initializer_list<std::uint64_t> ids, const std::string& value) {
        const client::Reply reply = user().put("k", value);
        ASSERT_TRUE(reply.ok());
        for (const std::uint64_t id : ids)
            ASSERT_TRUE(eventually([&] { return status(id).applied >= reply.index; }));
    }
    /// The leader stops last. Its leadership transfer would add an entry to only some of the logs.
    void stop_all() {
        std::vector<std::uint64_t> followers;
        for (const auto& [id, server] : running)
            if (status(id).role != "leader") followers.push_back(id);
        for (const std::uint64_t id : followers)
            running[id].stop = true;
        for (const std::uint64_t id : followers)
            stop(id);
        while (!running.empty())
            stop(running.begin()->first);
        skip_log();
    }
    /// Returns once the member's log no longer holds what it has applied so far.
    void compact(std::uint64_t id) {
        const auto applied = static_cast<double>(status(id).applied);
        for (int i = 0; i < 2; ++i) { // a backup that waits for a snapshot hurries the compaction
            ASSERT_TRUE(user().put("filler", "v").ok());
            client::Client local(
                {.addresses = {node(id).client}, .timeout = 30s, .attempt_timeout = 30s});
            ASSERT_TRUE(local.backup(directory.path() / ("backup-" + std::to_string(++backups))));
        }
        ASSERT_TRUE(eventually([&] { return metric("promtact_compacted_index", id) >= applied; }));
    }
    void move_snapshots(const fs::path& from, const fs::path& to) {
        fs::create_directories(to);
        for (const fs::path& path : std::vector<fs::path>(fs::directory_iterator(from), {}))
            fs::rename(path, to / path.filename());
    }
    void delete_snapshots(std::uint64_t id) {
        for (const fs::path& path :
             std::vector<fs::path>(fs::directory_iterator(data(id) / "snapshots"), {}))
            if (path.extension() == ".snap") fs::remove(path);
    }

    /// Puts a file in the place of the directory, so that it cannot be made again.
    void block_snapshots(std::uint64_t id) {
        fs::rename(data(id) / "snapshots", data(id) / "gone");
        std::ofstream(data(id) / "snapshots") << "in the way";
        fs::remove_all(data(id) / "gone");
    }

    /// The superblock of an idle member, once its mark covers the log.
    std::string settled_superblock(std::uint64_t id) {
        std::string bytes;
        EXPECT_TRUE(eventually([&] {
            bytes = contents(data(id) / "wal/SUPER");
            for (std::size_t slot = 0; slot < bytes.size(); slot += block) {
                const auto mark = load_le<std::uint32_t>(bytes_of(bytes), slot + 120 + 7 * 8);
                if (mark == status(id).last_index) return true;
            }
            return false;
        }));
        return bytes;
    }

    /// Leaves what a power cut leaves: "old" on all members, and `value` on 1 and 2. The mark of
    /// member 2 covers `value` or not. The WITNESS files, which are written on a timer, never do.
    void crash_after(const std::string& value, bool marked) {
        launch(3);
        lead(1);
        put_on({1, 2, 3}, "old");
        stop(3);
        std::string super = settled_superblock(2);
        for (const std::uint64_t id : {1U, 2U}) {
            ASSERT_TRUE(eventually([&] { return fs::exists(data(id) / "WITNESS"); }));
            fs::copy(data(id) / "WITNESS", directory.path() / (std::to_string(id) + ".before"));
        }
        put_on({1, 2}, value);
        if (marked) super = settled_superblock(2);
        settled_superblock(1);
        for (const std::string id : {"1", "2"}) {
            fs::copy(
                directory.path() / id, directory.path() / (id + "c"), fs::copy_options::recursive);
        }
        stop_all();
        for (const std::string id : {"1", "2"}) {
            const fs::path folder = directory.path() / id;
            fs::rename(folder, directory.path() / (id + ".stopped"));
            fs::rename(directory.path() / (id + "c"), folder);
            fs::rename(directory.path() / (id + ".before"), folder / "WITNESS");
            fs::remove(folder / "LOCATION"); // a power cut makes no copy
        }
        std::ofstream(data(2) / "wal/SUPER") << super;
    }

    void expect_wait_for_member_1() {
        start(2);
        start(3);
        EXPECT_TRUE(logs("waiting for member 1, which may hold entries"));
        for (const std::uint64_t id : {2U, 3U}) {
            EXPECT_TRUE(eventually(
                [&] { return status(id).problem.starts_with("no leader: waiting for member 1"); }));
        }
        start(1);
    }

    void expect_repaired(const std::string& value) {
        EXPECT_EQ(user().get("k").value, value);
        for (const std::uint64_t id : {1U, 2U, 3U}) {
            ASSERT_TRUE(eventually([&] { return status(id).ready; }));
            EXPECT_TRUE(eventually([&] { return metric("promtact_log_damaged", id) == 0; }));
            EXPECT_EQ(ask({.op = Op::get, .stale = true, .key = "k"}, id).value, value);
        }
    }
};

const std::string two_blocks = std::string(6000, 'v') + "its end";

TEST_F(ServiceRecovery, AMajorityElectsALeaderAfterATornWrite) {
    crash_after(two_blocks, false);
    erase_from(2, "its end");
    start(2);
    start(3);
    EXPECT_EQ(user().get("k").value, "old");
}

TEST_F(ServiceRecovery, AnEntryAfterTheMarkIsWaitedForIfTheMemberRecordedItsCommit) {
    crash_after(two_blocks, false);
    fs::rename(directory.path() / "2.stopped/WITNESS", data(2) / "WITNESS");
    erase_from(2, "its end");
    expect_wait_for_member_1();
    expect_repaired(two_blocks);
}

TEST_F(ServiceRecovery, OneIntactCopyRepairsASyncedEntry) {
    crash_after(two_blocks, true);
    erase_from(2, "its end");
    start(1);
    start(2);
    EXPECT_EQ(user().get("k").value, two_blocks);
    EXPECT_TRUE(logs("lacks synced entries"));
}

TEST_F(ServiceRecovery, ASyncedEntryThatVanishedIsWaitedFor) {
    crash_after("new value", true);
    erase_from(2, "new value");
    expect_wait_for_member_1();
    expect_repaired("new value");
}

TEST_F(ServiceRecovery, ASoleVoterServesNothingAfterAKnownLossUntilTheOperatorAccepts) {
    launch();
    put_on({1}, "old");
    put_on({1}, "new value");
    const std::string super = settled_superblock(1);
    stop(1);
    std::ofstream(data(1) / "wal/SUPER") << super;
    fs::remove(data(1) / "WITNESS");
    erase_from(1, "new value");
    for (int starts = 0; starts < 2; ++starts) {
        if (starts > 0) stop(1);
        start(1);
        ASSERT_TRUE(eventually([&] { return status().problem.ends_with("what is left"); }));
        for (const bool stale : {false, true})
            EXPECT_EQ(ask({.op = Op::get, .stale = stale, .key = "k"}).status, Status::no_leader);
    }
    accept_loss({1});
    EXPECT_EQ(user().get("k").value, "old");
}

TEST_F(ServiceRecovery, StrictRecoveryAlsoWaitsForAnEntryAfterTheMark) {
    file.strict_recovery = true;
    crash_after("new value", false);
    erase_from(2, "new value");
    expect_wait_for_member_1();
    expect_repaired("new value");
}

TEST_F(ServiceRecovery, IntactEntriesAfterTheDamageAndTheMarkAreWaitedFor) {
    crash_after("new value", false);
    flip(data(2) / "wal", "old");
    expect_wait_for_member_1();
    expect_repaired("new value");
}

TEST_F(ServiceRecovery, TwoMembersWithDamagedOldEntriesAreRepairedByTheThird) {
    launch(3);
    for (const char* value : {"value-1", "value-2", "value-3"})
        put_on({1, 2, 3}, value);
    const std::uint64_t term = status(1).term;
    stop_all();
    flip(data(1) / "wal", "value-1");
    flip(data(2) / "wal", "value-2");
    start(1);
    start(2);
    EXPECT_TRUE(logs("waiting for member 3"));
    EXPECT_GE(status(1).term, term);
    start(3);
    expect_repaired("value-3");
    EXPECT_TRUE(fs::exists(data(1) / "wal.damaged/SUPER"));
}

TEST_F(ServiceRecovery, TheDirectoryOfAnInterruptedRebuildIsEmptiedAndUsedAgain) {
    launch(3);
    for (const char* value : {"value-1", "value-2", "value-3"})
        put_on({1, 2, 3}, value);
    stop_all();
    flip(data(1) / "wal", "value-1");
    const fs::perms marked = fs::perms::owner_all | fs::perms::group_exec;
    fs::create_directory(data(1) / "wal.partial");
    fs::permissions(data(1) / "wal.partial", marked);
    std::ofstream(data(1) / "wal.partial/SUPER") << "half written";
    start(1);
    start(2);
    start(3);
    expect_repaired("value-3");
    EXPECT_EQ(fs::status(data(1) / "wal").permissions(), marked);
}

TEST_F(ServiceRecovery, NobodyLeadsWhenEveryCopyOfAnEntryIsDamaged) {
    launch(3);
    for (const char* value : {"value-1", "value-2", "value-3"})
        put_on({1, 2, 3}, value);
    stop_all();
    for (const std::uint64_t id : {1U, 2U, 3U}) {
        flip(data(id) / "wal", "value-2");
        start(id);
    }
    EXPECT_TRUE(logs("`ctl accept-loss` goes on"));
    for (const std::uint64_t id : {1U, 2U, 3U})
        EXPECT_EQ(status(id).leader, 0U);
    accept_loss({1, 2, 3});
    EXPECT_EQ(user().get("k").value, "value-1");
}

TEST_F(ServiceRecovery, AConnectedVoterThatWithholdsItsVoteIsNotCalledMissing) {
    crash_after("new value", true);
    flip(data(1) / "wal", "old");
    erase_from(2, "new value");
    for (const std::uint64_t id : {1U, 2U, 3U})
        start(id);
    EXPECT_TRUE(logs("every voter is connected, but there is no vote from member"));
}

TEST_F(ServiceRecovery, NoBackupOfADamagedMemberPassesForComplete) {
    launch(3);
    for (const char* value : {"value-1", "value-2", "value-3"})
        put_on({1, 2, 3}, value);
    stop_all();
    flip(data(1) / "wal", "value-2");
    const std::string backup = directory.path() / "backup";
    const auto unopened = backup_data_directory(data(1), backup);
    ASSERT_FALSE(unopened);
    EXPECT_THAT(unopened.error().context, HasSubstr(data(1).string() + " is damaged"));

    const wire::Request stale_backup{.op = Op::backup, .stale = true};
    start(1);
    ASSERT_TRUE(eventually([&] { return status(1).id == 1; }));
    const wire::Response refused = ask(stale_backup);
    EXPECT_EQ(refused.status, Status::no_leader);
    EXPECT_THAT(refused.message, HasSubstr("lacks synced entries"));
    stop(1);
    const auto offline = backup_data_directory(data(1), backup);
    ASSERT_TRUE(offline);
    EXPECT_TRUE(offline->possible_loss);

    for (const std::uint64_t id : {1U, 2U, 3U})
        start(id);
    expect_repaired("value-3");
    EXPECT_EQ(ask(stale_backup).status, Status::ok);
}

TEST_F(ServiceRecovery, AMemberWithoutAnIntactSnapshotIsRepaired) {
    for (const bool compacted : {false, true}) {
        if (compacted) file.snapshot_entries = 10;
        launch(3);
        for (int i = 0; i < (compacted ? 60 : 1); ++i)
            put_on({1, 2, 3}, "value");
        stop(3);
        for (const auto& entry : fs::directory_iterator(data(3) / "snapshots"))
            fs::resize_file(entry.path(), 100);
        start(3);
        expect_repaired("value");
        lead(3);
        EXPECT_TRUE(logs("rebuilt the damaged store"));
        stop_all();
    }
}

TEST_F(ServiceRecovery, ALeaderRewritesARottenSnapshotThatAFollowerNeeds) {
    launch(3);
    for (const bool idle : {true, false}) { // the new snapshot has the same index, or a later one
        lead(1);
        stop(3);
        const std::string value = idle ? "first value" : "second value";
        for (int i = 0; i < 8; ++i)
            put_on({1, 2}, value);
        const std::uint64_t applied = status(1).applied;
        auto connection = connect(node(1).client);
        ASSERT_TRUE(connection.call({.op = Op::backup}, patience()));
        ASSERT_TRUE(eventually([&] { return status(1).snapshot_index >= applied; }));
        flip(data(1) / "snapshots", value);
        if (!idle) put_on({1, 2}, value);
        ASSERT_TRUE(eventually(
            [&] { return metric("promtact_compacted_index") >= static_cast<double>(applied); }));
        start(3);
        expect_repaired(value);
    }
    EXPECT_TRUE(logs("a snapshot file is damaged"));
}

TEST_F(ServiceRecovery, AMemberWarnsOfTheDamagedSnapshotThatItSkips) {
    launch();
    for (const std::string value : {"older value", "newer value"}) {
        put_on({1}, value);
        ASSERT_TRUE(user().backup(directory.path() / value));
    }
    stop(1);
    flip(data(1) / "snapshots", "newer value");
    start(1);
    EXPECT_EQ(user().get("k").value, "newer value");
    EXPECT_TRUE(logs("skipped a damaged snapshot"));
}

TEST_F(ServiceRecovery, ABackupSucceedsOnceItsRottenSnapshotIsRewritten) {
    launch();
    put_on({1}, "value");
    ASSERT_TRUE(user().backup(directory / "first"));
    flip(data(1) / "snapshots", "value");
    EXPECT_TRUE(eventually([&] { return user().backup(directory / "second").has_value(); }));
    EXPECT_TRUE(logs("a snapshot file is damaged"));
    EXPECT_EQ(contents(directory / "first"), contents(directory / "second"));
}

TEST_F(ServiceRecovery, AFollowerCatchesUpAfterTheSnapshotsOfTheOthersWereDeleted) {
    launch(3);
    stop(3);
    for (int i = 0; i < 8; ++i)
        put_on({1, 2}, "value");
    for (const std::uint64_t id : {1U, 2U})
        compact(id);
    for (const std::uint64_t id : {1U, 2U})
        delete_snapshots(id);
    start(3);
    expect_repaired("value");
    EXPECT_TRUE(logs("the file is missing"));
}

TEST_F(ServiceRecovery, ADeletedSnapshotIsRewrittenBeforeAnybodyNeedsIt) {
    launch();
    for (const bool compacted : {false, true}) { // the first snapshot holds only the configuration
        for (int i = 0; i < 8; ++i)
            put_on({1}, "value");
        if (compacted) compact(1);
        skip_log();
        delete_snapshots(1);
        ASSERT_TRUE(logs("snapshot written"));
        stop(1);
        launch();
        EXPECT_EQ(user().get("k").value, "value");
    }
}

TEST_F(ServiceRecovery, ABackupSurvivesTheDeletionOfACompleteOrPartialSnapshot) {
    calls.fdatasync = sync_and_delete_partial_snapshot;
    launch();
    put_on({1}, "value");
    ASSERT_TRUE(user().backup(directory / "first"));
    deleting = true;
    delete_snapshots(1);
    ASSERT_TRUE(eventually([&] { return user().backup(directory / "second").has_value(); }));
    EXPECT_TRUE(logs("snapshot abandoned"));
    EXPECT_EQ(contents(directory / "first"), contents(directory / "second"));
    EXPECT_TRUE(eventually([&] { return status().ready; }));
}

TEST_F(ServiceRecovery, ADeletedSnapshotDirectoryIsMadeAgain) {
    launch();
    put_on({1}, "value");
    fs::rename(data(1) / "snapshots", data(1) / "gone");
    fs::remove_all(data(1) / "gone");
    ASSERT_TRUE(eventually([&] { return metric("promtact_snapshots_written_total", 1) > 0; }));
    stop(1);
    start(1);
    EXPECT_EQ(user().get("k").value, "value");
}

TEST_F(ServiceRecovery, AClusterWithWholeLogsStartsWithoutItsSnapshotDirectories) {
    launch(3);
    put_on({1, 2, 3}, "value");
    stop_all();
    for (const std::uint64_t id : {1U, 2U, 3U}) {
        ASSERT_GT(fs::remove_all(data(id) / "snapshots"), 0U);
        start(id);
    }
    EXPECT_TRUE(eventually([&] { return user().get("k").value == "value"; }));
}

TEST_F(ServiceRecovery, AMemberWhoseLogFileWasDeletedIsNotReadyAndDoesNotLead) {
    launch(3);
    lead(1);
    fs::remove(data(1) / "wal/SUPER");
    EXPECT_TRUE(eventually([&] {
        const wire::NodeStatus first = status(1);
        return first.problem.find("wal/SUPER was deleted") != std::string::npos && first.leader > 1;
    }));
}

TEST_F(ServiceRecovery, AMemberWithoutASnapshotDirectoryKeepsServingAndIsNotReady) {
    launch();
    put_on({1}, "value");
    block_snapshots(1);
    EXPECT_TRUE(eventually([&] { return status().problem.starts_with("cannot replace a"); }));
    EXPECT_EQ(user().get("k").value, "value");
}

TEST_F(ServiceRecovery, ALeaderThatCannotWriteASnapshotTransfersLeadershipToAMemberThatCan) {
    launch(3);
    put_on({1, 2, 3}, "value");
    block_snapshots(2);
    ASSERT_TRUE(eventually([&] { return status(2).problem.starts_with("cannot replace a"); }));
    ASSERT_TRUE(eventually([&] { return user().call({.op = Op::transfer, .member = 1}).ok(); }));
    block_snapshots(1);
    EXPECT_TRUE(eventually([&] { return status(3).role == "leader"; }));
}

struct ServiceReturnedSnapshots : ServiceRecovery {
    fs::path away(std::uint64_t id) { return directory.path() / ("away" + std::to_string(id)); }

    /// Members 1 and 2 write their snapshots, and 3 receives its own. "last" is only in the logs.
    void stop_with_entries_after_the_snapshots() {
        launch(3);
        stop(3);
        for (int i = 0; i < 8; ++i)
            put_on({1, 2}, "first");
        for (const std::uint64_t id : {1U, 2U})
            compact(id);
        start(3);
        put_on({1, 2, 3}, "later");
        put_on({1, 2, 3}, "last");
        stop_all();
    }
    void start_once_without_snapshots(std::uint64_t id) {
        move_snapshots(data(id) / "snapshots", away(id));
        start(id);
        ASSERT_TRUE(eventually([&] { return status(id).id == id; }));
        ASSERT_EQ(status(id).last_index, 0U);
        stop(id);
    }
};

TEST_F(ServiceReturnedSnapshots, BringBackEveryWriteAlsoASecondTime) {
    stop_with_entries_after_the_snapshots();
    for (int round = 0; round < 2; ++round) {
        for (const std::uint64_t id : {1U, 2U, 3U}) {
            start_once_without_snapshots(id);
            move_snapshots(away(id), data(id) / "snapshots");
        }
        EXPECT_TRUE(logs("put them back and start it again"));
        for (const std::uint64_t id : {2U, 3U}) { // each must be complete, or the other waits
            start(id);
            ASSERT_TRUE(eventually([&] { return status(id).id == id; }));
            EXPECT_GT(status(id).last_index, status(id).snapshot_index);
        }
        EXPECT_EQ(user().get("k").value, "last");
        start(1);
        expect_repaired("last");
        stop_all();
    }
}

TEST_F(ServiceReturnedSnapshots, KeepATermAndAVoteFromInBetween) {
    stop_with_entries_after_the_snapshots();
    start_once_without_snapshots(1);
    // Whether member 1 gives its vote of term 1000 to this candidate.
    const auto votes_for = [&](std::uint64_t candidate) {
        DataDirectory theirs = *DataDirectory::lock(data(candidate));
        EXPECT_TRUE(theirs.load_identity());
        const wire::Instance instance{candidate, theirs.identity().instances.at(candidate)};
        auto peer = connect(node().peer);
        const wire::Hello hello{file.id(), candidate, 0, file.shared_settings(), "", {instance}};
        wire::encode(hello, peer.output());
        wire::encode(first_report(candidate), peer.output());
        wire::encode(
            raft::Message{
                .type = raft::MessageType::vote,
                .from = candidate,
                .to = 1,
                .term = 1000,
                .index = 1000,
                .log_term = 999},
            peer.output());
        while (peer.pump(patience())) {
            for (auto frame = *wire::parse_frame(peer.input()); frame;
                 frame = *wire::parse_frame(peer.input())) {
                peer.consume(frame->size());
                if (frame->kind != wire::FrameKind::message) continue;
                const raft::Message reply = *wire::decode_message(frame->payload);
                if (reply.type == raft::MessageType::vote_reply) return !reply.reject;
            }
        }
        ADD_FAILURE() << "no reply to the vote request";
        return false;
    };
    keep_the_leader(); // a silent connection is closed only after 4 election timeouts
    start(1);
    ASSERT_TRUE(eventually([&] { return status().id == 1; }));
    ASSERT_TRUE(votes_for(2));
    stop(1);
    move_snapshots(away(1), data(1) / "snapshots");
    start(1);
    ASSERT_TRUE(eventually([&] { return status().term == 1000; }));
    EXPECT_GT(status().last_index, status().snapshot_index);
    EXPECT_FALSE(votes_for(3));
}

TEST_F(ServiceReturnedSnapshots, GiveAnOfflineBackupWithOrWithoutTheLogThatWasSetAside) {
    stop_with_entries_after_the_snapshots();
    for (const std::uint64_t id : {1U, 2U}) {
        const std::string name = directory.path() / std::to_string(id);
        const BackupInfo intact = *backup_data_directory(data(id), name + ".intact");
        start_once_without_snapshots(id);
        EXPECT_THAT(
            backup_data_directory(data(id), name + ".none").error().context,
            HasSubstr("put them back"));
        move_snapshots(away(id), data(id) / "snapshots");
        if (id == 2) fs::remove_all(data(id) / "wal.damaged");
        const auto returned = backup_data_directory(data(id), name + ".returned");
        ASSERT_TRUE(returned) << returned.error().context;
        EXPECT_EQ(returned->digest == intact.digest, id == 1);
        EXPECT_EQ(returned->keys, intact.keys);
        EXPECT_TRUE(returned->possible_loss);
    }
}

TEST_F(ServiceReturnedSnapshots, DoNotExcuseAnOldCopyOfTheLog) {
    launch(3);
    stop_all();
    fs::copy(data(1) / "wal", away(1));
    stop_with_entries_after_the_snapshots();
    fs::rename(data(1) / "wal", data(1) / "wal.damaged");
    fs::rename(away(1), data(1) / "wal");
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("copies of two moments"));
}

TEST_F(ServiceRecovery, AnInterruptedRebuildIsCompleted) {
    launch(3);
    put_on({1, 2, 3}, "value");
    stop(3);
    fs::rename(data(3) / "wal", data(3) / "wal.rebuilt");
    start(3);
    expect_repaired("value");
}

TEST_F(ServiceRecovery, DamageIsRefusedWithoutACertainVoteOrAnotherVoter) {
    declare(2);
    node(2).join = true;
    start(1);
    for (const char* value : {"value-1", "value-2"})
        put_on({1}, value);
    stop(1);
    flip(data(1) / "wal", "value-1");
    start(1);
    EXPECT_EQ(exit_of(1).code, Errc::corrupt);

    fs::remove_all(data(1));
    node(2).join = false;
    launch(2);
    for (const char* value : {"value-1", "value-2"})
        put_on({1, 2}, value);
    stop_all();
    flip(data(1) / "wal", "value-1");
    flip(data(1) / "wal", "PMTSUP04");
    start(1);
    EXPECT_EQ(exit_of(1).code, Errc::corrupt);
    EXPECT_FALSE(fs::exists(data(1) / "wal.damaged"));
}

TEST_F(ServiceRecovery, AnElectionEndsWhenVotesTakeLongerThanItsTimeout) {
    io = IoMode::pwrite;
    calls.fdatasync = delayed_sync;
    launch(3);
    stop_all();
    start(1);
    start(2);
    sync_delay_ms = 170; // 4 syncs outlast the longest timeout, 600 ms
    EXPECT_TRUE(user().put("k", "v").ok());
}

TEST_F(ServiceRecovery, ALeaderWithASlowDiskTransfersLeadership) {
    io = IoMode::pwrite;
    declare(3);
    start(2);
    start(3);
    calls.fdatasync = delayed_sync;
    start(1);
    lead(1);
    sync_delay_ms = 400;
    auto client = user();
    EXPECT_TRUE(eventually([&] { return client.put("k", "v").ok() && status(1).leader > 1; }));
    EXPECT_TRUE(logs("much slower than the followers'"));
}

TEST_F(ServiceRecovery, AStalledDiskIsNamedUntilItRecovers) {
    io = IoMode::pwrite;
    calls.fdatasync = delayed_sync;
    launch();
    hanging = true;
    auto connection = connect(node().client);
    connection.send({.op = Op::put, .key = "k"});
    ASSERT_TRUE(connection.flush());
    EXPECT_TRUE(logs("the disk is stalled"));
    EXPECT_THAT(http("GET /readyz"), HasSubstr("the disk is stalled"));
    EXPECT_THAT(status().problem, HasSubstr("the disk is stalled"));
    hanging = false;
    EXPECT_TRUE(logs("the disk completes writes again"));
    EXPECT_TRUE(eventually([&] { return status().ready; }));
}

} // namespace recovery_test
} // namespace promtact::service
