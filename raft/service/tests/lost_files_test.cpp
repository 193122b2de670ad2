// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files of the WAL and member.json that an operator deletes, truncates or replaces.
#include <filesystem>
#include <fstream>
#include <string>

#include <promtact/base/os/read_file.hpp>
#include <promtact/wal/format.hpp>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace lost_files_test {

namespace fs = std::filesystem;

std::string contents(const fs::path& path) {
    return *read_text_file(path, Bytes{1U << 20});
}

struct ServiceLostFiles : Service {
    fs::path data(std::uint64_t id) { return node(id).data_dir; }
    fs::path beside(std::uint64_t id, const char* suffix) { return node(id).data_dir + suffix; }

    /// Copies the directory of an idle member that has this many keys.
    void copy(std::uint64_t id, std::uint64_t keys) {
        ASSERT_TRUE(eventually([&] {
            return status(id).keys == keys &&
                   fs::exists(data(id) / "wal" / std::string(wal::segment_name(3)));
        }));
        fs::copy(data(id), beside(id, ".copy"), fs::copy_options::recursive);
    }
    void swap(std::uint64_t id) {
        fs::rename(data(id), beside(id, ".old"));
        fs::rename(beside(id, ".copy"), data(id));
    }
    void put_back(std::uint64_t id) {
        fs::rename(data(id), beside(id, ".copy"));
        fs::rename(beside(id, ".old"), data(id));
    }
};

TEST_F(ServiceLostFiles, ALeaderRefusesWritesOnceAFileOfItsLogIsReplacedOrTruncated) {
    launch();
    ASSERT_TRUE(user().put("k", "value").ok());
    const auto expect_refusal = [&](const std::string& why) {
        ASSERT_TRUE(eventually([&] { return status().problem.find(why) != std::string::npos; }));
        const wire::Response response = ask({.op = Op::put, .key = "k", .value = "lost"});
        EXPECT_EQ(response.status, Status::unavailable);
        EXPECT_THAT(response.message, HasSubstr(why));
        EXPECT_EQ(ask({.op = Op::get, .key = "k"}).value, "value");
    };
    const fs::path segment = data(1) / "wal" / std::string(wal::segment_name(1));
    fs::create_hard_link(segment, directory / "original");
    fs::copy_file(segment, directory / "copy");
    fs::rename(directory / "copy", segment);
    expect_refusal(".seg was replaced");
    fs::rename(directory / "original", segment);
    ASSERT_TRUE(eventually([&] { return status().ready; }));
    fs::resize_file(segment, fs::file_size(segment) - wal::block_bytes);
    expect_refusal(".seg was truncated");
}

TEST_F(ServiceLostFiles, SwappedFollowersAcknowledgeNothingUntilTheirDirectoriesAreBack) {
    file.request_timeout = 1s;
    launch(3);
    lead(1);
    ASSERT_TRUE(user().put("k", "value").ok());
    for (const std::uint64_t id : {2U, 3U})
        copy(id, 1);
    for (const std::uint64_t id : {2U, 3U})
        swap(id);
    EXPECT_NE(ask({.op = Op::put, .key = "unsafe", .value = "v"}).status, Status::ok);
    for (const std::uint64_t id : {2U, 3U})
        EXPECT_TRUE(eventually([&] { return metric("promtact_log_lost", id) == 1; }));
    EXPECT_EQ(status(1).keys, 1U);
    put_back(2);
    EXPECT_TRUE(user().put("k", "again").ok());
}

TEST_F(ServiceLostFiles, SwappedFollowersElectNobody) {
    launch(3);
    lead(1);
    for (const std::uint64_t id : {2U, 3U})
        copy(id, 0);
    for (const std::uint64_t id : {2U, 3U})
        swap(id);
    for (const std::uint64_t id : {2U, 3U})
        ASSERT_TRUE(eventually([&] { return metric("promtact_log_lost", id) == 1; }));
    skip_log();
    stop(1);
    EXPECT_TRUE(logs("cannot elect a leader\" node=2"));
    EXPECT_TRUE(logs("cannot elect a leader\" node=3"));
    start(1);
    put_back(3);
    EXPECT_TRUE(user().put("k", "value").ok());
}

