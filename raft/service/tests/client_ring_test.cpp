// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Connections move between Asio and the socket ring without losing or repeating a byte.
#include <fstream>
#include <set>

#include <promtact/base/choice.h>
#include <promtact/base/os/process.hpp>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace client_ring_test {

/// The kernel lists each waiting receive (operation 27) in its ring's fdinfo.
std::size_t ring_receives() {
    std::size_t count = 0;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fdinfo")) {
        std::ifstream info(entry.path());
        for (std::string word; info >> word;)
            count += word == "op=27," ? 1 : 0;
    }
    return count;
}

struct ServiceRing : Service, ::testing::WithParamInterface<bool> {
    std::vector<client::Connection> clients;

    void SetUp() override {
        Service::SetUp();
        declare(1);
        if (GetParam()) secure();
        launch();
        if (!has_ring()) GTEST_SKIP() << "needs io_uring with multishot receives";
        const auto tls = client::options_for(file)->tls;
        for (int i = 0; i < 12; ++i)
            clients.push_back(*client::Connection::open(node().client, patience(), tls));
        for (client::Connection& connection : clients) // so that all have been accepted
            ASSERT_TRUE(connection.call({.op = Op::get, .key = "none"}, patience()));
        for (client::Connection& connection : clients)
            chat(connection);
        ASSERT_TRUE(on_ring(12));
    }
    void secure() {
        const std::string script =
            "make() { n=$1; shift; openssl req -x509 -newkey ed25519 -noenc -days 90 -subj /CN=$n "
            "-keyout $n.key -out $n.pem \"$@\"; }; make ca && make m -CA ca.pem -CAkey ca.key "
            "-addext basicConstraints=CA:FALSE -addext subjectAltName=URI:promtact://member/1";
        const auto ran =
            process::run({.argv = {"sh", "-c", script}, .directory = directory.path()});
        ASSERT_TRUE(ran && ran->exit_code == 0);
        node().cert = directory.path() / "m.pem";
        node().key = directory.path() / "m.key";
        file.tls = wire::TlsFiles{directory.path() / "ca.pem", node().cert, node().key};
    }
    bool has_ring() {
        const std::scoped_lock lock(mutex);
        return log.find("io_uring is unavailable") == std::string::npos &&
               log.find("serving clients with epoll") == std::string::npos;
    }
    static void chat(client::Connection& connection) {
        for (std::uint64_t id = 1; id <= 12; ++id) {
            const auto response =
                connection.call({.id = id, .op = Op::get, .key = "none"}, patience());
            ASSERT_TRUE(response && response->id == id);
        }
    }
    static bool on_ring(std::size_t count) {
        return eventually([&] { return ring_receives() == count; });
    }
};

TEST_P(ServiceRing, EveryRequestOfMixedSizesIsAnsweredOnce) {
    const auto seed = static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed));
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    constexpr std::array<std::size_t, 5> sizes{1, 100, 1000, 5000, 300'000};
    for (std::uint64_t round = 0; round < 4; ++round) {
        for (std::size_t i = 0; i < clients.size(); ++i) {
            const std::string value(sizes[promtact_choose(seed, 0, round, i) % sizes.size()], 'v');
            for (std::uint64_t id = 1; id <= 4; ++id)
                clients[i].send({.id = id, .op = Op::put, .key = "key", .value = value});
            ASSERT_TRUE(clients[i].flush());
        }
        for (client::Connection& connection : clients) {
            for (std::uint64_t id = 1; id <= 4; ++id) {
                const auto response = connection.receive(patience());
                ASSERT_TRUE(response && response->id == id && response->status == Status::ok);
            }
            chat(connection);
        }
        ASSERT_TRUE(on_ring(12));
    }
}

TEST_P(ServiceRing, AClientThatDoesNotReadReturnsToFlowControl) {
    const std::string value(500'000, 'v');
    ASSERT_EQ(
        clients[1].call({.op = Op::put, .key = "large", .value = value}, patience())->status,
        Status::ok);
    chat(clients[1]);
    ASSERT_TRUE(on_ring(12));
    constexpr std::uint64_t gets = 40;
    for (std::uint64_t id = 1; id <= gets; ++id) {
        clients[0].send({.id = id, .op = Op::get, .key = "large"});
        ASSERT_TRUE(clients[0].flush());
        chat(clients[1]);
    }
    EXPECT_TRUE(on_ring(11));
    std::set<std::uint64_t> answered;
    while (answered.size() < gets) {
        const auto response = clients[0].receive(patience());
        ASSERT_TRUE(response && answered.insert(response->id).second);
        EXPECT_TRUE(response->status == Status::overloaded || response->value == value);
    }
    chat(clients[0]);
    EXPECT_TRUE(on_ring(12));
}

TEST_P(ServiceRing, EachWayToEndAffectsOnlyItsConnection) {
    clients[0].send({.op = Op::put, .key = "last"});
    ASSERT_TRUE(clients[0].flush());
    ASSERT_EQ(::shutdown(clients[0].fd(), SHUT_WR), 0);
    EXPECT_EQ(clients[0].receive(patience())->status, Status::ok);
    EXPECT_TRUE(is_closed_by_server(clients[0]));

    clients[1].output().resize(64, std::byte{0x7f});
    EXPECT_EQ(clients[1].receive(patience())->status, Status::invalid);
    EXPECT_TRUE(is_closed_by_server(clients[1]));
    EXPECT_TRUE(logs("host=127.0.0.1"));

    const linger reset{1, 0};
    ASSERT_EQ(::setsockopt(clients.back().fd(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset), 0);
    clients.back().send({.op = Op::put, .key = "abandoned"});
    ASSERT_TRUE(clients.back().flush());
    clients.pop_back();

    EXPECT_TRUE(on_ring(9));
    chat(clients[2]);
    stop(1);
    EXPECT_TRUE(is_closed_by_server(clients[2]));
}

INSTANTIATE_TEST_SUITE_P(Transports, ServiceRing, ::testing::Bool(), [](const auto& row) {
    return row.param ? "tls" : "plain";
});

} // namespace client_ring_test
} // namespace promtact::service
