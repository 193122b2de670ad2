// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A stopped member whose directory is put back to an older copy.
#include <filesystem>
#include <fstream>

#include <promtact/service/backup.hpp>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace rollback_test {

namespace fs = std::filesystem;

struct ServiceRollback : Service {
    /// Member 2 is copied while it is stopped, and started again.
    void checkpoint() {
        stop(2);
        fs::copy(node(2).data_dir, directory / "old", fs::copy_options::recursive);
        start(2);
        ASSERT_TRUE(eventually([&] { return status(2).ready; }));
    }
    /// Leaves all stopped, and member 1 with the only copy of an acknowledged write.
    void write_and_roll_back(const std::string& part = "") {
        lead(1);
        ASSERT_TRUE(user().put("acknowledged", "value").ok());
        stop(2);
        stop(1);
        fs::remove_all(node(2).data_dir + part);
        fs::rename((directory / "old").concat(part), node(2).data_dir + part);
        skip_log();
    }
    void expect_wait_and_repair() {
        start(2);
        start(3);
        ASSERT_TRUE(logs("was rolled back"));
        ASSERT_TRUE(logs("waiting for member 1, which may hold entries"));
        start(1);
        EXPECT_EQ(user().get("acknowledged").value, "value");
        EXPECT_TRUE(eventually([&] { return metric("promtact_log_damaged", 2) == 0; }));
    }
};

TEST_F(ServiceRollback, APeerRemembersALaterStartHoweverOftenTheCopyStarts) {
    launch(3);
    checkpoint();
    ASSERT_TRUE(eventually([&] { return status(3).members.at(1).connected; }));
    stop(3);
    write_and_roll_back();
    for (int starts = 0; starts < 2; ++starts) {
        start(2);
        ASSERT_TRUE(eventually([&] { return status(2).id == 2; }));
        stop(2);
    }
    expect_wait_and_repair();
}

TEST_F(ServiceRollback, AMemberNoticesThatOnlyItsLogWentBack) {
    launch(3);
    stop(3);
    checkpoint();
    write_and_roll_back("/wal");
    expect_wait_and_repair();
}

TEST_F(ServiceRollback, TheLastCopyAsksForABackupAndTakesNoSnapshot) {
    file.snapshot_entries = 8;
    launch(3);
    lead(1);
    stop(3);
    checkpoint();
    lead(1);
    ASSERT_TRUE(user().put("also", "lost").ok());
    write_and_roll_back();
    start(2);
    start(3);
    for (int n = 0; n < 40; ++n)
        ASSERT_TRUE(user().put("later", std::to_string(n)).ok());
    stop(2); // the beginnings of the terms must outlast a restart
    stop(3);
    for (const std::uint64_t id : {2U, 3U, 1U})
        start(id);
    ASSERT_TRUE(eventually([&] { return status(1).role == "diverged"; }));
    EXPECT_THAT(status(1).problem, HasSubstr("lost committed entries that this member holds"));
    EXPECT_THAT(status(1).problem, HasSubstr("backup create"));
    EXPECT_TRUE(user().put("later", "again").ok());
    stop(1);
    EXPECT_EQ(backup_data_directory(node(1).data_dir, directory / "rescue")->keys, 2U);
}

TEST_F(ServiceRollback, AMissingDamagedOrForeignWitnessFileAccusesNobody) {
    launch(3);
    ASSERT_TRUE(user().put("k", "value").ok());
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    fs::rename(node(1).data_dir + "/WITNESS", node(2).data_dir + "/WITNESS");
    std::ofstream(node(3).data_dir + "/WITNESS") << std::string(10'000, 'x');
    launch(3);
    EXPECT_TRUE(eventually([&] { return fs::exists(node(1).data_dir + "/WITNESS"); }));
    const std::scoped_lock lock(mutex);
    EXPECT_THAT(log, ::testing::Not(HasSubstr("rolled back")));
}

} // namespace rollback_test
} // namespace promtact::service
