// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>

#include <promtact/service/backup.hpp>

#include "fixture_internal.hpp"
#include "replica/instances.hpp"

namespace promtact::service {
namespace founding_test {

namespace fs = std::filesystem;

struct ServiceFounding : Service {
    void join(std::uint64_t id) {
        declare(id);
        node(id).join = true;
        start(id);
        add_voter(id);
    }
    void add_voter(std::uint64_t id) {
        for (const Op op : {Op::member_add, Op::member_promote}) {
            ASSERT_TRUE(user()
                            .call(
                                {.op = op,
                                 .member = id,
                                 .peer_address = node(id).peer,
                                 .client_address = node(id).client})
                            .ok());
        }
    }
    /// Founder 1 gains members 2 and 3, loses its disk and is removed.
    void outgrow_founder() {
        launch();
        ASSERT_TRUE(user().put("owner", "first").ok());
        join(2);
        join(3);
        stop(1);
        fs::remove_all(node().data_dir);
        ASSERT_TRUE(user().call({.op = Op::member_remove, .member = 1}).ok());
    }
};

TEST_F(ServiceFounding, AWipedFounderAsksTheOtherNodesAndRemembersTheAnswer) {
    outgrow_founder();
    start(1);
    const std::string refusal = exit_of(1).context;
    for (const char* part : {"was wiped", "mount or put back", "new id", "`backup restore`"})
        EXPECT_THAT(refusal, HasSubstr(part));
    EXPECT_EQ(user().get("owner").value, "first");
    stop(2);
    stop(3);
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("was wiped"));
}

TEST_F(ServiceFounding, ASilentNodeIsAwaitedLongerThanAnAbsentOne) {
    file.election_ticks = 10;
    declare(3);
    node(2).join = node(3).join = true;
    ASSERT_EQ(::listen(reserved.at(3).get(), 16), 0); // the peer port of 2 accepts and says nothing
    start(1);
    ASSERT_TRUE(logs("waiting for node 2, 3 before founding"));
    // Its first connection is replaced after 2 s, long after the wait for an absent node.
    const UniqueFd first(::accept(reserved.at(3).get(), nullptr, nullptr));
    const UniqueFd second(::accept(reserved.at(3).get(), nullptr, nullptr));
    EXPECT_EQ(status().term, 0U);
    EXPECT_THAT(http("GET /readyz"), HasSubstr("waiting for node 2, 3"));
    ::shutdown(reserved.at(3).get(), SHUT_RDWR);
    ::shutdown(second.get(), SHUT_RDWR);
    EXPECT_TRUE(user().put("k", "v").ok());
    EXPECT_TRUE(logs("without an answer from every node"));
}

TEST_F(ServiceFounding, AMajorityOfFoundersStartsOnlyIfTheOperatorSaysSo) {
    declare(3);
    start(1);
    start(2);
    accept_loss({1, 2});
    ASSERT_TRUE(user().put("k", "v").ok());
    start(3);
    EXPECT_TRUE(eventually([&] { return status(3).ready && status(3).keys == 1; }));
    EXPECT_FALSE(ask({.op = Op::accept_loss}).found);
}

TEST_F(ServiceFounding, TwoEmptyDisksDoNotFoundASecondCluster) {
    launch(3);
    ASSERT_TRUE(user().put("owner", "first").ok());
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    for (const std::uint64_t id : {1U, 2U}) {
        fs::rename(node(id).data_dir, node(id).data_dir + ".volume");
        start(id);
    }
    ASSERT_TRUE(eventually([&] { return status(1).problem.starts_with("waiting for node 3 "); }));
    EXPECT_EQ(ask({.op = Op::get, .key = "owner"}).status, Status::no_leader);
    start(3);
    for (const std::uint64_t id : {1U, 2U}) {
        EXPECT_THAT(exit_of(id).context, HasSubstr("was wiped"));
        fs::remove_all(node(id).data_dir);
        fs::rename(node(id).data_dir + ".volume", node(id).data_dir);
        start(id);
    }
    EXPECT_EQ(user().get("owner").value, "first");
}

TEST_F(ServiceFounding, AFoundedFileStopsAnEmptyFounderWithoutWitnesses) {
    launch();
    ASSERT_TRUE(user().put("k", "v").ok());
    stop(1);
    file.founded = true;
    launch();
    EXPECT_EQ(user().get("k").value, "v");
    stop(1);
    fs::remove_all(node().data_dir);
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr(R"(the cluster is "founded")"));
    EXPECT_TRUE(fs::is_empty(node().data_dir));
}

