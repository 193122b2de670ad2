// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <string>
#include <vector>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/client/client.hpp>
#include <promtact/wire/sockets.hpp>

namespace promtact::client {
namespace client_test {

using namespace std::chrono_literals;
using wire::connect_to_any;

/// A listener on 127.0.0.`host`. Port 0 is replaced by the one that it got.
UniqueFd listen_at(std::uint32_t host, std::uint16_t& port, int backlog) {
    UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK - 1 + host)}, {}};
    socklen_t size = sizeof address;
    EXPECT_EQ(::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(::listen(socket.get(), backlog), 0);
    EXPECT_EQ(::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
    port = ntohs(address.sin_port);
    return socket;
}

TEST(ClientDial, PassesOverAddressesThatDropPacketsOrRefuse) {
    std::uint16_t port = 0;
    const UniqueFd silent = listen_at(71, port, 0);
    const std::vector<std::string> hosts{"127.0.0.71", "127.0.0.72", "127.0.0.73"};
    // With a full queue, further handshakes are dropped.
    const auto queued = connect_to_any(std::span(hosts).first(1), port, after(30s), 30s);
    ASSERT_TRUE(queued);
    pollfd arrived{silent.get(), POLLIN, 0};
    ASSERT_EQ(::poll(&arrived, 1, 30'000), 1);
    const UniqueFd alive = listen_at(73, port, 4);

    const auto connected = connect_to_any(hosts, port, after(30s), 30s);
    ASSERT_TRUE(connected);
    sockaddr_in remote{};
    socklen_t size = sizeof remote;
    ASSERT_EQ(::getpeername(connected->get(), reinterpret_cast<sockaddr*>(&remote), &size), 0);
    EXPECT_EQ(ntohl(remote.sin_addr.s_addr), INADDR_LOOPBACK + 72);

    const auto timed_out = connect_to_any(std::span(hosts).first(1), port, after(30s), 10ms);
    ASSERT_FALSE(timed_out);
    EXPECT_EQ(timed_out.error().sys_errno, ETIMEDOUT);
    EXPECT_EQ(timed_out.error().context, hosts[0]);
}

TEST(ClientRetrier, NamesWhyTheLeaderCannotBeUsedWhicheverAttemptIsTheLast) {
    const wire::Response redirect{.status = wire::Status::not_leader, .leader_address = "leader:1"};
    const std::vector<Result<wire::Response>> answers{
        redirect, Error{Errc::denied, 0, "unsuitable certificate"}, redirect,
        Error::from_errno(ETIMEDOUT, "connect")};
    for (std::size_t count = 2; count <= answers.size(); ++count) {
        Retrier retrier({.addresses = {"a:1", "b:1"}});
        const Deadline now{};
        retrier.begin({.op = wire::Op::get, .key = "k"}, now);
        for (std::size_t n = 0; n < count; ++n) {
            ASSERT_TRUE(retrier.next(now));
            retrier.finish(answers[n].has_value(), answers[n], now);
        }
        ASSERT_FALSE(retrier.next(now + 1h));
        EXPECT_THAT(
            retrier.take_reply().error().context, ::testing::HasSubstr("unsuitable certificate"));
    }
}

TEST(ClientRetrier, SendsAQueryOnlyToAMemberThatAnswersAndThenWaitsForIt) {
    Retrier retrier({.addresses = {"frozen:1", "b:1", "c:1"}});
    const Error silence{Errc::timeout, 0, "no response"};
    const Deadline start{};
    retrier.begin({.op = wire::Op::query}, start);
    EXPECT_EQ(retrier.next(start)->respond_by, start + 1s);
    EXPECT_EQ(retrier.request().op, wire::Op::status);
    retrier.finish(true, silence, start + 1s);
    ASSERT_TRUE(retrier.next(start + 1s));
    retrier.finish(true, wire::Response{}, start + 1s);
    EXPECT_EQ(retrier.next(start + 2s)->respond_by, start + 5s);
    EXPECT_EQ(retrier.request().op, wire::Op::query);
    EXPECT_EQ(retrier.address(), "b:1");
    retrier.finish(true, wire::Response{}, start + 2s);
    EXPECT_TRUE(retrier.take_reply().ok());

    retrier.begin({.op = wire::Op::query}, start + 2s); // a busy client needs no second request
    ASSERT_TRUE(retrier.next(start + 2s));
    EXPECT_EQ(retrier.request().op, wire::Op::query);
    retrier.finish(true, silence, start + 7s);
    EXPECT_FALSE(retrier.next(start + 7s));
    EXPECT_EQ(retrier.take_reply().outcome, Outcome::failure);
}

} // namespace client_test
} // namespace promtact::client
