// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/gates/network_summary.hpp>
#include <promtact/gates/runner.hpp>

#include "address_owners_internal.hpp"
#include "declarations_internal.hpp"
#include "exchanges_internal.hpp"
#include "heartbeats_internal.hpp"
#include "path_internal.hpp"
#include "testing/listener_fixture_internal.hpp"

namespace promtact::gates::peer_network {
namespace gate_test {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr std::uint64_t ms = 1'000'000;
const Plan brief{.probes = 100, .transfer = 150ms};

struct Reading {
    std::chrono::steady_clock::time_point time{};
    double bytes_received = 0;
};

// `table` is a node's /proc/net/dev.
Reading read_counters(std::ifstream& table) {
    Reading reading{std::chrono::steady_clock::now()};
    table.seekg(0);
    for (std::string word; table >> word && word != "promtact-eth:";) {
    }
    EXPECT_TRUE(table >> reading.bytes_received);
    return reading;
}

double bits_per_second(const Reading& first, const Reading& last) {
    const std::chrono::duration<double> time = last.time - first.time;
    return 8 * (last.bytes_received - first.bytes_received) / time.count();
}

// Node 1 measures the path to a listener on node 2. Like the injector's relay, both run at
// real-time priority, and the path always has a rate limit so that they leave the CPUs to others.
class GatePeerNetwork : public testing::Test {
  protected:
    void SetUp() override {
        auto made = chaos::Network::create({.nodes = 2, .seed = 1, .relay = true});
        if (!made) GTEST_SKIP() << describe(made.error());
        network_.emplace(std::move(*made));
        inject(FaultKind::rate, RateParams{10'000'000, Bytes{65536}});
        listen();
    }
    void listen() {
        listener_.reset();
        auto listener = netns::run_inside(
            network_->fabric().host(2), [] { return Listener::open({.address = "192.0.2.2"}); });
        listener_.emplace(std::move(*listener), [] { chaos::use_realtime_priority(); });
        options_.peers = {listener_->peer()};
    }
    // On packets from `sender`, or on all.
    std::uint32_t inject(FaultKind kind, const FaultParams& params, std::uint32_t sender = 0) {
        Fault fault{.kind = kind, .params = params};
        if (sender != 0) fault.a = {NodeId(sender)};
        network_->start(++faults_, fault);
        network_->commit();
        return faults_;
    }
    template <class Function>
    auto on_node_1(Function function) {
        return netns::run_inside(network_->fabric().host(1), [&] {
            chaos::use_realtime_priority();
            return function();
        });
    }
    Path measure(const Plan& plan, const GateContext::StepFunction& on_step = {}) {
        auto path = on_node_1([&] {
            return measure_path(listener_->peer(), plan, GateContext(options_, false, on_step));
        });
        EXPECT_TRUE(path) << describe(path.error());
        return std::move(path).value_or({});
    }
    void set_mtu(std::uint32_t node, int mtu) {
        ASSERT_TRUE(netns::run_inside(network_->fabric().host(node), [&]() -> Result<void> {
            const UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
            ifreq request{};
            std::memcpy(request.ifr_name, "promtact-eth", sizeof "promtact-eth");
            request.ifr_mtu = mtu;
            return ::ioctl(fd.get(), SIOCSIFMTU, &request) == 0 ? Result<void>() : Error{};
        }));
    }
    std::ifstream counters_of(std::uint32_t node) {
        return *netns::run_inside(network_->fabric().host(node), []() -> Result<std::ifstream> {
            return std::ifstream("/proc/thread-self/net/dev");
        });
    }
    // Unlike BBR, Reno fills the queue of a link that it saturates.
    void use_reno(std::uint32_t node) {
        ASSERT_TRUE(netns::run_inside(network_->fabric().host(node), []() -> Result<void> {
            std::ofstream setting("/proc/sys/net/ipv4/tcp_congestion_control");
            return setting << "reno" << std::flush ? Result<void>() : Error{};
        }));
    }