TEST_F(ServiceFounding, ARetiredFounderLeavesTheFileAndFreesItsAddresses) {
    outgrow_founder();
    const wire::ClusterFile before = file;
    file.cluster_id = file.id();
    file.founded = true;
    node(1).id = 4;
    node(1).join = true;
    for (const std::uint64_t id : {2U, 3U}) { // a rolling restart, in which both files are in use
        stop(id);
        start(id);
        ASSERT_TRUE(user().put("k", "v").ok());
    }
    const wire::ClusterFile after = std::exchange(file, before);
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("was wiped"));
    file = after;
    fs::remove_all(node(1).data_dir);
    start(4);
    const wire::Request add{
        .op = Op::member_add,
        .member = 4,
        .peer_address = node(1).peer,
        .client_address = node(1).client};
    ASSERT_TRUE(user().call(add).ok());
    EXPECT_TRUE(user().call({.op = Op::member_promote, .member = 4}).ok());
    EXPECT_EQ(user().get("owner").value, "first");
}

TEST_F(ServiceFounding, AStartBeforeMemberAddDoesNotUseUpTheId) {
    declare(2);
    node(2).join = true;
    start(2);
    ASSERT_TRUE(logs("serving"));
    launch();
    ASSERT_TRUE(logs("`member add` lets it join"));
    for (const std::uint64_t id : {1U, 2U})
        EXPECT_EQ(metric("promtact_connections_dropped_total", id), 0);
    stop(2);
    fs::remove_all(node(2).data_dir);
    join(2);
    stop(2);
    fs::remove_all(node(2).data_dir);
    start(2);
    EXPECT_THAT(exit_of(2).context, HasSubstr("was wiped")) << "now it was a member";
}

TEST_F(ServiceFounding, AMemberThatMissedARestoreDoesNotCaptureAJoiningNode) {
    launch(3);
    lead(1);
    ASSERT_TRUE(user().put("k", "v").ok());
    for (const std::uint64_t id : {3U, 2U, 1U})
        stop(id);
    ASSERT_TRUE(backup_data_directory(node().data_dir, directory / "backup"));
    for (const std::uint64_t id : {1U, 2U}) {
        fs::remove_all(node(id).data_dir);
        ASSERT_TRUE(restore_backup(directory / "backup", node(id).data_dir));
    }
    launch(2);
    ASSERT_TRUE(user().call({.op = Op::member_remove, .member = 3}).ok());
    declare(4); // only in the files of 3 and 4, so the old member is the first to call
    node(4).join = true;
    start(4);
    ASSERT_TRUE(eventually([&] { return status(4).role == "joining"; }));
    start(3);
    ASSERT_TRUE(logs("`member add` lets it join"));
    add_voter(4);
    EXPECT_TRUE(eventually([&] { return status(4).ready && status(4).keys == 1; }));
}

struct ServiceLeftovers : ServiceFounding {
    /// Founds the cluster again from empty, while the members that joined it are stopped.
    void found_again(std::uint64_t founders, std::uint64_t joiners) {
        launch(founders);
        for (std::uint64_t id = founders + 1; id <= founders + joiners; ++id) {
            join(id);
            ASSERT_TRUE(eventually([&] { return status(id).ready; }));
        }
        while (!running.empty())
            stop(running.begin()->first);
        for (std::uint64_t id = 1; id <= founders; ++id)
            fs::remove_all(node(id).data_dir);
        launch(founders);
        ASSERT_TRUE(user().put("owner", "second").ok());
    }
    void expect_refusal_of(std::uint64_t leftover, std::uint64_t founders) {
        for (std::uint64_t id = 1; id <= founders; ++id) {
            ASSERT_TRUE(
                eventually([&] { return metric("promtact_connections_dropped_total", id) > 0; }));
        }
        EXPECT_TRUE(logs("member " + std::to_string(leftover) + " belongs to another cluster"));
        EXPECT_EQ(user().get("owner").value, "second");
    }
};

