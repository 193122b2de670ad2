// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Delays one link and checks that its round trip, and no other, grows by that much. It measures the
// TAP relay that chaos runs use, and also netem where the kernel has it.
#include <array>
#include <chrono>
#include <cstring>
#include <optional>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/ebpf/features.hpp>
#include <promtact/netns/link.hpp>
#include <promtact/netns/shaper.hpp>
#include <promtact/netns/udp_socket.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "delay_internal.hpp"
#include "support/network/testbed_internal.hpp"

namespace promtact::gates::link_delay {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::array<std::chrono::milliseconds, 2> delays{5ms, 25ms};
constexpr std::chrono::milliseconds probe_timeout{2000};

constexpr std::array<std::string_view, 3> qualified{"netns", "ebpf", "verification/chaos"};
constexpr std::array<std::string_view, 1> required{"netns_lifecycle"};

/// Probes go out, answers come back; both ends are ours and driven by one thread.
struct EchoLane {
    netns::UdpSocket near;
    netns::UdpSocket far;
};

struct Testbed {
    netns::Namespace near;
    netns::Namespace far;
    netns::VethPair delayed;
    netns::VethPair beside;
    EchoLane delayed_lane;
    EchoLane beside_lane;
};

Result<EchoLane> make_lane(
    const netns::Namespace& near, const char* near_text, const netns::Namespace& far,
    const char* far_text) {
    PROMTACT_TRY_ASSIGN(const auto near_address, netns::TestAddress::parse(near_text));
    PROMTACT_TRY_ASSIGN(const auto far_address, netns::TestAddress::parse(far_text));
    PROMTACT_TRY_ASSIGN(netns::UdpSocket near_end, netns::UdpSocket::bind(near, near_address, 0));
    PROMTACT_TRY_ASSIGN(netns::UdpSocket far_end, netns::UdpSocket::bind(far, far_address, 0));
    PROMTACT_TRY(near_end.connect(far_address, far_end.port()));
    PROMTACT_TRY(far_end.connect(near_address, near_end.port()));
    return EchoLane{std::move(near_end), std::move(far_end)};
}

Result<Testbed> build() {
    PROMTACT_TRY_ASSIGN(netns::Namespace near, netns::Namespace::create());
    PROMTACT_TRY_ASSIGN(netns::Namespace far, netns::Namespace::create());
    using Name = netns::InterfaceName;
    PROMTACT_TRY_ASSIGN(
        auto delayed, make_veth(
                          {near, Name::literal("promtact-near"), {"192.0.2.1/30"}},
                          {far, Name::literal("promtact-far"), {"192.0.2.2/30"}}, 1));
    PROMTACT_TRY_ASSIGN(
        auto beside, make_veth(
                         {near, Name::literal("promtact-near2"), {"198.51.100.1/30"}},
                         {far, Name::literal("promtact-far2"), {"198.51.100.2/30"}}, 3));
    PROMTACT_TRY_ASSIGN(EchoLane first, make_lane(near, "192.0.2.1/30", far, "192.0.2.2/30"));
    PROMTACT_TRY_ASSIGN(
        EchoLane second, make_lane(near, "198.51.100.1/30", far, "198.51.100.2/30"));
    return Testbed{std::move(near),   std::move(far),   std::move(delayed),
                   std::move(beside), std::move(first), std::move(second)};
}

/// One probe and its answer. Only datagrams with this number count.
Result<bool> round_trip(EchoLane& lane, std::uint64_t number) {
    std::array<std::byte, sizeof number> probe{};
    std::array<std::byte, sizeof number> seen{};
    std::memcpy(probe.data(), &number, sizeof number);
    PROMTACT_TRY(lane.near.send(probe));
    PROMTACT_TRY_ASSIGN(const auto there, lane.far.receive(seen, probe_timeout));
    if (there != probe.size() || seen != probe) return false;
    PROMTACT_TRY(lane.far.send(seen));
    PROMTACT_TRY_ASSIGN(const auto back, lane.near.receive(seen, probe_timeout));
    return back == probe.size() && seen == probe;
}

Result<void>
measure(const GateContext& context, EchoLane& lane, std::uint64_t probes, RoundTrips& trips) {
    for (std::uint64_t i = 0; i < probes; ++i) {
        const auto start = Clock::now();
        PROMTACT_TRY_ASSIGN(const bool answered, round_trip(lane, trips.sent));
        ++trips.sent;
        if (answered) {
            trips.latency_ns.record(ns_since(start));
        } else {
            ++trips.lost;
        }
        if (i % 10 == 0) context.step("probe");
    }
    return {};
}

/// One way to delay a link.
struct Mechanism {
    std::string name;
    EchoLane& delayed;
    EchoLane& beside;
    std::function<Result<void>(std::chrono::nanoseconds)> install;
    std::function<Result<void>()> remove;
};

std::uint64_t probes_of(const GateContext& context) {
    return context.quick() ? 30 : 500;
}

Result<Measured> measure_delay(
    const GateContext& context, const Mechanism& mechanism, std::chrono::milliseconds delay) {
    const std::uint64_t probes = probes_of(context);
    Measured measured;
    measured.delay_ns = static_cast<std::uint64_t>(std::chrono::nanoseconds{delay}.count());
    PROMTACT_TRY(measure(context, mechanism.delayed, probes, measured.before));
    if (!context.sabotaged()) PROMTACT_TRY(mechanism.install(delay));
    context.step("delay installed");
    PROMTACT_TRY(measure(context, mechanism.delayed, probes, measured.delayed));
    PROMTACT_TRY(measure(context, mechanism.beside, probes, measured.beside));
    if (!context.sabotaged()) PROMTACT_TRY(mechanism.remove());
    context.step("delay removed");
    PROMTACT_TRY(measure(context, mechanism.delayed, probes, measured.after));
    return measured;
}

Result<void> qualify(const GateContext& context, const Mechanism& mechanism, GateReport& report) {
    const std::string prefix = report.measurements.empty() ? "" : mechanism.name + "_";
    for (const std::chrono::milliseconds delay : delays) {
        PROMTACT_TRY_ASSIGN(const Measured measured, measure_delay(context, mechanism, delay));
        const std::string ms = std::to_string(delay.count());
        std::string finding = judge(measured);
        if (finding.empty() && !context.quick() && mechanism.name == "tap_relay")
            finding = judge_tail(measured);
        const Histogram& trips = measured.delayed.latency_ns;
        report.summary = mechanism.name + " at " + ms + " ms: round trips took " +
                         std::to_string(trips.p50() / 1000) + " us at p50 and " +
                         std::to_string(trips.p99() / 1000) + " us at p99";
        const auto add = [&](const char* phase, const RoundTrips& of) {
            report.measurements.push_back(
                {format_text("{}round_trip_{}ms_{}", prefix, ms, phase), "ns",
                 "one probe at a time, send to answer", of.latency_ns});
        };
        add("before", measured.before);
        add("delayed", measured.delayed);
        add("other_link", measured.beside);
        add("after", measured.after);
        if (finding.empty()) continue;
        report.verdict = Verdict::fail;
        report.summary = report.reason = mechanism.name + " at " + ms + " ms: " + finding;
        break;
    }
    return {};
}

Result<void> qualify_netem(const GateContext& context, GateReport& report) {
    PROMTACT_TRY_ASSIGN(Testbed testbed, build());
    // Asked first, so that body and control measure the same mechanisms.
    PROMTACT_TRY(netns::Shaper::probe(testbed.delayed.left()));
    context.step("netem probed");
    std::optional<netns::Shaper> shaper;
    const auto install = [&](std::chrono::nanoseconds delay) -> Result<void> {
        PROMTACT_TRY_ASSIGN(auto made, netns::Shaper::install(testbed.delayed.left(), {delay}));
        shaper.emplace(std::move(made));
        return {};
    };
    const auto remove = [&] { return shaper->remove(); };
    return qualify(
        context, {"netem", testbed.delayed_lane, testbed.beside_lane, install, remove}, report);
}

Result<void> qualify_relay(const GateContext& context, GateReport& report) {
    PROMTACT_TRY_ASSIGN(auto network, chaos::Network::create({.nodes = 3, .relay = true}));
    const netns::Fabric& fabric = network.fabric();
    const auto lane_to = [&fabric](std::uint32_t node, const char* address) {
        return make_lane(fabric.host(1), "192.0.2.1/24", fabric.host(node), address);
    };
    PROMTACT_TRY_ASSIGN(EchoLane delayed, lane_to(2, "192.0.2.2/24"));
    PROMTACT_TRY_ASSIGN(EchoLane beside, lane_to(3, "192.0.2.3/24"));
    std::uint32_t id = 0;
    const auto install = [&](std::chrono::nanoseconds delay) {
        const DelayParams params{
            .base = {FaultDuration::Unit::nanoseconds, static_cast<std::uint64_t>(delay.count())}};
        network.start(
            ++id, {.kind = FaultKind::delay, .a = {NodeId(1)}, .b = {NodeId(2)}, .params = params});
        network.commit();
        return Result<void>{};
    };
    const auto remove = [&] {
        network.stop(id);
        network.commit();
        return Result<void>{};
    };
    // On a thread of its own, whose priority keeps a busy host's run queue out of the round trips.
    return netns::run_inside(fabric.host(1), [&] {
        if (!chaos::use_realtime_priority())
            report.notes.emplace_back("SCHED_FIFO is not permitted");
        return qualify(context, {"tap_relay", delayed, beside, install, remove}, report);
    });
}

Result<void> probe_relay() {
    PROMTACT_TRY(netns::Fabric::probe_tap());
    PROMTACT_TRY_ASSIGN(const netns::Fabric fabric, netns::Fabric::create(1));
    return ebpf::probe_tc_hook(fabric.hub().fd(), fabric.port(1));
}

Result<void> preflight(const GateOptions&) {
    const Result<void> relay = probe_relay();
    if (relay) return {};
    PROMTACT_TRY_ASSIGN(Testbed testbed, build());
    return netns::Shaper::probe(testbed.delayed.left()) ? Result<void>() : relay;
}

Result<GateReport> run(const GateContext& context) {
    GateReport report{.verdict = Verdict::pass};
    std::vector<std::string> backends;
    Error missing;
    for (const auto& [name, attempt] :
         {std::pair{"netem", &qualify_netem}, std::pair{"tap_relay", &qualify_relay}}) {
        if (report.verdict != Verdict::pass) break;
        const Result<void> ran = attempt(context, report);
        if (ran) {
            backends.emplace_back(name);
            continue;
        }
        missing = ran.error();
        if (missing.code != Errc::unsupported && missing.code != Errc::denied) return missing;
        report.notes.push_back(name + (" was not measured: " + describe(missing)));
    }
    if (backends.empty()) return missing;
    report.parameters = {
        {"probes", probes_of(context)},
        {"tolerance_ns", tolerance_ns},
        {"backend", strings::joined(backends)}};
    return report;
}

} // namespace
} // namespace promtact::gates::link_delay

namespace promtact::gates {

const GateInfo link_delay_info{
    .id = "link_delay",
    .revision = 3,
    .tier = Tier::network,
    .title = "a link can be delayed, and only that link",
    .qualifies = link_delay::qualified,
    .requires_gates = link_delay::required,
    .needs = namespace_needs,
    .budget = std::chrono::seconds{20},
    .full_budget = std::chrono::seconds{60},
    .establishes = "round trips grow by the configured delay within tolerance (the fastest tenth), "
                   "never by less, without loss, on the chosen link only, and go back afterwards; "
                   "in the full sample, the TAP relay is at most 1 ms late at p99",
    .does_not_establish = "accuracy at high packet rates, of jitter, or of the tail of netem",
    .control = "install_no_delay",
    .control_breaks = "the delay is never installed",
    .remedy = "repeat on a quiet host; timers of a busy one are late",
    .preflight = &link_delay::preflight};

Result<GateReport> run_link_delay(const GateContext& context) {
    return link_delay::run(context);
}

} // namespace promtact::gates