    // Returns how long the link was down.
    std::uint64_t black_out(std::chrono::milliseconds time) {
        const auto start = std::chrono::steady_clock::now();
        const std::uint32_t fault = inject(FaultKind::loss, LossParams{Ppm{Ppm::one}});
        std::this_thread::sleep_for(time);
        network_->stop(fault);
        network_->commit();
        return static_cast<std::uint64_t>((std::chrono::steady_clock::now() - start) / 1ns);
    }

    std::optional<chaos::Network> network_{};
    std::optional<testing_gates::RunningListener> listener_{};
    GateOptions options_{};
    std::uint32_t faults_ = 0;
};

TEST_F(GatePeerNetwork, ReportsADelayWithinOneMillisecondAndBoundsTheClockOffset) {
    inject(FaultKind::delay, DelayParams{.base = {FaultDuration::Unit::nanoseconds, 25 * ms}}, 1);
    const Path path = measure({.probes = 300, .transfer = 300ms});
    EXPECT_GE(path.idle_ns.min(), 25 * ms);
    // A round trip wakes three threads. The relay records how late this host wakes one.
    const std::uint64_t lateness = 3 * network_->statistics().relay_lateness_ns.p50();
    EXPECT_LE(path.idle_ns.min(), 25 * ms + std::max(ms, lateness));
    EXPECT_EQ(path.idle_ns.count(), path.sent);
    // The clock is the same. A delay in one direction is the worst case, at the edge of the bound.
    EXPECT_EQ(path.clock_error_ns, path.idle_ns.min() / 2);
    EXPECT_GE(path.clock_offset_ns + static_cast<std::int64_t>(path.clock_error_ns), 25'000'000);
    EXPECT_LE(path.clock_offset_ns, static_cast<std::int64_t>(path.clock_error_ns) + 1000);
    EXPECT_EQ(path.mtu, 1500U);
    EXPECT_EQ(path_defect(path), "");
}

// The injector repairs the checksum of each packet in which it flips a bit.
TEST_F(GatePeerNetwork, FailsAPathThatAltersStreamsAndProbesInEitherDirection) {
    for (const std::uint32_t sender : {1U, 2U}) {
        std::uint32_t fault = 0;
        Plan plan{.probes = 100, .transfer = 900ms};
        int counts = 0;
        // The first count begins the upload's, and the third the download's.
        plan.on_count = [&] {
            if (++counts != (sender == 1 ? 1 : 3)) return;
            fault = inject(FaultKind::corrupt, CorruptParams{Ppm{300'000}, false}, sender);
        };
        const Path path = measure(plan);
        network_->stop(fault);
        network_->commit();
        const std::string way = sender == 1 ? " to the peer" : " from the peer";
        EXPECT_EQ(path_defect(path), "the path alters data: TCP" + way + ", UDP" + way);
    }
}

TEST_F(GatePeerNetwork, AnAlteredReplyFailsThePathInsteadOfEndingInAnError) {
    const Path path = measure(brief, [&](std::string_view step) {
        if (step.ends_with("and clock"))
            inject(FaultKind::corrupt, CorruptParams{Ppm{Ppm::one}, false}, 2);
    });
    EXPECT_THAT(path_defect(path), HasSubstr("alters data: TCP from the peer"));
}

TEST_F(GatePeerNetwork, DamageThatTheChecksumCatchesIsOnlyLoss) {
    const std::uint32_t fault = inject(FaultKind::corrupt, CorruptParams{Ppm{10'000}, true});
    const Path path = measure({.probes = 500, .transfer = 600ms});
    EXPECT_GT(network_->fired(fault), 0U);
    EXPECT_EQ(path.altered.text(), "");
}

// The echoes of the last round trip's probes arrive while the gate asks for the listener's count.
TEST_F(GatePeerNetwork, AConstantDelayHasNoTail) {
    inject(FaultKind::delay, DelayParams{.base = {FaultDuration::Unit::nanoseconds, 150 * ms}}, 1);
    const Path path = measure({.probes = 300, .transfer = 300ms});
    const std::uint64_t lateness = 3 * network_->statistics().relay_lateness_ns.max();
    EXPECT_LE(path.idle_ns.p90(), 150 * ms * 5 / 4 + lateness);
    EXPECT_EQ(path.outage_ns, 0U) << "probes in flight at the end are not lost";
}

TEST_F(GatePeerNetwork, FailsWithAnOutageUnderLoadOrBetweenTwoPhases) {
    std::uint64_t down_ns = 0;
    int counts = 0;
    Plan plan = brief;
    plan.on_count = [&] {
        if (++counts == 3) down_ns = black_out(1200ms);
    };
    const Path loaded = measure(plan);
    EXPECT_THAT(path_defect(loaded), HasSubstr("an outage: no probe was answered for"));
    EXPECT_LE(loaded.outage_ns, down_ns + 200 * ms);
    const Path between = measure(brief, [&](std::string_view step) {
        if (step.ends_with("under load")) black_out(1200ms);
    });
    EXPECT_THAT(path_defect(between), HasSubstr("an outage"));
}

TEST_F(GatePeerNetwork, FailsWithTenPercentOfRoundTripsLost) {
    inject(FaultKind::loss, LossParams{Ppm{45'000}});
    const Path path = measure({.probes = 3000, .transfer = 150ms});
    EXPECT_THAT(path_defect(path), HasSubstr("of round trips, and the limit is 5 %"));
}

TEST_F(GatePeerNetwork, CountsTheLossOfFullSizePackets) {
    const Path path = measure({.probes = 100, .transfer = 1500ms}, [&](std::string_view step) {
        if (step.ends_with("full-size packets")) inject(FaultKind::loss, LossParams{Ppm{200'000}});
    });
    EXPECT_EQ(path.loss_out_ppm() + path.loss_back_ppm(), 0U);
    EXPECT_THAT(path_defect(path), HasSubstr("round trips of 1,500-byte packets are lost"));
}

TEST_F(GatePeerNetwork, TheTcpExchangesAloneFindLossInEitherDirection) {
    auto session = on_node_1([&] { return peer::Session::open(listener_->peer()); });
    ASSERT_TRUE(session) << describe(session.error());
    for (const std::uint32_t sender : {1U, 2U}) {
        const std::uint32_t loss = inject(FaultKind::loss, LossParams{Ppm{150'000}}, sender);
        Path path;
        path.idle_ns.record(ms);
        // A run of losses can end the exchanges early, and that is a defect too.
        static_cast<void>(on_node_1(
            [&] { return measure_exchanges(*session, {.probes = 300, .transfer = 6s}, path); }));
        network_->stop(loss);
        EXPECT_THAT(path_tcp_defect(path), HasSubstr("TCP")) << sender;
    }
}

TEST_F(GatePeerNetwork, ADeadPeerHidesNeitherTheControlNorAnotherPeer) {
    options_.peers.insert(options_.peers.begin(), {"192.0.2.2:1", listener_->peer().token});
    EXPECT_TRUE(on_node_1([&] { return peer_network_info.preflight(options_); }));
    const auto report = on_node_1([&] { return run_peer_network({options_, true, {}}); });
    ASSERT_TRUE(report) << describe(report.error());
    EXPECT_EQ(report->verdict, Verdict::fail);
    const std::vector<PeerSummary> peers = recorded_peers(
        {.revision = peer_network_info.revision,
         .parameters = report->parameters,
         .measurements = report->measurements});
    ASSERT_EQ(peers.size(), 2U);
    EXPECT_EQ(peers[0].verdict, Verdict::error);
    EXPECT_THAT(peers[0].reason, HasSubstr("start the listener"));
    EXPECT_EQ(peers[0].lines().size(), 1U) << "nothing was measured";
    EXPECT_GT(peers[1].idle_ns.count(), 0U);
    EXPECT_EQ(peers[1].local_address, "192.0.2.1");
}

TEST_F(GatePeerNetwork, CountsTheLossOfEachDirection) {
    const std::uint32_t out = inject(FaultKind::loss, LossParams{Ppm{10'000}}, 1);
    const std::uint32_t back = inject(FaultKind::loss, LossParams{Ppm{30'000}}, 2);
    std::uint64_t dropped_out = 0;
    std::uint64_t dropped_back = 0;
    const Path path = measure({.transfer = 900ms, .heartbeats = false}, [&](std::string_view step) {
        if (!step.ends_with("path MTU")) return;
        dropped_out = network_->fired(out);
        dropped_back = network_->fired(back);
    });
    // The injector's counts include the few TCP segments of the control connection.
    EXPECT_LE(dropped_out - (path.sent - path.arrived), 3U);
    EXPECT_LE(dropped_back - (path.arrived - path.idle_ns.count()), 3U);
    EXPECT_NEAR(static_cast<double>(path.loss_out_ppm()), 10'000, 5'000);
    EXPECT_NEAR(static_cast<double>(path.loss_back_ppm()), 30'000, 10'000);
    EXPECT_EQ(path.mtu, 1500U);
}

// A host that stalls leaves the link idle. The gate must report what the link carried.
TEST_F(GatePeerNetwork, ReportsEachDirectionsRateWithinTenPercentAndItsQueue) {
    network_->stop(1);
    inject(FaultKind::rate, RateParams{10'000'000, Bytes{65536}}, 1);
    inject(FaultKind::rate, RateParams{20'000'000, Bytes{65536}}, 2);
    use_reno(1);
    use_reno(2);
    listen(); // a listening socket keeps the algorithm that it was opened with
    std::array<std::ifstream, 2> receivers{counters_of(2), counters_of(1)};
    std::vector<Reading> readings;

    const Path path =
        measure({.probes = 100, .on_count = [&] {
                     readings.push_back(read_counters(receivers.at(readings.size() / 2)));
                 }});

    ASSERT_EQ(readings.size(), 4U);
    const auto out = static_cast<double>(path.bits_per_second_out);
    const auto back = static_cast<double>(path.bits_per_second_back);
    EXPECT_NEAR(out, bits_per_second(readings[0], readings[1]), 1e6);
    EXPECT_NEAR(back, bits_per_second(readings[2], readings[3]), 2e6);
    EXPECT_LT(out, 11e6);
    EXPECT_LT(back, 22e6);
    // The streams saturated the link: 90 % of the probes found a queue.
    EXPECT_GT(path.loaded_ns.percentile_ppm(100'000), path.idle_ns.min() + 2 * ms);
}

TEST_F(GatePeerNetwork, ASmallMtuThatAHostKnowsIsNoBlackHole) {
    for (const std::uint32_t node : {1U, 2U}) {
        set_mtu(node, 1300);
        const Path path = measure(brief);
        EXPECT_EQ(path.mtu, 1300U) << node;
        EXPECT_FALSE(path.black_hole()) << node;
        EXPECT_EQ(path_defect(path), "") << node;
        set_mtu(node, 1500);
    }
}

TEST_F(GatePeerNetwork, FindsABlackHoleToTheByteInEitherDirectionDespiteLoss) {
    for (const auto& [sender, largest] : {std::pair{1U, 1499U}, {2U, 577U}}) {
        const std::uint32_t hole = inject(FaultKind::mtu, MtuParams{Bytes{largest}}, sender);
        const std::uint32_t loss = inject(FaultKind::loss, LossParams{Ppm{10'000}});
        const Path path = measure(brief);
        EXPECT_EQ(path.mtu, largest);
        EXPECT_EQ(path.mtu_expected, 1500U);
        EXPECT_THAT(path_defect(path), HasSubstr("MTU black hole"));
        network_->stop(hole);
        network_->stop(loss);
    }
}

TEST_F(GatePeerNetwork, TheControlFailsOnASoundPath) {
    const auto report = on_node_1([&] { return run_peer_network({options_, true, {}}); });
    ASSERT_TRUE(report) << describe(report.error());
    EXPECT_EQ(report->verdict, Verdict::fail);
    EXPECT_THAT(report->reason, HasSubstr("loss is 0.00 % out and 20."));
}

// near - router - far. The router's route to `far` has a small MTU, which it reports by ICMP.
// An IPv6 router finds neighbours from its link-local address. Duplicate address detection would
// hold that back for 1 to 2 s, and sometimes past the last neighbour solicitation.
void expect_the_routers_mtu(bool ipv6) {
    const auto near = netns::Namespace::create();
    if (!near) GTEST_SKIP() << describe(near.error());
    const auto router = netns::Namespace::create();
    const auto far = netns::Namespace::create();
    const auto path_of = [](const netns::Namespace& where) {
        return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(where.fd());
    };
    const std::string script = R"(
        near=$0 far=$1 a=$2 b=$3 bits=$4 options=$5
        end() {
          ip link add "promtact-$3" type veth peer name promtact-e netns "$1"
          ip address add "${2}1/$bits" dev "promtact-$3" $options
          ip link set "promtact-$3" up
          nsenter --net="$1" sh -ec "ip address add ${2}2/$bits dev promtact-e $options
            ip link set promtact-e up; ip route add default via ${2}1"
        }
        echo 1 >"/proc/sys/net/$6"
        [ -z "$options" ] || echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
        end "$near" "$a" a
        end "$far" "$b" b
        ip route add "${b}2" dev promtact-b mtu lock 1400)";
    process::Options options{
        .argv = {"sh", "-ec", script, path_of(*near), path_of(*far)}, .namespaces = {router->fd()}};
    const std::array<std::string, 5> four{"192.0.2.", "198.51.100.", "24", "", "ipv4/ip_forward"};
    const std::array<std::string, 5> six{
        "2001:db8:1::", "2001:db8:2::", "64", "nodad", "ipv6/conf/all/forwarding"};
    const auto& family = ipv6 ? six : four;
    options.argv.insert(options.argv.end(), family.begin(), family.end());
    const auto built = process::run(options);
    ASSERT_EQ(built->exit_code, 0) << built->err;
    const testing_gates::RunningListener listener(
        *netns::run_inside(*far, [&] { return Listener::open({.address = family[1] + "2"}); }));
    const GateOptions unused;

    const auto path = netns::run_inside(*near, [&] {
        return measure_path(listener.peer(), brief, {unused, false, {}});
    });

    ASSERT_TRUE(path) << describe(path.error());
    EXPECT_EQ(path->mtu, 1400U);
    EXPECT_FALSE(path->black_hole()) << path->mtu_expected;
}

TEST(GatePeerNetworkRouted, AnMtuThatIcmpReportsIsNoBlackHole) {
    expect_the_routers_mtu(false);
}

TEST(GatePeerNetworkRouted, TheSameHoldsForIpv6) {
    if (!std::filesystem::exists("/proc/sys/net/ipv6")) GTEST_SKIP() << "needs IPv6";
    expect_the_routers_mtu(true);
}

// This host has two interfaces on one bridge, and the other machine has one.
TEST(GatePeerNetworkAddress, FindsASecondOwnerButNeitherItsOwnInterfaceNorAProxy) {
    const auto host = netns::Namespace::create();
    if (!host) GTEST_SKIP() << describe(host.error());
    const auto other = netns::Namespace::create();
    const auto run = [&](const netns::Namespace& where, const std::string& script) {
        const std::string far = format_text("/proc/{}/fd/{}", ::getpid(), other->fd());
        const auto ran =
            process::run({.argv = {"sh", "-ec", script, far}, .namespaces = {where.fd()}});
        ASSERT_EQ(ran->exit_code, 0) << ran->err;
    };
    const auto owners = [&](const char* own) {
        return netns::run_inside(*host, [&] { return find_other_owners(own, "192.0.2.2"); });
    };
    run(*host, R"(for n in 0 1; do
          ip link add promtact-$n type veth peer name promtact-$n netns "$0"
          ip link set promtact-$n up
        done
        ip address add 192.0.2.1/24 dev promtact-0 label promtact-0:a)");
    run(*other, R"(ip link add promtact-b address 02:00:00:00:00:0b up type bridge
        for n in 0 1; do ip link set promtact-$n master promtact-b up; done)");

    EXPECT_THAT(owners("192.0.2.1").value_or({"error"}), testing::IsEmpty());
    run(*other, "ip address add 192.0.2.1/24 dev promtact-b");
    EXPECT_THAT(owners("192.0.2.1").value_or({}), testing::ElementsAre("02:00:00:00:00:0b"));
    run(*other, "ip address add 192.0.2.2/24 dev promtact-b");
    EXPECT_THAT(owners("192.0.2.1").value_or({"error"}), testing::IsEmpty());
    EXPECT_EQ(owners("2001:db8::1").error().code, Errc::unsupported);
}

TEST_F(GatePeerNetwork, AListenerCountsOnceUnderAnySpelling) {
    const auto path = on_node_1([&] {
        return measure_path(
            {"192.0.2.2", listener_->peer().token}, {.measured = {"192.0.2.2:7420"}},
            GateContext(options_, false, {}));
    });
    ASSERT_FALSE(path);
    EXPECT_THAT(path.error().context, HasSubstr("the same listener"));
}

TEST(GatePeerNetworkVerdict, RefusesAListenerOnLoopback) {
    const testing_gates::RunningListener listener(*Listener::open({.address = "127.0.0.2:0"}));
    const GateOptions unused;
    const auto path = measure_path(listener.peer(), brief, {unused, false, {}});
    ASSERT_FALSE(path);
    EXPECT_THAT(path.error().context, HasSubstr("no network is crossed"));
}

TEST(GatePeerNetworkVerdict, FailsWithoutEchoesOrWithAStalledStream) {
    Path path{.sent = 1, .arrived = 1, .mtu = 1400, .mtu_expected = 1500, .segment_bytes = 1400};
    EXPECT_THAT(path_defect(path), HasSubstr("open the same port for UDP"));
    path.idle_ns.record(1);
    EXPECT_THAT(path_defect(path), HasSubstr("to the peer stalled"));
    path.bits_per_second_out = 1;
    EXPECT_THAT(path_defect(path), HasSubstr("from the peer stalled"));
    path.bits_per_second_back = 1;
    EXPECT_EQ(path_defect(path), "") << "TCP's segments are clamped to fit";
}

TEST(GatePeerNetworkVerdict, APauseOfTheSenderIsNoOutage) {
    const auto probe = [](std::chrono::milliseconds sent, bool answered) {
        Probe made{.sent = peer::Time(sent)};
        if (answered) made.round_trip_ns = ms;
        return made;
    };
    const std::vector<Probe> probes{probe(0ms, true),     probe(900ms, false),
                                    probe(910ms, false),  probe(2000ms, true),
                                    probe(2010ms, false), probe(3000ms, false)};
    EXPECT_EQ(longest_outage_ns(std::span(probes).first(1)), 0U);
    EXPECT_EQ(longest_outage_ns(std::span(probes).first(5)), 20 * ms);
    EXPECT_EQ(longest_outage_ns(probes), 110 * ms);
}

TEST(GatePeerNetworkVerdict, NoCampaignRunsAGateThatNeedsASecondHost) {
    const auto plan = plan_gates(catalog(), {}, GateClass::full);
    for (const GateEntry* entry : *plan) {
        EXPECT_NE(entry->info->id, "peer_network");
        EXPECT_NE(entry->info->id, "plug_pull");
    }
    EXPECT_EQ(find_obstacle(peer_network_info, {}, {})->verdict, Verdict::unsupported);
}

} // namespace gate_test
} // namespace promtact::gates::peer_network