TEST_F(ServiceLeftovers, AreRefusedByAQuorumAndByAMemberThatRestartsAlone) {
    found_again(3, 1);
    start(4);
    expect_refusal_of(4, 3);
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    skip_log();
    start(1);
    EXPECT_TRUE(logs("member 4 belongs to another cluster"));
    start(2);
    EXPECT_EQ(user().get("owner").value, "second");
}

TEST_F(ServiceLeftovers, DoNotStopASoleVoterWhoseFileSaysFounded) {
    found_again(1, 2);
    stop(1);
    file.founded = true;
    launch();
    start(2);
    start(3);
    EXPECT_TRUE(logs("member 2 belongs to another cluster"));
    EXPECT_TRUE(logs("member 3 belongs to another cluster"));
    EXPECT_EQ(ask({.op = Op::get, .key = "owner"}).value, "second");
}

TEST_F(ServiceLeftovers, StopAWipedFounderOnceTheyOutnumberItsVoters) {
    found_again(1, 2);
    start(2);
    expect_refusal_of(2, 1);
    start(3);
    EXPECT_THAT(exit_of(1).context, HasSubstr("was wiped"));
}

TEST(ServiceInstances, OnlyOurOwnClusterCanCallAMemberWithDataWiped) {
    using enum Acquaintance;
    struct Row {
        const char* name;
        std::uint64_t from;
        std::vector<wire::Instance> theirs;
        Acquaintance with_data;
        Acquaintance empty;
    };
    const Identity ours{.member = 1, .instances = {{1, 10}, {2, 20}, {3, 30}}};
    const std::vector<Row> rows{
        {"a peer", 2, {{1, 10}, {2, 20}}, member, member},
        {"a newcomer", 4, {{4, 40}}, member, member},
        {"a newcomer that met one wiped voter", 4, {{3, 31}, {4, 40}}, member, member},
        {"a wiped peer", 2, {{2, 21}}, sender_wiped, sender_wiped},
        {"a voter that knew us", 2, {{1, 11}, {2, 20}}, we_are_wiped, we_are_wiped},
        {"a later member that knew us", 4, {{1, 11}, {2, 20}, {4, 40}}, we_are_wiped, we_are_wiped},
        {"a leftover voter", 2, {{1, 11}, {2, 21}}, disowns_us, we_are_wiped},
        {"a leftover learner", 4, {{1, 11}, {2, 21}, {3, 30}, {4, 40}}, disowns_us, we_are_wiped},
        {"a leftover of a smaller cluster", 4, {{1, 11}, {4, 40}}, disowns_us, we_are_wiped},
        {"a leftover that never knew us", 4, {{2, 21}, {3, 31}, {4, 40}}, stranger, stranger}};
    const raft::Configuration members =
        raft::make_configuration(std::vector<raft::NodeId>{1, 2, 3});
    for (const Row& row : rows) {
        const wire::Hello hello{.from = row.from, .instances = row.theirs};
        EXPECT_EQ(compare_instances(hello, ours, members, false), row.with_data) << row.name;
        EXPECT_EQ(compare_instances(hello, ours, members, true), row.empty) << row.name;
    }
}

TEST_F(ServiceFounding, ClientsPassOverARetiredHostThatIsSilent) {
    launch();
    const std::string retired = reserve_address();
    ASSERT_EQ(::listen(reserved.back().get(), 0), 0);
    const auto queued = connect(retired); // with a full queue, further handshakes are dropped
    client::Client client(
        {.addresses = {retired, node().client}, .timeout = 30s, .attempt_timeout = 30s});
    EXPECT_TRUE(client.get("k").ok());
}

} // namespace founding_test
} // namespace promtact::service