TEST_F(ServiceLostFiles, FollowersRestartedOnOlderCopiesWaitForTheMemberThatHasTheWrites) {
    launch(3);
    lead(1);
    for (const std::uint64_t id : {2U, 3U})
        copy(id, 0);
    ASSERT_TRUE(user().put("k", "after the copy").ok());
    ASSERT_TRUE(eventually([&] { return status(2).keys == 1 && status(3).keys == 1; }));
    for (const std::uint64_t id : {2U, 3U})
        swap(id);
    for (const std::uint64_t id : {2U, 3U, 1U})
        stop(id);
    skip_log();
    start(2);
    start(3);
    ASSERT_TRUE(logs("waiting for member 1, which may hold entries"));
    start(1);
    EXPECT_EQ(user().get("k").value, "after the copy");
    ASSERT_TRUE(eventually([&] { return status(2).ready && status(2).keys == 1; }));
    stop(2);
    const fs::path record = data(2) / "lost-log.json";
    const std::string intact = contents(record);
    fs::resize_file(record, intact.size() / 2);
    start(2);
    EXPECT_THAT(exit_of(2).context, HasSubstr("lost-log.json"));
    std::ofstream(record) << intact;
    start(2);
    EXPECT_TRUE(eventually([&] { return !fs::exists(record); }));
}

TEST_F(ServiceLostFiles, SparesThatWereDeletedOrReplacedAreMadeAgain) {
    launch();
    copy(1, 0);
    fs::remove(data(1) / "wal" / wal::segment_name(2));
    std::ofstream(directory / "other") << std::string(file.segment_bytes, 'x');
    fs::rename(directory / "other", data(1) / "wal" / wal::segment_name(3));
    for (int key = 0; key < 7; ++key)
        ASSERT_TRUE(user().put(std::to_string(key), std::string(300'000, 'v')).ok());
    stop(1);
    EXPECT_EQ(contents(data(1) / "wal" / wal::segment_name(3)).back(), '\0');
    launch();
    EXPECT_EQ(status().keys, 7U);
}

TEST_F(ServiceLostFiles, AMemberStartsWithoutChangingItsHardLinkedBackup) {
    launch();
    stop(1);
    fs::copy(
        data(1), beside(1, ".copy"),
        fs::copy_options::recursive | fs::copy_options::create_hard_links);
    const auto backup = [&] {
        std::map<fs::path, std::string> files;
        for (const auto& entry : fs::recursive_directory_iterator(beside(1, ".copy")))
            if (entry.is_regular_file()) files[entry.path()] = contents(entry.path());
        return files;
    };
    const auto before = backup();
    launch();
    ASSERT_TRUE(user().put("k", "value").ok());
    stop(1);
    EXPECT_TRUE(backup() == before);
}

TEST_F(ServiceLostFiles, ALogOnItsOwnVolumeIsRebuiltThere) {
    declare(3);
    const fs::path volume = directory / "volume";
    fs::create_directories(volume / "lost+found");
    fs::create_directory(data(3));
    fs::create_directory_symlink(volume, data(3) / "wal");
    launch(3);
    ASSERT_TRUE(user().put("k", "value").ok());
    stop(3);
    fs::remove(volume / wal::segment_name(1));
    start(3);
    ASSERT_TRUE(eventually([&] { return status(3).ready && status(3).keys == 1; }));
    EXPECT_TRUE(fs::equivalent(data(3) / "wal", volume));
    EXPECT_TRUE(fs::exists(data(3) / "wal.damaged/SUPER"));
}

TEST_F(ServiceLostFiles, AMemberWithoutAnySegmentIsRepaired) {
    launch(3);
    ASSERT_TRUE(user().put("k", "value").ok());
    stop(3);
    for (const fs::directory_entry& entry : fs::directory_iterator(data(3) / "wal"))
        if (entry.path().extension() == ".seg") fs::remove(entry.path());
    start(3);
    ASSERT_TRUE(logs("rebuilt the damaged store"));
    EXPECT_TRUE(eventually([&] { return status(3).ready && status(3).keys == 1; }));
    EXPECT_TRUE(eventually([&] { return metric("promtact_log_damaged", 3) == 0; }));
}

TEST_F(ServiceLostFiles, ADeletedOrChangedMemberFileIsWrittenAgain) {
    launch();
    ASSERT_TRUE(user().put("k", "value").ok());
    const fs::path identity = data(1) / "member.json";
    const std::string intact = contents(identity);
    for (const bool deleted : {true, false}) {
        skip_log();
        deleted ? static_cast<void>(fs::remove(identity)) : fs::resize_file(identity, 10);
        ASSERT_TRUE(logs("wrote it again"));
        EXPECT_EQ(contents(identity), intact);
    }
    stop(1);
    fs::resize_file(identity, 10);
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("put an intact copy back"));
    fs::remove(identity);
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("put member.json back"));
    std::ofstream(identity) << intact;
    start(1);
    EXPECT_EQ(user().get("k").value, "value");
    stop(1);
    fs::remove(data(1) / "wal/SUPER");
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("replace this member"));
}

} // namespace lost_files_test
} // namespace promtact::service
