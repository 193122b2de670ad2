// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Members that go back to an earlier state, as restored virtual machines do. Such a restore keeps
// the inodes, so these tests delete LOCATION, by which a member would notice their copies.
#include <algorithm>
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
        fs::remove(node(2).data_dir + "/LOCATION");
        skip_log();
    }
    using Ids = std::vector<std::uint64_t>;
    /// Stops every member, and copies all directories under this name.
    void save(const std::string& name) {
        for (auto& [id, server] : running)
            server.stop = true;
        while (!running.empty())
            stop(running.begin()->first);
        for (const wire::NodeConfig& one : file.nodes)
            fs::copy(one.data_dir, one.data_dir + name, fs::copy_options::recursive);
    }
    void put_back(const std::string& name, const Ids& ids, const std::string& part = "") {
        for (const std::uint64_t id : ids) {
            const std::string& path = node(id).data_dir;
            fs::remove_all(path + part);
            fs::copy((path + name).append(part), path + part, fs::copy_options::recursive);
            fs::remove(path + "/LOCATION");
        }
        skip_log();
    }
    void start_all(const Ids& ids) {
        for (const std::uint64_t id : ids)
            start(id);
    }
    bool become_ready(const Ids& ids) {
        return eventually([&] {
            return std::ranges::all_of(ids, [&](std::uint64_t id) { return status(id).ready; });
        });
    }
    bool reports(std::uint64_t id, const std::string& text) {
        return eventually([&] { return status(id).problem.find(text) != std::string::npos; });
    }
    void change(const wire::Request& request) {
        ASSERT_TRUE(eventually([&] { return user().call(request).ok(); }));
    }
    /// Saves 3 voters as "early". Then the cluster grows, writes "late", and is saved as "late".
    void grow_to(std::uint64_t count, const Ids& removed = {}) {
        launch(3);
        ASSERT_TRUE(user().put("k", "early").ok());
        save("early");
        launch(3);
        for (std::uint64_t id = 4; id <= count; ++id) {
            declare(id);
            node(id).join = true;
            change(
                {.op = Op::member_add,
                 .member = id,
                 .peer_address = node(id).peer,
                 .client_address = node(id).client});
            start(id);
            change({.op = Op::member_promote, .member = id});
        }
        lead(1);
        lead(count);
        for (const std::uint64_t id : removed)
            change({.op = Op::member_remove, .member = id});
        ASSERT_TRUE(user().put("k", "late").ok());
        // Each member has heard from each other since: a connection begins with a report.
        for (std::uint64_t id = removed.size() + 1; id <= count; ++id) {
            stop(id);
            start(id);
            ASSERT_TRUE(eventually([&] {
                const wire::NodeStatus now = status(id);
                return now.ready && std::ranges::all_of(now.members, &wire::Member::connected);
            }));
        }
        save("late");
    }
    /// These members go back, and acknowledge a write before any other runs.
    void fork_off(const Ids& ids) {
        put_back("early", ids);
        start_all(ids);
        ASSERT_TRUE(user().put("k", "forked").ok());
        for (const std::uint64_t id : ids) {
            ASSERT_TRUE(eventually([&] {
                return status(id).ready && ask({.op = Op::get, .key = "k"}, id).value == "forked";
            }));
        }
    }
    void expect_diverged(const Ids& ids) {
        for (const std::uint64_t id : ids) {
            ASSERT_TRUE(eventually([&] { return status(id).role == "diverged"; })) << id;
            EXPECT_THAT(ask({.op = Op::put, .key = "k"}, id).message, HasSubstr("backup create"));
        }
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

TEST_F(ServiceRollback, ARestoredMinorityStopsAtTheFirstSignOfALaterMembership) {
    grow_to(5);
    fork_off({1, 2});
    start(3);
    for (const std::uint64_t id : {1U, 2U}) {
        ASSERT_TRUE(reports(id, "later membership"));
        EXPECT_EQ(ask({.op = Op::put, .key = "k"}, id).status, Status::no_leader);
    }
    start_all({4, 5});
    expect_diverged({1, 2});
    EXPECT_EQ(user().get("k").value, "late");
    save("settled");
    start_all({1, 2});
    expect_diverged({1, 2});
}

TEST_F(ServiceRollback, RestoredMembersStopAlthoughTheyWereRemovedSince) {
    grow_to(5, {1, 2});
    const wire::ClusterFile current = file;
    file.nodes.resize(3); // their cluster files went back too
    fork_off({1, 2, 3});
    file = current;
    start_all({4, 5});
    expect_diverged({1, 2, 3});
    EXPECT_EQ(user().get("k").value, "late");
}

TEST_F(ServiceRollback, OneForgottenHostDoesNotCondemnARestoredCluster) {
    grow_to(4);
    fork_off({1, 2, 3});
    start(4);
    expect_diverged({4});
    EXPECT_TRUE(become_ready({1, 2, 3}));
    EXPECT_EQ(user().get("k").value, "forked");
}

TEST_F(ServiceRollback, AStaleWitnessFileDoesNotOverruleLogsThatAgree) {
    file.snapshot_entries = 8;
    grow_to(4);
    fork_off({1, 2, 3});
    auto client = user();
    for (int n = 0; n < 40; ++n)
        ASSERT_TRUE(client.put("k", std::to_string(n)).ok());
    save("agreed");
    put_back("late", {1, 2, 3}, "/WITNESS");
    start_all({1, 2, 3});
    accept_loss({1, 2, 3}); // the files prove that the fork has lost entries
    EXPECT_TRUE(become_ready({1, 2, 3}));
    EXPECT_EQ(user().get("k").value, "39");
}

TEST_F(ServiceRollback, VotersWhoseLogsAllWentBackServeOnceTheOperatorAccepts) {
    grow_to(3);
    put_back("early", {1, 2, 3}, "/wal");
    start_all({1, 2, 3});
    for (const std::uint64_t id : {1U, 2U, 3U})
        ASSERT_TRUE(reports(id, "had committed entries that this log lacks"));
    save("waiting");
    start_all({1, 2, 3});
    accept_loss({1, 2, 3});
    EXPECT_EQ(user().get("k").value, "early");
    ASSERT_TRUE(become_ready({1, 2, 3}));
    save("accepted");
    launch(3);
}

TEST_F(ServiceRollback, ASoleVoterWhoseLogWentBackServesOnceTheOperatorAccepts) {
    for (const char* value : {"early", "late"}) {
        launch();
        ASSERT_TRUE(user().put("k", value).ok());
        save(value);
    }
    put_back("early", {1}, "/wal");
    start(1);
    accept_loss({1});
    EXPECT_EQ(user().get("k").value, "early");
    stop(1);
    launch();
}

TEST_F(ServiceRollback, VotersWhoseLogsAllWentBackWaitForAMemberThatJoinedSince) {
    grow_to(4);
    put_back("early", {1, 2, 3}, "/wal");
    start_all({1, 2, 3});
    ASSERT_TRUE(logs("member 4, which is not connected, had committed entries"));
    start(4);
    EXPECT_EQ(user().get("k").value, "late");
    EXPECT_TRUE(become_ready({1, 2, 3, 4}));
}

} // namespace rollback_test
} // namespace promtact::service
