// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>

#include "fixture_internal.hpp"
#include "machine/capacity.hpp"
#include "replica/node.hpp"

namespace promtact::service {
namespace quota_test {

/// A cluster of one whose turns the test runs, so that it decides when a request arrives.
struct SteppedQuota : Service, Network {
    static constexpr std::size_t value_bytes = 600'000; // a turn applies only one such write

    ServerOptions options{};
    std::unique_ptr<Node> replica;
    wire::Bytes responses;

    wire::Bytes* response_buffer(ConnectionId) override { return &responses; }
    [[nodiscard]] bool congested(ConnectionId) const override { return false; }
    void admit_peer(ConnectionId /*connection*/) override { FAIL(); }
    void refuse_peer(
        ConnectionId /*connection*/, const Error& /*why*/, const wire::Bytes& /*frames*/) override {
        FAIL();
    }
    wire::Bytes* peer_buffer(std::uint64_t, bool) override { return nullptr; }
    [[nodiscard]] bool connected(std::uint64_t) const override { return false; }
    void flush() override {}
    [[nodiscard]] NetworkStats stats() const override { return {}; }

    void open_with_room_for(std::uint64_t values) {
        declare(1);
        file.segment_bytes = 16U << 20;
        file.quota_bytes = values * value_bytes + 10'000;
        options = {.cluster = file, .id = 1};
        replica = *Node::open(options, *this);
    }
    void put(std::size_t key) {
        wire::Bytes frame;
        wire::encode(
            wire::Request{
                .op = Op::put, .key = std::to_string(key), .value = std::string(value_bytes, 'v')},
            frame);
        replica->on_request(1, **wire::parse_frame(frame));
    }
    [[nodiscard]] std::vector<Status> answers() const {
        std::vector<Status> all;
        for (std::span<const std::byte> rest = responses; !rest.empty();) {
            const wire::Frame frame = **wire::parse_frame(rest);
            all.push_back(wire::decode_response(frame.payload)->status);
            rest = rest.subspan(frame.size());
        }
        return all;
    }
    bool turn_until(const std::function<bool()>& done) {
        return eventually([&] {
            replica->on_wal_event();
            replica->turn();
            return done();
        });
    }
    [[nodiscard]] bool is_zero(const std::string& name) const {
        return replica->metrics().find("\n" + name + " 0\n") != std::string::npos;
    }
    bool elected() {
        return turn_until([&] {
            replica->on_tick();
            return !is_zero("promtact_is_leader");
        });
    }
    std::ptrdiff_t stored_of(std::size_t sent) {
        EXPECT_TRUE(turn_until([&] { return answers().size() == sent; }));
        return std::ranges::count(answers(), Status::ok);
    }
};

TEST_F(SteppedQuota, CountsWritesThatAreCommittedButNotApplied) {
    open_with_room_for(4);
    ASSERT_TRUE(elected());
    for (std::size_t key = 0; key < 4; ++key)
        put(key);
    ASSERT_TRUE(turn_until([&] { return !answers().empty(); }));
    ASSERT_LT(answers().size(), 4U);
    put(4);
    EXPECT_EQ(stored_of(5), 4);
}

TEST_F(SteppedQuota, CountsWritesThatARestartHasNotReplayed) {
    open_with_room_for(4);
    ASSERT_TRUE(elected());
    for (std::size_t key = 0; key < 4; ++key)
        put(key);
    ASSERT_EQ(stored_of(4), 4);
    ASSERT_TRUE(replica->close());
    replica.reset();
    responses.clear();
    replica = *Node::open(options, *this);
    ASSERT_TRUE(elected());
    ASSERT_TRUE(turn_until([&] { return !is_zero("promtact_quota_used_bytes"); }));
    put(4);
    EXPECT_EQ(stored_of(1), 0);
}

TEST_F(Service, AFullQuotaRefusesGrowthAndNothingElse) {
    const std::string value(10'000, 'v');
    constexpr double each = 1 + 10'000 + 144;
    file.quota_bytes = 35'000;
    launch();
    auto client = user();
    ASSERT_TRUE(client.put("a", value).ok());
    ASSERT_TRUE(client.put("b", value).ok());
    const wire::Request last{
        .op = Op::put,
        .session = ask({.op = Op::open_session}).session,
        .number = 1,
        .first_unanswered = 1,
        .key = "c",
        .value = value};
    ASSERT_EQ(ask(last).status, Status::ok);
    const client::Reply refused = client.put("d", value);
    EXPECT_EQ(refused.outcome, client::Outcome::failure);
    EXPECT_THAT(refused.message, HasSubstr("quota of 35000 bytes"));
    EXPECT_EQ(client.compare_and_set("a", value, value + value).status, Status::refused);
    EXPECT_TRUE(client.put("a", value).ok());
    EXPECT_TRUE(client.backup(directory / "backup"));
    stop(1);
    launch(); // from the snapshot
    EXPECT_EQ(metric("promtact_quota_used_bytes"), 3 * each);
    EXPECT_TRUE(client.remove("c").ok());
    EXPECT_TRUE(client.put("d", value).ok());
    EXPECT_TRUE(ask(last).duplicate) << "a retry gets its answer although it would not fit";
    EXPECT_TRUE(client.put("d", "").ok());
    EXPECT_EQ(metric("promtact_quota_used_bytes"), 3 * each - 10'000);
}

TEST_F(Service, ConcurrentWritesStayWithinTheSmallestQuota) {
    keep_the_leader();
    declare(2);
    for (const std::uint64_t id : {1U, 2U}) {
        file.quota_bytes = id * 50'000;
        start(id);
    }
    ASSERT_TRUE(eventually([&] { return user().call({.op = Op::transfer, .member = 2}).ok(); }));
    ASSERT_TRUE(eventually([&] { return metric("promtact_quota_bytes", 2) == 50'000; }));
    auto connection = connect(node(2).client);
    for (int i = 0; i < 200; ++i)
        connection.send({.op = Op::put, .key = std::to_string(i), .value = std::string(999, 'v')});
    for (int i = 0; i < 200; ++i)
        ASSERT_TRUE(connection.receive(patience()));
    EXPECT_GT(metric("promtact_quota_used_bytes", 2), 40'000);
    EXPECT_LE(metric("promtact_quota_used_bytes", 2), 50'000);
}

TEST_F(Service, TheMemberWithTheSmallestQuotaIsNamedBeforeAndWhenItIsReached) {
    declare(2);
    for (const std::uint64_t id : {1U, 2U}) {
        file.quota_bytes = 100'000 / id;
        start(id);
    }
    for (const std::uint64_t id : {1U, 2U})
        ASSERT_TRUE(eventually([&] { return status(id).quota_bytes == 50'000; }));
    EXPECT_EQ(status(1).quota_member, 2U);
    EXPECT_EQ(metric("promtact_quota_member"), 2);
    auto client = user();
    const std::string value(41'000, 'v');
    ASSERT_TRUE(client.put("a", value).ok());
    EXPECT_TRUE(logs(R"(nearly used up" node=1 used_bytes=41145 quota_bytes=50000 limited_by=2)"));
    EXPECT_EQ(status(1).quota_used_bytes, 41'145U);
    EXPECT_THAT(client.put("b", value).message, HasSubstr("on member 2"));
    ASSERT_TRUE(client.remove("a").ok());
    EXPECT_TRUE(logs("the quota has room again"));
}

TEST_F(Service, ALearnerIsPromotedOnlyIfTheDataFitsItsQuota) {
    keep_the_leader(); // reports are then rare, so the promotion comes before the first
    launch();
    auto client = user();
    ASSERT_TRUE(client.put("a", std::string(41'000, 'v')).ok());
    declare(2);
    node(2).join = true;
    file.quota_bytes = 30'000;
    start(2);
    const wire::Request add{
        .op = Op::member_add,
        .member = 2,
        .peer_address = node(2).peer,
        .client_address = node(2).client};
    ASSERT_TRUE(client.call(add).ok());
    for (const bool force : {false, true}) {
        const client::Reply reply =
            client.call({.op = Op::member_promote, .force = force, .member = 2});
        EXPECT_EQ(reply.status, Status::refused);
        EXPECT_THAT(reply.message, HasSubstr("member 2 has a quota of 30000 bytes"));
    }
    ASSERT_TRUE(client.remove("a").ok());
    ASSERT_TRUE(client.call({.op = Op::member_promote, .member = 2}).ok());
    EXPECT_EQ(client.put("a", std::string(41'000, 'v')).status, Status::refused);
}

TEST_F(Service, OverwritesKeepTheWalInProportionToTheQuota) {
    file.quota_bytes = 1U << 20;
    launch();
    auto client = user();
    for (int i = 0; i < 15; ++i)
        ASSERT_TRUE(client.put("k", std::string(100'000, 'v')).ok());
    EXPECT_TRUE(eventually([&] { return status().snapshot_index > 0; }));
}

TEST_F(Service, TheDefaultQuotaLeavesRoomOnDiskAndInMemory) {
    launch();
    const double quota = metric("promtact_quota_bytes");
    const auto memory = static_cast<double>(::sysconf(_SC_PHYS_PAGES) * ::getpagesize());
    EXPECT_GE(quota, 8 << 20);
    EXPECT_LE(8 * quota, static_cast<double>(std::filesystem::space(directory.path()).capacity));
    EXPECT_LT(4 * quota, memory);
}

TEST(DefaultQuota, MemoryIsTheLowestOfMaxAndHighInAnyEnclosingGroup) {
    const test_support::TemporaryDirectory root;
    const auto put = [&](const char* file, const std::string& text) {
        std::filesystem::create_directories((root / file).parent_path());
        std::ofstream(root / file) << text << '\n';
    };
    const SystemRoots roots{.sys = root / "sys", .proc = root / "proc"};
    put("proc/self/mountinfo", "1 1 0:1 / " + roots.sys + " rw - cgroup2 none rw");
    put("proc/self/cgroup", "0::/pod/app");
    put("sys/pod/app/cgroup.procs", "");
    put("sys/pod/app/memory.max", "3000000");
    put("sys/pod/app/memory.high", "max");
    EXPECT_EQ(memory_limit(roots), 3'000'000U);
    put("sys/pod/memory.high", "2000000");
    EXPECT_EQ(memory_limit(roots), 2'000'000U);
    put("sys/pod/app/memory.max", "max");
    EXPECT_EQ(memory_limit(roots), 2'000'000U);
    put("sys/pod/memory.max", "1000000");
    EXPECT_EQ(memory_limit(roots), 1'000'000U);
}

} // namespace quota_test
} // namespace promtact::service
