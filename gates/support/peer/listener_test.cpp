// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>

#include "pattern_internal.hpp"
#include "session_internal.hpp"
#include "testing/listener_fixture_internal.hpp"

namespace promtact::gates::peer {
namespace listener_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing_gates::RunningListener;
using Buffer = std::vector<std::byte>;

UniqueFd connected(const Peer& peer, int type) {
    const Address address = resolve(peer.address)->front();
    UniqueFd fd(::socket(address.storage.ss_family, type | SOCK_CLOEXEC, 0));
    EXPECT_EQ(::connect(fd.get(), address.raw(), address.size), 0);
    return fd;
}

void put(const UniqueFd& fd, std::span<const std::byte> bytes) {
    EXPECT_GE(::send(fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), 0);
}

// Empty at the end of a stream.
Buffer take(const UniqueFd& fd) {
    Buffer bytes(65536);
    EXPECT_TRUE(wait_until(fd.get(), POLLIN, now() + 60s));
    const ssize_t got = ::recv(fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
    return bytes;
}

TEST(PeerListener, ClosesAStreamOfGarbageWithoutAByte) {
    const RunningListener listener;
    const Frame wrong_token = encode({}, Token{});
    for (const auto garbage : {pattern_at(0).first(500), std::span<const std::byte>(wrong_token)}) {
        const UniqueFd fd = connected(listener.peer(), SOCK_STREAM);
        put(fd, garbage);
        EXPECT_EQ(take(fd), Buffer{});
    }
    const auto refused = Session::open({listener.peer().address, std::string(32, '0')});
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().context, HasSubstr("the token is wrong"));
    EXPECT_TRUE(Session::open(listener.peer()));
}

TEST(PeerListener, EchoesOnlyProbesOfALiveSessionAndNeverMoreBytes) {
    const RunningListener listener;
    const Session session = *Session::open(listener.peer());
    const UniqueFd fd = connected(listener.peer(), SOCK_DGRAM);
    const Message probe{.kind = Kind::probe, .session = session.id(), .number = 5};
    for (const std::size_t size : {message_bytes, std::size_t{1400}}) {
        put(fd, pattern_at(0).first(0));
        put(fd, pattern_at(0).first(700));
        put(fd, encode({.kind = Kind::probe, .session = session.id()}, Token{}));
        put(fd, encode({.kind = Kind::probe, .session = session.id() + 1}, session.token()));
        put(fd, encode({Kind::probe, true, session.id()}, session.token()));
        put(fd, encode({.kind = Kind::download, .session = session.id()}, session.token()));
        put(fd, encode({.kind = Kind::hello}, session.token()));
        Buffer padded(size);
        std::ranges::copy(encode(probe, session.token()), padded.begin());
        put(fd, std::span(padded).first(message_bytes - 1));
        put(fd, padded);

        const Buffer first = take(fd);

        ASSERT_EQ(first.size(), size);
        EXPECT_EQ(decode(first, session.token()).value_or(Message{}).number, 5U);
    }
}

TEST(PeerListener, TellsAClientOfEachAlteredProbeAndEchoesThePattern) {
    const RunningListener listener;
    const Session session = *Session::open(listener.peer());
    const UniqueFd fd = connected(listener.peer(), SOCK_DGRAM);
    Buffer probe(1400);
    std::ranges::copy(
        encode({Kind::probe, false, session.id(), 5}, session.token()), probe.begin());
    pad_probe(probe, 5);
    const auto reported = [&] {
        const Buffer echo = take(fd);
        EXPECT_TRUE(echo.size() == probe.size() && padding_is_intact(echo, 5));
        return decode(echo, session.token()).value_or(Message{}).values[1];
    };
    put(fd, probe);
    EXPECT_EQ(reported(), 0U);
    for (std::size_t at = 0; at < probe.size(); ++at) {
        Buffer altered = probe;
        altered[at] ^= std::byte{1};
        put(fd, altered);
        if (at < message_bytes) put(fd, probe); // an altered message gets no echo
        ASSERT_EQ(reported(), 1U) << "byte " << at;
    }
}

TEST(PeerListener, TellsAClientOfAnAlteredRequestOrUpload) {
    const RunningListener listener;
    for (const bool upload : {false, true}) {
        Session session = *Session::open(listener.peer());
        ASSERT_TRUE(!upload || session.call(Kind::upload));
        // An upload begins at offset 0.
        ASSERT_EQ(::send(session.fd(), pattern_at(1).data(), message_bytes, 0), message_bytes);
        const auto reply = session.receive(now() + 60s);
        ASSERT_FALSE(reply);
        EXPECT_EQ(reply.error().code, Errc::corrupt);
        EXPECT_EQ(session.altered().tcp_out, 1U);
        EXPECT_EQ(session.altered().tcp_back, 0U);
    }
}

TEST(PeerListener, SilentConnectionsDisplaceOnlyEachOther) {
    const RunningListener listener;
    Session early = *Session::open(listener.peer());
    std::vector<UniqueFd> silent;
    for (int i = 1; i <= 100; ++i) {
        silent.push_back(connected(listener.peer(), SOCK_STREAM));
        ASSERT_TRUE(i % 20 != 0 || Session::open(listener.peer()));
    }
    EXPECT_EQ(take(silent.front()), Buffer{});
    EXPECT_TRUE(early.call(Kind::status));
}

TEST(PeerListener, BindsOnlyItsAddress) {
    const RunningListener listener;
    const std::string port = std::to_string(split_address(listener.peer().address)->port);
    // Both of its binds would fail if the first listener held more than its own address.
    const auto beside = Listener::open({.address = "127.0.0.2:" + port});
    EXPECT_TRUE(beside) << describe(beside.error());
    EXPECT_EQ(Listener::open({.address = "127.0.0.1:" + port}).error().sys_errno, EADDRINUSE);
    EXPECT_NE(beside->peer().token, listener.peer().token);
}

TEST(PeerListener, AWildcardOrGroupIsNoAddressToBindOrSendTo) {
    for (const char* text :
         {"0.0.0.0", "0", "::", "[::ffff:0.0.0.0]:1", "224.0.0.1", "ff02::1", "255.255.255.255"})
        EXPECT_THAT(resolve(text).error().context, HasSubstr("wildcard")) << text;
}

TEST(PeerListener, EndsWithItsLifetime) {
    Listener listener = *Listener::open({.address = "127.0.0.1:0", .lifetime = 20ms});
    const Time deadline = now() + 60s;
    listener.serve([&] { return now() > deadline; }, [](std::string_view) {});
    EXPECT_LT(now(), deadline);
}

} // namespace listener_test
} // namespace promtact::gates::peer
