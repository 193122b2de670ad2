// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Measures the path to each --peer. The summary turns the result into Raft timing.
#include <algorithm>
#include <array>
#include <cerrno>
#include <ranges>
#include <set>
#include <string>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/network_summary.hpp>

#include "address_owners_internal.hpp"
#include "declarations_internal.hpp"
#include "hardware_health/links_internal.hpp"
#include "path_internal.hpp"
#include "reach_internal.hpp"
#include "support/peer/session_internal.hpp"

namespace promtact::gates::peer_network {
namespace {

constexpr std::array<std::string_view, 1> qualified{"gates/support/peer"};

Plan plan_of(const GateContext& context) {
    using std::chrono::milliseconds;
    if (context.sabotaged())
        return {.probes = 200, .transfer = milliseconds{300}, .discard_every = 5};
    return context.quick() ? Plan{} : Plan{.probes = 20'000, .transfer = milliseconds{15'000}};
}

AddressOwners address_owners_of(const Path& path) {
    const auto others =
        find_other_owners(path.local_address, peer::split_address(path.listener).value_or({}).host);
    if (others) return {.others = strings::joined(*others)};
    if (others.error().code == Errc::unsupported) return {};
    return {.unasked = describe(others.error())};
}

Result<Path> measure_peer(const Peer& peer, const Plan& plan, const GateContext& context) {
    PROMTACT_TRY_ASSIGN(Path path, measure_path(peer, plan, context));
    PROMTACT_TRY_ASSIGN(const auto listener, peer::resolve(path.listener));
    // A bond and its member may count the same loss.
    for (const auto& [name, losses] :
         hardware_health::carrier_losses_since(context.options().carrier_losses, listener))
        path.carrier_losses = std::max(path.carrier_losses, losses);
    if (context.sabotaged()) return path;
    context.step(peer.address + ": other owners of this host's address");
    path.address_owners = address_owners_of(path);
    if (path.interrupted) return path;
    context.step(peer.address + ": name lookups and ports");
    path.lookup_ns = time_lookups(peer.address);
    path.tried_ports = ports_to_try(path.profile);
    PROMTACT_TRY_ASSIGN(path.blocked_ports, find_blocked_ports(path.listener, path.tried_ports));
    return path;
}

void add_path(const std::string& name, const Path& path, GateReport& report) {
    const auto add = [&](const char* suffix, const char* unit, const char* method, auto value) {
        report.measurements.push_back({name + suffix, unit, method, std::move(value)});
    };
    report.parameters.push_back({name + "_local", path.local_address});
    report.parameters.push_back({name + "_tried_ports", ports_text(path.tried_ports)});
    report.parameters.push_back({name + "_blocked_ports", ports_text(path.blocked_ports)});
    if (const auto& [unasked, others] = path.address_owners; others) {
        add("_address_duplicates", "count", "1 if another machine answered an ARP probe",
            Scalar{others->empty() ? 0U : 1U});
        report.parameters.push_back({name + "_address_also_at", *others});
    } else if (!unasked.empty()) {
        report.parameters.push_back({name + "_address_unasked", unasked});
    }
    if (path.lookup_ns)
        add("_lookup", "ns", "the slowest getaddrinfo of up to 6", Scalar{*path.lookup_ns});
    const char* const streams = "connections on which other bytes arrived than were sent";
    const char* const packets = "probes that arrived with other bytes than were sent";
    add("_altered_tcp_out", "count", streams, Scalar{path.altered.tcp_out});
    add("_altered_tcp_back", "count", streams, Scalar{path.altered.tcp_back});
    add("_altered_udp_out", "packets", packets, Scalar{path.altered.udp_out});
    add("_altered_udp_back", "packets", packets, Scalar{path.altered.udp_back});
    add("_carrier_losses", "count", "of this host's interface, since the run began",
        Scalar{path.carrier_losses});
    add("_probes", "packets", "UDP probes 1 ms apart on the idle path", Scalar{path.sent});
    add("_loss_out", "ppm", "probes that the listener did not count", Scalar{path.loss_out_ppm()});
    add("_loss_back", "ppm", "echoes that did not arrive", Scalar{path.loss_back_ppm()});
    if (path.idle_ns.count() == 0) return;
    add("_round_trip", "ns", "probe to echo, between the two processes", path.idle_ns);
    const auto offset = static_cast<std::uint64_t>(path.clock_offset_ns);
    add("_clock_offset", "ns", "the peer's wall clock against the middle of the fastest round trip",
        Scalar{path.clock_offset_ns < 0 ? 0 - offset : offset});
    add("_clock_error", "ns", "half of that round trip", Scalar{path.clock_error_ns});
    report.parameters.push_back(
        {name + "_clock", std::string(path.clock_offset_ns < 0 ? "behind" : "ahead")});
    if (path.outage_ns) {
        add("_outage", "ns", "longest run of lost probes, 10 ms apart during all phases",
            Scalar{*path.outage_ns});
        add("_round_trip_slowest", "ns", "of those probes", Scalar{path.slowest_ns});
    }
    const TcpMeasurement& tcp = path.tcp;
    add("_tcp_failed_connects", "count", "refused or timed out", Scalar{tcp.failed_connects});
    if (tcp.connect_ns.count() > 0)
        add("_tcp_connect", "ns", "connect to the reply to the greeting", tcp.connect_ns);
    if (tcp.exchange_ns.count() > 0) {
        add("_tcp_exchange", "ns", "request to reply, on 4 idle connections", tcp.exchange_ns);
        add("_tcp_delayed", "count", "exchanges retransmitted, or 180 ms later than UDP's p90",
            Scalar{tcp.delayed});
        add("_tcp_stall", "ns", "the slowest retransmitted exchange", Scalar{tcp.stall_ns});
    }
    if (path.interrupted) return;
    add("_tcp_stream_retransmitted", "ppm", "of the stream to the peer, after its first third",
        Scalar{tcp.stream_retransmitted_ppm});
    if (path.loaded_ns.count() > 0)
        add("_round_trip_loaded", "ns", "probes 10 ms apart beside each stream", path.loaded_ns);
    add("_loss_loaded", "ppm", "probes beside the streams without an echo",
        Scalar{path.loaded_loss_ppm()});
    if (path.full_size_sent > 0) {
        add("_full_size_probes", "packets", "of the path MTU, at half of the throughput",
            Scalar{path.full_size_sent});
        add("_loss_full_size", "ppm", "those without an echo", Scalar{path.full_size_loss_ppm()});
    }
    const char* const stream = "payload of one TCP stream, after the first third of its time";
    add("_throughput_out", "bits_per_second", stream, Scalar{path.bits_per_second_out});
    add("_throughput_back", "bits_per_second", stream, Scalar{path.bits_per_second_back});
    add("_path_mtu", "bytes", "largest unfragmented IP packet that was echoed, up to 9,216",
        Scalar{path.mtu});
    add("_expected_mtu", "bytes", "the lower of the two kernels' route MTUs after probing",
        Scalar{path.mtu_expected});
}

// The error, which names the peer, and what to do about it.
std::string peer_error_text(const Peer& peer, const Error& error) {
    std::string text = error.sys_errno == 0 ? error.context : describe(error);
    if (text.starts_with(peer.address + ": ")) text.erase(0, peer.address.size() + 2);
    if (error.sys_errno == ECONNREFUSED) return text + "; start the listener on that address";
    if (error.sys_errno == ETIMEDOUT || error.sys_errno == EHOSTUNREACH ||
        error.sys_errno == ENETUNREACH)
        return text + "; check that the host is up, and its route and firewall";
    return text;
}

// One peer that answers is enough: the others must not hide its measurements.
Result<void> preflight(const GateOptions& options) {
    if (options.peers.empty()) {
        return Error{
            Errc::unsupported, 0, "needs --peer, a `promtact gates listen` on another host"};
    }
    std::string reasons;
    for (const Peer& peer : options.peers) {
        const Result<peer::Session> session = peer::Session::open(peer);
        const Result<void> usable = session ? session->require_remote() : session.error();
        if (usable) return {};
        reasons += (reasons.empty() ? "" : "; ") + peer.address + ": " +
                   peer_error_text(peer, usable.error());
    }
    return Error{Errc::system, 0, reasons};
}

struct PeerEnding {
    Verdict verdict = Verdict::pass;
    std::string reason{};
};

PeerEnding ending_of(const Peer& peer, const Result<Path>& path) {
    if (!path) return {Verdict::error, peer_error_text(peer, path.error())};
    for (const std::string& defect : {path_defect(*path), path_tcp_defect(*path)})
        if (!defect.empty()) return {Verdict::fail, defect};
    if (path->interrupted) return {Verdict::error, peer_error_text(peer, *path->interrupted)};
    return {};
}

Result<GateReport> run(const GateContext& context) {
    const std::vector<Peer>& peers = context.options().peers;
    if (peers.empty()) return preflight(context.options()).error();
    GateReport report{.verdict = Verdict::pass};
    report.parameters.push_back({"peers", std::uint64_t{peers.size()}});
    std::uint64_t slowest = 0;
    std::size_t answered = 0;
    bool black_hole = false;
    bool alters = false;
    std::set<std::uint16_t> blocked;
    Plan plan = plan_of(context);
    for (std::size_t i = 0; i < peers.size(); ++i) {
        const std::string name = peer_label(i);
        const Result<Path> path = measure_peer(peers[i], plan, context);
        if (path) plan.measured.push_back(path->listener);
        const PeerEnding ending = ending_of(peers[i], path);
        report.parameters.push_back({name, peers[i].address});
        report.parameters.push_back({name + "_verdict", std::string(to_string(ending.verdict))});
        if (path) add_path(name, *path, report);
        if (path) blocked.insert(path->blocked_ports.begin(), path->blocked_ports.end());
        alters |= path && path->altered.any();
        if (path && path->idle_ns.count() > 0) {
            slowest = std::max(slowest, path->idle_ns.p50());
            ++answered;
            black_hole |= path->drops_segments();
        }
        if (ending.verdict == Verdict::pass) continue;
        report.parameters.push_back({name + "_reason", ending.reason});
        if (report.verdict != Verdict::fail) report.verdict = ending.verdict;
        report.reason +=
            (report.reason.empty() ? "" : "; ") + peers[i].address + ": " + ending.reason;
        if (context.sabotaged() && ending.verdict == Verdict::fail) break;
    }
    if (report.verdict == Verdict::fail && !black_hole)
        report.remedy = "check the links, queues and firewalls of the path, then measure again";
    if (alters) report.remedy = altered_remedy;
    if (answered > 0) {
        report.summary = "round trip p50 " + duration_text(slowest) + " to ";
        if (answered < peers.size() && answered == 1) {
            report.summary += "the 1 peer that answered";
        } else {
            report.summary +=
                answered == 1 ? "the peer" : "the slowest of " + grouped(answered) + " peers";
        }
        if (!blocked.empty()) {
            report.summary +=
                "; TCP " + ports_text(std::ranges::to<std::vector>(blocked)) + " blocked";
        }
    }
    return report;
}

} // namespace
} // namespace promtact::gates::peer_network

namespace promtact::gates {

const GateInfo peer_network_info{
    .id = "peer_network",
    .revision = 4,
    .tier = Tier::network,
    .title = "the paths to other hosts can carry a replicated log",
    .qualifies = peer_network::qualified,
    .budget = std::chrono::minutes{5},
    .full_budget = std::chrono::minutes{15},
    .establishes = "each peer answered with at most 5 % of round trips lost and no outage of "
                   "half the election timeout, accepted every TCP connect, delayed at most 5 % of "
                   "TCP exchanges, "
                   "carried a stream in both directions, altered no byte, and full-size TCP "
                   "segments fit the path",
    .does_not_establish = "the paths between the peers, other ports or routes, or any time other "
                          "than the seconds that were measured",
    .control = "discard_echoes",
    .control_breaks = "every fifth echo is discarded, which must show as loss over the limit",
    .remedy = "repair the path; for a black hole, lower the interface MTU to the path MTU or let "
              "ICMP through",
    .preflight = &peer_network::preflight,
    .on_request = true};

Result<GateReport> run_peer_network(const GateContext& context) {
    return peer_network::run(context);
}

} // namespace promtact::gates
