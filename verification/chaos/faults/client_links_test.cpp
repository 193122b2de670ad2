// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults on the clients' links, and TCP resets, as ordinary sockets see them.
#include <algorithm>
#include <array>
#include <set>
#include <string>

#include <poll.h>
#include <sys/socket.h>

#include <gtest/gtest.h>

#include <promtact/chaos/network.hpp>
#include <promtact/netns/udp_socket.hpp>
#include <promtact/scenario/kernel.hpp>

#include "tests/fixture_internal.hpp"

namespace promtact::chaos {
namespace client_links_test {

using namespace std::chrono_literals;
using netns::Fabric;
using Clock = std::chrono::steady_clock;

class ChaosClientLinks : public LeavesNothing {
  protected:
    void SetUp() override {
        LeavesNothing::SetUp();
        if (IsSkipped()) return;
        auto made = Network::create({.nodes = 2, .seed = 7, .relay = true, .clients = true});
        ASSERT_TRUE(made) << describe(made.error());
        network.emplace(*std::move(made));
    }
    void TearDown() override {
        EXPECT_EQ(network ? network->statistics().unaccounted : 0, 0U);
        network.reset();
        LeavesNothing::TearDown();
    }
    // Replaces the previous fault.
    void inject(const std::string& fault) {
        JsonProblems problems;
        const Scenario scenario = scenario::read_kernel_scenario(
            *read_json(R"({"seed": 1, "nodes": 2, "steps": 9, "faults": [)" + fault + "]}", "test"),
            problems, {});
        ASSERT_TRUE(problems.empty());
        heal();
        network->start(++last, scenario.faults[0]);
        network->commit();
    }
    void heal() {
        network->stop(last);
        network->commit();
    }
    netns::UdpSocket udp(std::uint32_t host) {
        return *netns::UdpSocket::bind(network->fabric().host(host), Fabric::address(host), 0);
    }
    // How many of `count` datagrams arrive under the fault. One more, sent without it, ends them.
    std::size_t
    arrivals(const std::string& fault, std::uint32_t from, std::uint32_t to, int count) {
        netns::UdpSocket out = udp(from);
        netns::UdpSocket in = udp(to);
        EXPECT_TRUE(out.connect(Fabric::address(to), in.port()));
        inject(fault);
        std::array<std::byte, 1> datagram{};
        for (int i = 0; i < count; ++i)
            EXPECT_TRUE(out.send(datagram));
        heal();
        EXPECT_TRUE(out.send(std::array{std::byte{1}}));
        std::size_t arrived = 0;
        while (*in.receive(datagram, 30s) && datagram[0] == std::byte{0})
            ++arrived;
        EXPECT_EQ(datagram[0], std::byte{1});
        return arrived;
    }
    UniqueFd tcp(std::uint32_t host) {
        return *netns::run_inside(network->fabric().host(host), []() -> Result<UniqueFd> {
            return UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
        });
    }
    // The caller's end, then the listener's.
    std::array<UniqueFd, 2> connection(std::uint32_t from, std::uint32_t to) {
        const UniqueFd listener = tcp(to);
        UniqueFd caller = tcp(from);
        sockaddr_storage storage{};
        const socklen_t size = Fabric::address(to).socket_address(++port, storage);
        const auto* address = reinterpret_cast<const sockaddr*>(&storage);
        EXPECT_EQ(::bind(listener.get(), address, size), 0);
        EXPECT_EQ(::listen(listener.get(), 1), 0);
        EXPECT_EQ(::connect(caller.get(), address, size), 0);
        return {std::move(caller), UniqueFd(::accept(listener.get(), nullptr, nullptr))};
    }
    // 0 if a byte arrives, or else the errno.
    static int receive(const UniqueFd& end) {
        pollfd readable{end.get(), POLLIN, 0};
        if (::poll(&readable, 1, 30'000) != 1) return ETIMEDOUT;
        char byte = 0;
        const ssize_t got = ::recv(end.get(), &byte, 1, 0);
        return got < 0 ? errno : (got == 0 ? EPIPE : 0);
    }

    std::optional<Network> network;
    std::uint32_t last = 0;
    std::uint16_t port = 9000;
};

TEST_F(ChaosClientLinks, APartitionBlocksExactlyTheLinksThatItNames) {
    // A link is written as its sender and its receiver. 0 is the clients' host.
    const std::vector<std::pair<std::string, std::string>> rows{
        {R"({"type": "split", "a": "clients", "b": 1})", "01 10 "},
        {R"({"type": "split", "a": ["clients", 1], "b": 2})", "02 12 20 21 "},
        {R"({"type": "isolate", "nodes": "clients"})", "01 02 10 20 "},
        {R"({"type": "link", "from": 2, "to": "clients"})", "20 "},
        {R"({"type": "loss", "probability": 1000000, "from": "clients"})", "01 02 "},
        {R"({"type": "loss", "probability": 1000000})", "12 21 "},
        {R"({"type": "isolate", "nodes": "all"})", "12 21 "}};
    for (const auto& [fault, expected] : rows) {
        std::string blocked;
        for (std::uint32_t link = 0; link < 9; ++link) {
            if (link / 3 == link % 3 || arrivals(fault, link / 3, link % 3, 1) == 1) continue;
            blocked += std::to_string(link / 3) + std::to_string(link % 3) + " ";
            EXPECT_GE(network->fired(last), 1U) << fault;
        }
        EXPECT_EQ(blocked, expected) << fault;
    }
}

TEST_F(ChaosClientLinks, LossAndDuplicationReachAClient) {
    const std::string half = R"("probability": 500000, "from": 1, "to": "clients"})";
    const std::size_t survivors = arrivals(R"({"type": "loss", )" + half, 1, 0, 100);
    EXPECT_NEAR(static_cast<double>(survivors), 50, 25);
    EXPECT_GE(network->fired(last), 100 - survivors);
    const std::size_t with_copies = arrivals(R"({"type": "duplicate", )" + half, 1, 0, 100);
    EXPECT_NEAR(static_cast<double>(with_copies), 150, 25);
}

TEST_F(ChaosClientLinks, ADelayHoldsRequestsAndReplies) {
    const std::array ends = connection(Fabric::clients, 2);
    for (const std::size_t sender : {0U, 1U}) {
        inject(
            R"({"type": "delay", "base": "40ms", ")" + std::string(sender == 0 ? "from" : "to") +
            R"(": "clients"})");
        const auto sent = Clock::now();
        ASSERT_EQ(::send(ends[sender].get(), "x", 1, 0), 1);
        ASSERT_EQ(receive(ends[1 - sender]), 0);
        EXPECT_GE(Clock::now() - sent, 40ms);
        EXPECT_GE(network->fired(last), 1U);
    }
}

TEST_F(ChaosClientLinks, AResetReachesBothEndsOfItsConnectionsOnly) {
    for (const std::uint32_t from : {0U, 1U}) {
        heal();
        const std::array hit = connection(from, 2);
        const std::array spared = connection(1 - from, 2);
        const std::string sender = from == 0 ? R"("clients")" : "1";
        inject(R"({"type": "reset", "probability": 1000000, "to": 2, "from": )" + sender + "}");
        ASSERT_EQ(::send(hit[0].get(), "x", 1, 0), 1);
        ASSERT_EQ(::send(spared[0].get(), "x", 1, 0), 1);
        EXPECT_EQ(receive(hit[1]), ECONNRESET);
        EXPECT_EQ(receive(hit[0]), ECONNRESET);
        EXPECT_EQ(receive(spared[1]), 0);
        EXPECT_GE(network->fired(last), 1U);
    }
    EXPECT_EQ(arrivals(R"({"type": "reset", "probability": 1000000})", 1, 2, 10), 10U);
}

TEST_F(ChaosClientLinks, AResetBetweenNodesCanComeInsideAShortMessage) {
    const std::string message = "0123456789";
    std::set<std::string> arrived;
    for (int round = 0; round < 40; ++round) {
        heal();
        const std::array ends = connection(1, 2);
        inject(R"({"type": "reset", "probability": 999999, "from": 1})");
        ASSERT_EQ(::send(ends[0].get(), message.data(), message.size(), 0), std::ssize(message));
        EXPECT_EQ(receive(ends[0]), ECONNRESET);
        pollfd closed{ends[1].get(), POLLRDHUP, 0};
        ASSERT_EQ(::poll(&closed, 1, 30'000), 1);
        std::string part = message;
        const ssize_t got = ::recv(ends[1].get(), part.data(), part.size(), 0);
        part.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
        EXPECT_TRUE(message.starts_with(part) && part != message) << part;
        arrived.insert(part);
    }
    EXPECT_TRUE(arrived.contains(""));
    EXPECT_GT(arrived.size(), 3U);
}

} // namespace client_links_test
} // namespace promtact::chaos
