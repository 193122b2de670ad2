// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <list>

#include <promtact/base/os/read_file.hpp>

#include "disk/private_tmp.hpp"
#include "fixture_internal.hpp"
#include "test_paths.hpp"

namespace promtact::service {
namespace network_test {

/// Forwards connections from 127.0.0.2 to the same port of 127.0.0.1, at 320 KiB/s at most.
class SlowLink {
  public:
    explicit SlowLink(std::uint16_t port) : port_(port) {
        const sockaddr_in front = at(INADDR_LOOPBACK + 1);
        const int on = 1;
        EXPECT_EQ(::setsockopt(listener_.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
        EXPECT_EQ(
            ::bind(listener_.get(), reinterpret_cast<const sockaddr*>(&front), sizeof front), 0);
        EXPECT_EQ(::listen(listener_.get(), 16), 0);
        thread_ = std::jthread([this](const std::stop_token& stop) {
            for (; !stop.stop_requested(); std::this_thread::sleep_for(25ms))
                step();
        });
    }

  private:
    [[nodiscard]] sockaddr_in at(in_addr_t host) const {
        return {AF_INET, htons(port_), {htonl(host)}, {}};
    }
    static bool forward(const UniqueFd& from, const UniqueFd& to) {
        std::array<char, 8192> bytes{};
        const ssize_t got = ::recv(from.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
        if (got <= 0) return got < 0 && errno == EAGAIN;
        return ::send(to.get(), bytes.data(), static_cast<std::size_t>(got), MSG_NOSIGNAL) == got;
    }
    void step() {
        if (UniqueFd in(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)); in) {
            UniqueFd out(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
            const sockaddr_in back = at(INADDR_LOOPBACK);
            if (::connect(out.get(), reinterpret_cast<const sockaddr*>(&back), sizeof back) == 0)
                pairs_.emplace_back(std::move(in), std::move(out));
        }
        pairs_.remove_if([](const auto& ends) {
            return !forward(ends.first, ends.second) || !forward(ends.second, ends.first);
        });
    }

    std::uint16_t port_;
    UniqueFd listener_{::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
    std::list<std::pair<UniqueFd, UniqueFd>> pairs_{};
    std::jthread thread_{};
};

TEST_F(Service, AMessageThatTakesSeveralElectionTimeoutsCausesNoElection) {
    file.election_ticks = 100;
    declare(2);
    std::list<SlowLink> links;
    for (wire::NodeConfig& one : file.nodes) {
        links.emplace_back(wire::parse_address(one.peer)->port);
        one.peer.replace(0, 9, "127.0.0.2");
        one.peer_bind = "127.0.0.1";
    }
    launch(2);
    const wire::NodeStatus before = status();
    const wire::Request put{.op = Op::put, .key = "k", .value = std::string(1U << 20, 'v')};
    EXPECT_EQ(ask(put, before.leader).status, Status::ok);
    EXPECT_EQ(status().term, before.term);
    const std::scoped_lock lock(mutex);
    EXPECT_THAT(log, ::testing::Not(HasSubstr("event=\"no leader\"")));
}

TEST_F(Service, LeakedConnectionsMakeRoomAndTheLongestIdleGoesFirst) {
    file.connections_max = 8;
    launch();
    std::vector<client::Connection> leaked;
    for (int i = 0; i < 20; ++i) {
        leaked.push_back(connect(node().client));
        ASSERT_TRUE(leaked.back().call({}, patience())) << i;
    }
    EXPECT_TRUE(is_closed_by_server(leaked.front()));
    auto first = connect(node().client); // has not spoken yet when the second arrives
    auto second = connect(node().client);
    EXPECT_TRUE(second.call({}, patience()));
    EXPECT_TRUE(first.call({}, patience()));
    EXPECT_TRUE(leaked.back().call({}, patience()));
    EXPECT_TRUE(user().put("k", "v").ok());
}

TEST_F(Service, AnUnreachablePeerIsNamedInTheLogInReadinessAndToClients) {
    launch(2);
    stop(2);
    const std::string cause = "cannot reach member 2 at " + node(2).peer + ": Connection refused";
    EXPECT_TRUE(logs("peer=2 address=" + node(2).peer + " reason=\"Connection refused\""));
    EXPECT_TRUE(eventually([&] { return http("GET /readyz").find(cause) != std::string::npos; }));
    for (const Op op : {Op::put, Op::get, Op::status}) {
        EXPECT_TRUE(eventually(
            [&] { return ask({.op = op, .key = "k"}).message.find(cause) != std::string::npos; }));
    }
    start(2);
    EXPECT_TRUE(eventually([&] { return http("GET /readyz").ends_with("\r\nok\n"); }));
}

TEST(ServiceUnit, TheExamplesDoNotPutDataWhereSystemdDeletesIt) {
    const std::string unit =
        *read_text_file(test_source_path("examples/promtactd@.service"), Bytes{1U << 20});
    EXPECT_THAT(unit, ::testing::Not(HasSubstr("\nPrivateTmp=")));
    EXPECT_THAT(unit, HasSubstr("\nProtectSystem=strict"));
    EXPECT_THAT(unit, HasSubstr("\nExecReload=/bin/kill -HUP $MAINPID\n"));
    const std::string host = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n";
    const std::string within = host + "2 1 8:1 /var/tmp/systemd-private-0a-promtactd@1.service-Xy/"
                                      "tmp /var/tmp rw - ext4 /dev/sda1 rw\n";
    const std::string data = "/var/tmp/promtact/node1";
    EXPECT_EQ(refuse_private_tmp(data, within).error().code, Errc::refused);
    EXPECT_TRUE(refuse_private_tmp(data, host));
    EXPECT_TRUE(refuse_private_tmp("/var/tmp2/node1", within));
    EXPECT_TRUE(refuse_private_tmp(data, within + "3 2 8:2 / /var/tmp/promtact rw - xfs sdb rw\n"));
}

} // namespace network_test
} // namespace promtact::service
