// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "fixture_internal.hpp"

namespace promtact::service {
namespace requests_test {

/// Sends `count` copies at once and counts the responses by status.
std::map<Status, int> burst(const std::string& address, const wire::Request& request, int count) {
    auto connection = Service::connect(address);
    for (int i = 0; i < count; ++i)
        connection.send(request);
    std::map<Status, int> counts;
    for (int i = 0; i < count; ++i)
        ++counts[connection.receive(patience())->status];
    return counts;
}

TEST_F(Service, PipelinedRequestsShareSyncsAndReadRounds) {
    keep_the_leader();
    launch(3);
    const std::uint64_t leader = status().leader;
    const std::uint64_t follower = leader % 3 + 1;
    ASSERT_TRUE(user().put("k", "first").ok());
    // A burst this small is one TCP segment, so no stall of either side can split it.
    constexpr int bursts = 5;
    constexpr int requests = 200;
    const auto growth = [&](const std::string& counter, std::uint64_t id, Op op) {
        const double before = metric(counter, leader);
        for (int i = 0; i < bursts; ++i) {
            EXPECT_EQ(
                burst(node(id).client, {.op = op, .key = "k"}, requests)[Status::ok], requests);
        }
        return metric(counter, leader) - before;
    };
    const double syncs = growth("promtact_wal_syncs_total", leader, Op::put);
    EXPECT_GE(syncs, bursts);
    EXPECT_LE(syncs, 2 * bursts);
    const auto began = std::chrono::steady_clock::now();
    const double rounds = growth("promtact_read_rounds_total", follower, Op::get);
    // Each member also checks its readiness with a read, twice per election timeout.
    const auto periods =
        (std::chrono::steady_clock::now() - began) / (file.tick * file.election_ticks / 2);
    EXPECT_GE(rounds, bursts);
    EXPECT_LE(rounds, 2 * (bursts + 3 * (periods + 1))); // a follower may ask twice
    EXPECT_EQ(ask({.op = Op::put, .key = "k"}, follower).leader_address, node(leader).client);
    for (const char* value : {"a", "b", "c", "d"}) {
        ASSERT_TRUE(user().put("k", value).ok());
        EXPECT_EQ(ask({.op = Op::get, .key = "k"}, follower).value, value);
    }
}

TEST_F(Service, AFullQueueAnswersOverloadedAndAppliesNothingOfThat) {
    file.queue_capacity = 4;
    launch();
    auto counts = burst(node().client, {.op = Op::put, .key = "k"}, 500);
    EXPECT_GE(counts[Status::ok], 4);
    EXPECT_GT(counts[Status::overloaded], 0);
    EXPECT_EQ(metric("promtact_busy_total"), 500 - counts[Status::ok]);
    EXPECT_EQ(metric("promtact_committed_total"), counts[Status::ok]);
    EXPECT_EQ(metric("promtact_requests_in_flight"), 0);
}

TEST_F(Service, TheLargestRequestsReplicateAndRangesAreBounded) {
    keep_the_leader();
    launch(2);
    auto client = user();
    const std::string key(wire::key_bytes_max, 'k');
    const std::string value(wire::value_bytes_max, '\0');
    ASSERT_TRUE(client.put("a", value.substr(10)).ok()); // one byte short of ending a page
    ASSERT_TRUE(client.put(key, value).ok());
    ASSERT_TRUE(client.compare_and_set(key, value, value).ok());
    ASSERT_TRUE(client.put("z", "").ok());
    const auto page = client.range("", "");
    EXPECT_EQ(page.items.size(), 2U);
    EXPECT_TRUE(page.more);
    EXPECT_EQ(client.range(key + '\0', "").items, (std::vector<wire::Item>{{"z", ""}}));
    EXPECT_EQ(client.range("", "", 1).items.size(), 1U);
    EXPECT_FALSE(client.range("b", "z").more);
    EXPECT_EQ(ask({.op = Op::put, .key = key + "k"}).status, Status::too_large);
    EXPECT_EQ(ask({.op = Op::put, .key = "k", .value = value + "v"}).status, Status::too_large);
}

TEST_F(Service, WithoutAQuorumOnlyStaleReadsAndLivenessSucceed) {
    launch(2);
    ASSERT_TRUE(user().put("k", "v").ok());
    ASSERT_EQ(ask({.op = Op::get, .key = "k"}).value, "v");
    EXPECT_THAT(http("GET /readyz?verbose"), HasSubstr("200 OK"));
    stop(2);
    EXPECT_EQ(ask({.op = Op::get, .key = "k"}).status, Status::no_leader);
    EXPECT_EQ(ask({.op = Op::get, .stale = true, .key = "k"}).value, "v");
    EXPECT_TRUE(eventually([&] { return http("GET /readyz").starts_with("HTTP/1.1 503"); }));
    EXPECT_THAT(http("GET /livez"), HasSubstr("200 OK"));
    start(2);
    EXPECT_EQ(user().get("k").value, "v");
}

TEST_F(Service, ABarrierNeedsAQuorumAndCoversAcknowledgedWrites) {
    file.request_timeout = 2s;
    launch(3);
    stop(3);
    lead(1);
    const client::Reply written = user().put("k", "v");
    ASSERT_TRUE(written.ok());
    stop(2);
    EXPECT_EQ(ask({.op = Op::barrier}, 1).status, Status::no_leader);
    stop(1);
    start(3);
    ASSERT_TRUE(eventually([&] { return status(3).id == 3; }));
    ASSERT_LT(status(3).applied, written.index);
    EXPECT_EQ(ask({.op = Op::barrier}, 3).status, Status::no_leader);
    start(1);
    wire::Response barrier;
    ASSERT_TRUE(
        eventually([&] { return (barrier = ask({.op = Op::barrier}, 3)).status == Status::ok; }));
    EXPECT_GE(barrier.index, written.index);
}

} // namespace requests_test
} // namespace promtact::service
