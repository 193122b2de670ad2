// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Real server processes under faults and administration, most of them under audited load.
#include <csignal>

#include <sched.h>
#include <sys/mount.h>

#include "fixture_internal.hpp"

namespace promtact::cluster {
namespace faults_test {

namespace fs = std::filesystem;
using ProcessCluster = ClusterFixture;

TEST_F(ProcessCluster, APausedLeaderIsReplacedAndServesNoStaleRead) {
    ASSERT_TRUE(ok(up()));
    options.attempt_timeout = 200ms;
    Writers writers(options, 4, 2ms);
    ASSERT_TRUE(ok(Client(options).put("key", "old")));
    auto connection = *client::Connection::open(node(leader).client, client::after(20s));
    ASSERT_TRUE(ok(connection.call({.id = 1}, client::after(20s))));
    ASSERT_TRUE(local->process(leader)->signal(SIGSTOP));
    ASSERT_TRUE(ok(writers.advance(5)));
    ASSERT_TRUE(ok(Client(options).put("key", "new")));

    // The read is waiting in the socket when the old leader resumes.
    connection.send({.id = 2, .op = Op::get, .key = "key"});
    ASSERT_TRUE(connection.flush());
    ASSERT_TRUE(local->process(leader)->signal(SIGCONT));
    const wire::Response read = *connection.receive(client::after(20s));
    EXPECT_TRUE(read.value == "new" || wire::is_retryable(read.status)) << read.value;
    EXPECT_EQ(only(leader).get("key").value, "new");
    EXPECT_TRUE(ok(intact(writers)));
}

TEST_F(ProcessCluster, ATransferToAPausedMemberHasAnUnknownOutcome) {
    ASSERT_TRUE(ok(up()));
    ASSERT_TRUE(local->process(follower)->signal(SIGSTOP));
    options.timeout = 3s;
    EXPECT_EQ(
        Client(options).call({.op = Op::transfer, .member = follower}).outcome, Outcome::unknown);
}

TEST_F(ProcessCluster, AFollowerCatchesUpFromALargeSnapshotAndCanLead) {
    layout.settings.snapshot_entries = 100;
    ASSERT_TRUE(ok(up()));
    ASSERT_TRUE(local->kill({follower}));
    Writers writers(options, 16, 5ms, 4096);
    ASSERT_TRUE(ok(writers.advance(60))); // more than the largest frame
    ASSERT_TRUE(local->start(follower));
    ASSERT_TRUE(
        eventually([&] { return local->status(follower).value_or({}).snapshots_installed > 0; }));
    EXPECT_TRUE(ok(intact(writers)));
    ASSERT_TRUE(ok(Client(options).call({.op = Op::transfer, .member = follower})));
    EXPECT_THAT(only(follower).remove("audit/0/0").value, HasSubstr("audit/0/0."));
}

TEST_F(ProcessCluster, MembersAreReplacedUnderLoadOverTls) {
    layout.tls = true;
    layout.settings.snapshot_entries = 100;
    ASSERT_TRUE(ok(up()));
    Writers writers(options, 4, 2ms);
    ASSERT_TRUE(ok(writers.advance(50)));
    ASSERT_TRUE(ok(local->add_node()));
    Client admin(options);
    ASSERT_TRUE(ok(admin.call({.op = Op::member_remove, .member = leader})));
    ASSERT_TRUE(ok(writers.advance(5)));
    // The writers do not know node 4's address, and now no quorum exists without it.
    ASSERT_TRUE(ok(admin.call({.op = Op::transfer, .member = 4})));
    ASSERT_TRUE(local->kill({leader, follower}));
    ASSERT_TRUE(ok(intact(writers)));

    ASSERT_TRUE(local->kill(local->running()));
    ASSERT_TRUE(ok(local->up()));
    EXPECT_EQ(local->status(4)->members.size(), 3U);
    EXPECT_TRUE(only(4).get("audit/0/0").found);
}

TEST_F(ProcessCluster, TlsRefusesPlainClientsAndOtherAuthorities) {
    layout.nodes = 1;
    layout.tls = true;
    ASSERT_TRUE(ok(up()));
    ASSERT_TRUE(wire::generate_certificates(scratch / "other", {}));
    client::Options outsider{.addresses = options.addresses, .timeout = 200ms};
    EXPECT_EQ(Client(outsider).put("key", "plain").outcome, Outcome::failure);
    const auto removal =
        Client({.addresses = options.addresses, .timeout = 20s, .attempt_timeout = 20s})
            .call({.op = Op::member_remove, .member = 1});
    EXPECT_EQ(removal.outcome, Outcome::failure);
    EXPECT_THAT(removal.message, HasSubstr("requires TLS"));
    outsider.tls = *wire::TlsContext::load(
        {local->file().tls->ca, scratch / "other/client.pem", scratch / "other/client.key"});
    EXPECT_EQ(Client(outsider).put("key", "foreign").outcome, Outcome::failure);
    const std::string large(wire::value_bytes_max, 'x');
    EXPECT_TRUE(ok(Client(options).compare_and_set("key", std::nullopt, large)));
    EXPECT_TRUE(Client(options).get("key").value == large);
}

TEST_F(ProcessCluster, AWipedOrMisplacedDirectoryIsRefused) {
    ASSERT_TRUE(ok(up()));
    ASSERT_TRUE(ok(Client(options).put("key", "value")));
    ASSERT_TRUE(ok(local->agreed_digest()));
    ASSERT_TRUE(local->kill({follower}));
    const auto exit_of_follower = [&] {
        EXPECT_TRUE(local->start(follower));
        return local->process(follower)->wait(20s).value_or(process::Exit{}).code;
    };
    fs::remove_all(node(follower).data_dir);
    EXPECT_EQ(exit_of_follower(), 3);
    EXPECT_EQ(exit_of_follower(), 3) << "a supervisor's restart must not get it in";
    EXPECT_EQ(Client(options).get("key").value, "value");

    ASSERT_TRUE(local->kill({leader}));
    fs::remove_all(node(follower).data_dir);
    fs::rename(node(leader).data_dir, node(follower).data_dir);
    EXPECT_EQ(exit_of_follower(), 3);
}

TEST_F(ProcessCluster, ASurvivorIsNotReadyAndItsBackupRestoresTheCluster) {
    ASSERT_TRUE(ok(up()));
    Writers writers(options, 4, 2ms);
    ASSERT_TRUE(ok(intact(writers)));
    ASSERT_TRUE(local->kill({2, 3}));
    EXPECT_TRUE(eventually([&] { return http_get(node(1).http, "/readyz")->status == 503; }));
    EXPECT_EQ(http_get(node(1).http, "/livez")->status, 200U);
    EXPECT_EQ(only(1, 100ms).get("audit/0/0").outcome, Outcome::failure);
    EXPECT_TRUE(only(1).call({.op = Op::get, .stale = true, .key = "audit/0/0"}).found);

    layout.restore = scratch / "backup";
    EXPECT_FALSE(only(1, 100ms).backup(layout.restore));
    EXPECT_THAT(scratch.names(), ::testing::ElementsAre("cluster"));
    ASSERT_TRUE(ok(only(1).backup(layout.restore, true)));
    ASSERT_TRUE(ok(create("restored")));
    ASSERT_TRUE(ok(up()));
    EXPECT_TRUE(ok(writers.audit(options)->check()));
    EXPECT_TRUE(ok(Client(options).put("key", "value")));
}

TEST_F(ProcessCluster, AWriteWithoutQuorumIsUnknownAndItsRetrySucceedsLater) {
    ASSERT_TRUE(ok(up()));
    const std::uint64_t session = Client(options).call({.op = Op::open_session}).session;
    const wire::Request put{
        .op = Op::put, .session = session, .number = 1, .first_unanswered = 1, .key = "key"};
    ASSERT_TRUE(local->kill({follower, follower % 3 + 1}));
    const std::uint64_t before = local->status(leader)->last_index;
    const Outcome outcome = only(leader, 800ms).call(put).outcome;
    // On a slow machine the leader may step down before the request arrives.
    const bool appended = local->status(leader)->last_index > before;
    EXPECT_TRUE(outcome == Outcome::unknown || (!appended && outcome == Outcome::failure));
    ASSERT_TRUE(local->start(follower));
    const client::Reply retried = Client(options).call(put);
    EXPECT_TRUE(ok(retried));
    EXPECT_EQ(retried.duplicate, appended);
    EXPECT_FALSE(retried.found);
    EXPECT_TRUE(only(leader).get("key").found);
}

TEST_F(ProcessCluster, SigtermTransfersLeadershipBeforeTheExit) {
    layout.settings.tick = 100ms; // an election by timeout would take a second
    launch.flags = {"-io", "pwrite"};
    ASSERT_TRUE(ok(up()));
    Writers writers(options, 4, 2ms);
    ASSERT_TRUE(ok(writers.advance(5)));
    const wire::NodeStatus before = *local->status(leader);
    EXPECT_EQ(before.storage, "pwrite");
    EXPECT_EQ(local->process(leader)->terminate(20s).code, 0);
    EXPECT_GT(
        std::max(local->status(follower)->term, local->status(follower % 3 + 1)->term),
        before.term);
    ASSERT_TRUE(ok(up()));
    EXPECT_TRUE(ok(intact(writers)));
}

TEST_F(ProcessCluster, AFullDiskStopsWritesAndLosesNone) {
    if (::unshare(CLONE_NEWNS) != 0 ||
        ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
        GTEST_SKIP() << "mounting a small filesystem needs CAP_SYS_ADMIN";
    ASSERT_TRUE(ok(create()));
    const auto mount_all = [&](unsigned long flags, const char* size) {
        for (const wire::NodeConfig& one : local->file().nodes) {
            fs::create_directory(one.data_dir);
            EXPECT_EQ(::mount("promtact-test", one.data_dir.c_str(), "tmpfs", flags, size), 0);
        }
    };
    mount_all(0, "size=8m");
    ASSERT_TRUE(ok(up()));
    Writers writers(options, 4, 5ms, 32768);
    client::Options impatient = options;
    impatient.timeout = 500ms;
    const auto full = [&] {
        const auto low = [](const wire::NodeConfig& one) {
            return fs::space(one.data_dir).available < (2U << 20U);
        };
        return std::ranges::any_of(local->file().nodes, low) &&
               !Client(impatient).put("probe", std::string(32768, 'x')).ok();
    };
    EXPECT_TRUE(eventually(full));
    EXPECT_EQ(local->running().size(), 3U);

    mount_all(MS_REMOUNT, "size=256m");
    EXPECT_TRUE(ok(intact(writers)));
    ASSERT_TRUE(local->kill(local->running()));
    ASSERT_TRUE(ok(up()));
    EXPECT_TRUE(ok(writers.audit(options)->check()));
    for (const wire::NodeConfig& one : local->file().nodes)
        ::umount2(one.data_dir.c_str(), MNT_DETACH);
}

TEST_F(ProcessCluster, PromtoolAcceptsTheMetricsOfLeaderAndFollower) {
    if (!process::find_program("promtool")) GTEST_SKIP() << "promtool is not installed";
    ASSERT_TRUE(ok(up()));
    ASSERT_TRUE(ok(Client(options).put("key", "value")));
    for (const std::uint64_t id : {leader, follower}) {
        const std::string metrics = http_get(node(id).http, "/metrics")->body;
        EXPECT_THAT(metrics, HasSubstr("# TYPE promtact_requests_total counter"));
        std::ofstream(scratch / "metrics") << metrics;
        const auto checked =
            *process::run({.argv = {"promtool", "check", "metrics"}, .input = scratch / "metrics"});
        EXPECT_EQ(checked.exit_code, 0) << checked.out << checked.err;
    }
}

TEST_F(ProcessCluster, TheAuditFindsLostRepeatedAndUnexpectedWrites) {
    layout.nodes = 1;
    ASSERT_TRUE(ok(up()));
    Client other(options);
    ASSERT_TRUE(ok(other.put("audit/0/0", "as if applied before")));
    Writers writers(options, 1, 1ms);
    ASSERT_TRUE(ok(writers.advance(3)));
    ASSERT_TRUE(ok(other.remove("audit/0/1")));
    ASSERT_TRUE(ok(other.put("audit/0/2", "changed")));
    ASSERT_TRUE(ok(other.put("audit/9/9", "never written")));
    EXPECT_THAT(
        ok(writers.audit(options)->check()).message(),
        HasSubstr("2 were lost and 1 applied twice; 1 keys"));
}

} // namespace faults_test
} // namespace promtact::cluster
