// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <sys/resource.h>

#include <promtact/base/choice.h>
#include <promtact/base/os/process.hpp>
#include <promtact/base/text.hpp>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace bad_input_test {

constexpr double mebibyte = 1 << 20;
constexpr bool sanitized = PROMTACT_SANITIZED; // shadow memory counts as resident

std::string frame_of(const wire::Request& request) {
    wire::Bytes bytes;
    wire::encode(request, bytes);
    return std::string(text_of(bytes));
}

bool works(client::Connection& connection) {
    const auto response = connection.call({.op = Op::put, .key = "alive"}, patience());
    return response && response->status == Status::ok;
}

TEST_F(Service, BadFramesGetATypedErrorAndCloseOnlyTheirConnection) {
    launch();
    auto established = connect(node().client);
    const std::vector<std::pair<std::size_t, Status>> damages{
        {0, Status::invalid},
        {4, Status::unsupported},
        {6, Status::invalid},
        {11, Status::too_large},
        {20, Status::invalid}};
    for (const auto& [offset, expected] : damages) {
        const std::string bytes = frame_of({}).replace(offset, 1, "\x7f");
        auto bad = connect(node().client, bytes);
        EXPECT_EQ(bad.receive(patience())->status, expected) << offset;
        EXPECT_TRUE(is_closed_by_server(bad));
        auto peer = connect(node().peer, bytes);
        EXPECT_TRUE(is_closed_by_server(peer));
    }
    const std::string put = frame_of({.op = Op::put, .key = "truncated"});
    for (std::size_t size = 0; size < put.size(); ++size)
        connect(node().client, put.substr(0, size));
    EXPECT_EQ(established.call({.op = Op{99}}, patience())->status, Status::unsupported);
    EXPECT_EQ(ask({.cluster = wire::random_cluster_id()}).status, Status::wrong_cluster);
    EXPECT_THAT(http("POST /metrics"), HasSubstr("405"));
    EXPECT_THAT(http("GET /other"), HasSubstr("404"));
    EXPECT_THAT(http("GET /" + std::string(17'000, 'x')), HasSubstr("431"));
    EXPECT_TRUE(works(established));
    EXPECT_EQ(status().keys, 1U);
}

TEST_F(Service, AVersion1ClientIsRefusedInItsOwnFormat) {
    launch();
    // Client 8 sets key 10 to 11 in request 9.
    std::string put("HYPR\1\0\2\0\x28\0\0\0\x0d\xe8\x47\xe7", 16);
    for (const char field : {'\1', '\10', '\11', '\12', '\13'})
        put += field + std::string(7, '\0');
    auto old = connect(node().client, put);
    ASSERT_TRUE(is_closed_by_server(old));
    EXPECT_THAT(
        strings::hex(old.input()),
        ::testing::StartsWith("485950520100030020000000f7477acc03" + std::string(62, '0')));
    EXPECT_TRUE(logs("protocol version 1 is not supported"));
    EXPECT_EQ(status().keys, 0U);
}

TEST_F(Service, EveryRandomRequestIsAnsweredOnceAndTheLogStillReplays) {
    launch();
    auto connection = connect(node().client);
    auto draw = [n = 0U](std::uint64_t bound) mutable {
        return promtact_choose(27, PROMTACT_PURPOSE_WORKLOAD, 0, n++) % bound;
    };
    std::set<std::uint64_t> answered;
    for (std::uint64_t id = 1; id <= 3000; ++id) {
        // Subtracting 1 also yields the largest number.
        connection.send(
            {.id = id,
             .op = static_cast<Op>(draw(16)),
             .stale = draw(2) == 0,
             .force = draw(2) == 0,
             .session = draw(30),
             .number = draw(6) - 1,
             .first_unanswered = draw(4) - 1,
             .key = draw(4) == 0 ? "" : "secret\n",
             .value = "secret",
             .member = draw(4) - 1,
             .offset = draw(2)});
        for (int i = 0; id % 100 == 0 && i < 100; ++i)
            answered.insert(connection.receive(patience())->id);
    }
    EXPECT_EQ(answered.size(), 3000U);
    EXPECT_EQ(metric("promtact_requests_in_flight"), 0);
    const std::string digest = status().digest;
    stop(1);
    EXPECT_THAT(log, ::testing::Not(HasSubstr("secret")));
    launch();
    EXPECT_EQ(status().digest, digest);
}

TEST_F(Service, SlowSendersAreDroppedAndIdleClientsAreNot) {
    file.request_timeout = 200ms;
    launch();
    auto idle = connect(node().client);
    auto silent_peer = connect(node().peer);
    auto slow_http = connect(node().http, "GET /met");
    const std::string put =
        frame_of({.op = Op::put, .key = "k", .value = std::string(100'000, 'v')});
    auto slow = connect(node().client, put.substr(0, 100));
    EXPECT_TRUE(eventually([&] { return ::send(slow.fd(), "v", 1, MSG_NOSIGNAL) < 0; }));
    EXPECT_TRUE(is_closed_by_server(silent_peer));
    EXPECT_TRUE(is_closed_by_server(slow_http));
    EXPECT_TRUE(eventually([&] { return works(idle); }));
}

TEST_F(Service, UnfinishedFramesAndUnreadResponsesHoldBoundedMemory) {
    launch();
    auto established = connect(node().client);
    const wire::Request put{.op = Op::put, .key = "k", .value = std::string(1U << 20, 'v')};
    ASSERT_EQ(established.call(put, patience())->status, Status::ok);
    auto deaf = connect(node().client);
    for (int i = 0; i < 500; ++i)
        deaf.send({.op = Op::get, .key = "k"});
    ASSERT_TRUE(deaf.flush());
    EXPECT_TRUE(eventually([&] { return metric("promtact_busy_total") > 400; }));
    EXPECT_LT(metric("promtact_buffered_bytes"), 20 * mebibyte);

    const std::string unfinished = frame_of(put).substr(0, 1'000'000);
    std::vector<client::Connection> holders;
    while (holders.size() < 200) {
        holders.push_back(connect(node().client, unfinished));
        ASSERT_TRUE(eventually([&] { return holders.back().flush().value_or(true); }));
    }
    EXPECT_TRUE(logs("connection buffers are full"));
    EXPECT_LT(metric("promtact_buffered_bytes"), 140 * mebibyte);
    EXPECT_EQ(established.call(put, patience())->status, Status::ok);
}

TEST_F(Service, AtTheConnectionLimitSilentConnectionsMakeRoom) {
    file.connections_max = 8;
    launch();
    auto established = connect(node().client);
    ASSERT_TRUE(works(established));
    std::vector<client::Connection> silent;
    for (int i = 0; i < 100; ++i) {
        for (const std::string& address : {node().client, node().peer, node().http})
            silent.push_back(connect(address));
    }
    EXPECT_TRUE(user().put("k", "v").ok());
    EXPECT_LE(metric("promtact_connections"), 8 + 64 + 64);
    EXPECT_TRUE(works(established));
}

/// Runs between fork and exec. Returns 0 or an errno.
int leave_connections_open(std::uint16_t port, int count) {
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    const linger reset{1, 0}; // leave no ports in TIME_WAIT
    for (int i = 0; i < count; ++i) {
        const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
        if (fd < 0 || ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset) != 0 ||
            ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
            return errno;
    }
    return 0;
}

TEST_F(Service, TenThousandIdleConnectionsCostLittle) {
    rlimit files{};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
    if (files.rlim_max < 11'000) GTEST_SKIP() << "unsupported: needs 11,000 file descriptors";
    files.rlim_cur = files.rlim_max;
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &files), 0);
    launch();
    auto established = connect(node().client);
    const double before = metric("process_resident_memory_bytes");
    // Another process holds them, so that they do not use up the server's descriptors.
    const std::uint16_t port = wire::parse_address(node().client)->port;
    auto holder = process::Process::start({.argv = {"sleep", "infinity"}, .before_exec = [port] {
                                               return leave_connections_open(port, 10'000);
                                           }});
    ASSERT_TRUE(holder) << holder.error().context;
    EXPECT_TRUE(eventually([&] { return metric("promtact_connections") > 10'000; }));
    EXPECT_TRUE(works(established));
    EXPECT_TRUE(user().put("k", "v").ok());
    EXPECT_LT(metric("process_resident_memory_bytes") - before, (sanitized ? 400 : 30) * mebibyte);
    holder->kill();
    EXPECT_TRUE(eventually([&] { return metric("promtact_connections") < 10; }));
}

} // namespace bad_input_test
} // namespace promtact::service
