// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stopped members whose data directories are moved, or put back from an older copy.
#include <filesystem>

#include <promtact/base/os/read_file.hpp>
#include <promtact/service/backup.hpp>

#include "tests/fixture_internal.hpp"

namespace promtact::service::copies_test {

namespace fs = std::filesystem;

struct ServiceCopies : Service {
    void move(std::uint64_t id) {
        fs::copy(node(id).data_dir, node(id).data_dir + "-moved", fs::copy_options::recursive);
        fs::remove_all(node(id).data_dir);
        node(id).data_dir += "-moved";
    }
    void launch_and_stop(std::uint64_t count) {
        launch(count);
        ASSERT_TRUE(user().put("k", "old").ok());
        while (!running.empty())
            stop(running.begin()->first);
    }
    /// Member 3 sees neither the write nor the later start of member 2.
    void expect_no_loss(bool in_place) {
        launch_and_stop(3);
        fs::copy(node(2).data_dir, directory / "copy", fs::copy_options::recursive);
        launch(2);
        ASSERT_TRUE(user().put("k", "new").ok());
        stop(1);
        stop(2);
        if (!in_place) fs::remove_all(node(2).data_dir);
        fs::copy(
            directory / "copy", node(2).data_dir,
            fs::copy_options::recursive | fs::copy_options::overwrite_existing);
        skip_log();
        start(2);
        start(3);
        ASSERT_TRUE(logs("is a copy"));
        ASSERT_TRUE(logs("waiting for member 1, which may hold entries"));
        start(1);
        EXPECT_EQ(user().get("k").value, "new");
    }
};

TEST_F(ServiceCopies, AnOlderCopyErasesNoWrite) {
    expect_no_loss(false);
}

TEST_F(ServiceCopies, AnOlderCopyThatIsWrittenOverTheFilesErasesNoWrite) {
    expect_no_loss(true);
}

TEST_F(ServiceCopies, AMovedMemberCountsInFullOnceItIsReady) {
    launch(3);
    stop(2);
    move(2);
    start(2);
    ASSERT_TRUE(
        eventually([&] { return status(2).ready && metric("promtact_log_damaged", 2) == 0; }));
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    launch(2);
}

TEST_F(ServiceCopies, AWholeClusterMovesWithoutAnOperator) {
    launch_and_stop(3);
    for (const std::uint64_t id : {1U, 2U, 3U})
        move(id);
    launch(3);
    EXPECT_EQ(user().get("k").value, "old");
}

TEST_F(ServiceCopies, ASoleVoterMovesWithoutAnOperator) {
    launch_and_stop(1);
    move(1);
    launch();
    EXPECT_EQ(user().get("k").value, "old");
}

TEST_F(ServiceCopies, AMovedMajorityServesOnceTheOperatorAccepts) {
    launch_and_stop(3);
    for (const std::uint64_t id : {1U, 2U}) {
        move(id);
        start(id);
        if (id == 2) break;
        ASSERT_TRUE(eventually([&] { return status(1).id == 1; }));
        EXPECT_EQ(ask({.op = Op::accept_loss}).status, Status::refused) << "it is no majority";
    }
    accept_loss({1, 2});
    EXPECT_TRUE(user().put("k", "new").ok());
}

TEST_F(ServiceCopies, AnOfflineBackupChangesNothingInItsSource) {
    launch_and_stop(2);
    fs::remove_all(node(2).data_dir + "/snapshots");
    const auto files = [&] {
        std::map<fs::path, std::string> found;
        for (const auto& entry : fs::recursive_directory_iterator(directory.path()))
            found[entry.path()] = read_text_file(entry.path(), Bytes{8U << 20}).value_or("");
        return found;
    };
    const auto before = files();
    ASSERT_TRUE(backup_data_directory(node(1).data_dir, directory / "backup"));
    fs::remove(directory / "backup");
    EXPECT_THAT(
        backup_data_directory(node(2).data_dir, directory / "backup").error().context,
        HasSubstr(node(2).data_dir + " is damaged"));
    EXPECT_TRUE(files() == before);
}

} // namespace promtact::service::copies_test
