// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <variant>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/checklist.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/network_summary.hpp>

#include "verdict/findings_internal.hpp"

namespace promtact::gates {
namespace network_summary {
namespace {

constexpr std::uint64_t probed_bytes_max = 9216;
constexpr std::uint64_t etcd_election_ms_max = 50'000;
constexpr std::uint64_t all_ppm = 1'000'000;

std::uint64_t round_trip_loss_ppm(std::uint64_t out_ppm, std::uint64_t back_ppm) {
    const std::uint64_t arrived = all_ppm - std::min(out_ppm, all_ppm);
    return all_ppm - arrived * (all_ppm - std::min(back_ppm, all_ppm)) / all_ppm;
}

template <class Value>
Value measured(const GateRecord& record, const std::string& name) {
    const Value* value = measured_as<Value>(record.measurements, name);
    return value == nullptr ? Value{} : *value;
}

PeerSummary read_peer(const GateRecord& record, const std::string& name) {
    const auto number = [&](const char* suffix) {
        return measured<Scalar>(record, name + suffix).value;
    };
    const auto if_measured = [&](const char* suffix) -> std::optional<std::uint64_t> {
        if (find_measurement(record.measurements, name + suffix) == nullptr) return std::nullopt;
        return number(suffix);
    };
    std::optional<Altered> altered;
    if (const auto tcp_out = if_measured("_altered_tcp_out")) {
        altered = {
            *tcp_out, number("_altered_tcp_back"), number("_altered_udp_out"),
            number("_altered_udp_back")};
    }
    AddressOwners owners{.unasked = parameter_of(record, name + "_address_unasked")};
    if (if_measured("_address_duplicates"))
        owners.others = parameter_of(record, name + "_address_also_at");
    return {
        .address = parameter_of(record, name),
        .idle_ns = measured<Histogram>(record, name + "_round_trip"),
        .loaded_ns = measured<Histogram>(record, name + "_round_trip_loaded"),
        .probes = number("_probes"),
        .loss_out_ppm = number("_loss_out"),
        .loss_back_ppm = number("_loss_back"),
        .bits_per_second_out = number("_throughput_out"),
        .bits_per_second_back = number("_throughput_back"),
        .mtu = number("_path_mtu"),
        .mtu_expected = number("_expected_mtu"),
        .clock_offset_ns = number("_clock_offset"),
        .clock_behind = parameter_of(record, name + "_clock") == "behind",
        .clock_error_ns = number("_clock_error"),
        .verdict = verdict_from(parameter_of(record, name + "_verdict")).value_or(Verdict::pass),
        .reason = parameter_of(record, name + "_reason"),
        .local_address = parameter_of(record, name + "_local"),
        .loaded_loss_ppm = if_measured("_loss_loaded"),
        .full_size_loss_ppm = if_measured("_loss_full_size"),
        .full_size_probes = number("_full_size_probes"),
        .outage_ns = if_measured("_outage"),
        .slowest_ns = number("_round_trip_slowest"),
        .tcp =
            {.exchange_ns = measured<Histogram>(record, name + "_tcp_exchange"),
             .delayed = number("_tcp_delayed"),
             .stall_ns = number("_tcp_stall"),
             .connect_ns = measured<Histogram>(record, name + "_tcp_connect"),
             .failed_connects = number("_tcp_failed_connects"),
             .stream_retransmitted_ppm = number("_tcp_stream_retransmitted")},
        .profile = recorded_profile(record.parameters),
        .lookup_ns = if_measured("_lookup"),
        .tried_ports = ports_from(parameter_of(record, name + "_tried_ports")),
        .blocked_ports = ports_from(parameter_of(record, name + "_blocked_ports")),
        .altered = altered,
        .carrier_losses = number("_carrier_losses"),
        .address_owners = owners};
}

// Revision 1 has the reasons of all paths in one text, and limits the loss of each direction only.
void take_first_revision_verdicts(const GateRecord& record, std::vector<PeerSummary>& peers) {
    std::string rest = "; " + record.reason;
    for (auto peer = peers.rbegin(); peer != peers.rend(); ++peer) {
        const std::string start = "; " + peer->address + ": ";
        if (const std::size_t at = rest.find(start); at != std::string::npos) {
            peer->reason = rest.substr(at + start.size());
            rest.erase(at);
        } else {
            peer->reason = loss_defect(peer->loss_out_ppm, peer->loss_back_ppm);
        }
        if (!peer->reason.empty()) peer->verdict = Verdict::fail;
    }
}

std::vector<NamedFact> measured_lines(const PeerSummary& peer) {
    const auto times = [](const Histogram& ns) {
        return ns.count() == 0 ? "no probe came back"
                               : measurement_text({.unit = "ns", .value = ns});
    };
    std::vector<NamedFact> rows;
    if (peer.idle_ns.count() > 0) rows.push_back({"round trip", times(peer.idle_ns)});
    if (peer.mtu > 0) {
        rows.push_back({"under load", times(peer.loaded_ns)});
        if (peer.loaded_loss_ppm)
            rows.back().value += "; " + value_text(*peer.loaded_loss_ppm, "ppm") + " lost";
    }
    if (peer.probes > 0) {
        rows.push_back(
            {"UDP loss", "idle " + value_text(peer.loss_out_ppm, "ppm") + " out, " +
                             value_text(peer.loss_back_ppm, "ppm") + " back (" +
                             grouped(peer.probes) + " probes)"});
        if (peer.full_size_loss_ppm) {
            rows.back().value += "; at full size " + value_text(*peer.full_size_loss_ppm, "ppm") +
                                 " (" + grouped(peer.full_size_probes) + ")";
        }
    }
    if (peer.outage_ns) {
        rows.push_back(
            {"longest outage", *peer.outage_ns == 0 ? "none" : duration_text(*peer.outage_ns)});
    }
    if (const TcpMeasurement& tcp = peer.tcp; tcp.exchange_ns.count() > 0) {
        rows.push_back(
            {"TCP exchange", times(tcp.exchange_ns) + "; " + grouped(tcp.delayed) + " of " +
                                 grouped(tcp.exchange_ns.count()) + " delayed"});
        rows.push_back({"TCP connect", times(tcp.connect_ns)});
    }
    return rows;
}

std::string mtu_text(const PeerSummary& peer) {
    const std::string text = value_text(peer.mtu, "bytes");
    if (peer.mtu < peer.mtu_expected)
        return text + "; BLACK HOLE: the hosts expect " + grouped(peer.mtu_expected);
    return peer.mtu == probed_bytes_max ? "at least " + text : text;
}

std::vector<NamedFact> system_lines(const SystemRequirements& system, const TimingAdvice& advice) {
    std::vector<NamedFact> rows{
        {std::string(system.name),
         format_text(
             "expected commit p50 {}; timeout {} ms", duration_text(advice.commit_p50_ns),
             grouped(advice.election_ms))}};
    const TimeoutSetting& setting = system.timeout_setting;
    const std::uint64_t units = advice.election_ms / setting.unit_ms;
    if (units > setting.units_max) {
        rows.push_back(
            {"", format_text(
                     "{} accepts no {} over {}", system.name, setting.name, setting.units_max)});
    } else if (!setting.name.empty()) {
        rows.push_back({"", format_text("{}={}", setting.name, units)});
    }
    return rows;
}

std::vector<NamedFact> advice_lines(const NetworkSummary& summary) {
    std::vector<NamedFact> rows;
    if (!summary.no_advice.empty()) return {{"no advice", summary.no_advice}};
    const auto commit = [](const TimingAdvice& advice) {
        return "expected commit p50 " + duration_text(advice.commit_p50_ns) + "; heartbeat " +
               grouped(advice.heartbeat_ms) + " ms, election timeout " +
               grouped(advice.election_ms) + " ms";
    };
    if (summary.other)
        rows = system_lines(summary.peers.front().profile.requirements(), *summary.other);
    if (const auto& advice = summary.promtactd; advice && !summary.other) {
        rows.push_back({"promtactd", commit(*advice)});
        rows.push_back(
            {"", R"("tickInterval": ")" + std::to_string(advice->election_ms / 10) +
                     R"(ms", "electionTicks": 10)"});
    }
    if (const auto& advice = summary.etcd; advice && !summary.other) {
        rows.push_back({"etcd", commit(*advice)});
        rows.push_back(
            {"", advice->election_ms > etcd_election_ms_max
                     ? "etcd accepts no election timeout over 50 s"
                     : format_text(
                           "--heartbeat-interval={} --election-timeout={}", advice->heartbeat_ms,
                           advice->election_ms)});
    }
    rows.push_back({"assumes", "this host leads, and every member's disk is like this one"});
    return rows;
}

void write_peer(JsonWriter& json, const PeerSummary& peer) {
    json.object_item();
    json.field("address", peer.address);
    json.field("verdict", to_string(peer.verdict));
    json.field("reason", peer.reason);
    json.strings("warnings", peer.warnings());
    if (peer.lookup_ns) json.field("lookup_ns", *peer.lookup_ns);
    if (const auto& blocked = peer.blocked_ports; !peer.tried_ports.empty())
        json.numbers("blocked_ports", std::vector<std::uint64_t>(blocked.begin(), blocked.end()));
    if (const auto& others = peer.address_owners.others)
        json.field_bool("duplicate_address", !others->empty());
    if (peer.altered) json.field_bool("alters_data", peer.altered->any());
    if (peer.probes == 0) return json.end();
    json.field("probes", peer.probes);
    json.field("loss_out_ppm", peer.loss_out_ppm);
    json.field("loss_back_ppm", peer.loss_back_ppm);
    if (peer.loaded_loss_ppm) json.field("loaded_loss_ppm", *peer.loaded_loss_ppm);
    if (peer.full_size_loss_ppm) json.field("full_size_loss_ppm", *peer.full_size_loss_ppm);
    if (peer.outage_ns) json.field("outage_ns", *peer.outage_ns);
    if (const TcpMeasurement& tcp = peer.tcp; tcp.exchange_ns.count() > 0) {
        json.field("tcp_exchanges", tcp.exchange_ns.count());
        json.field("tcp_delayed_exchanges", tcp.delayed);
        json.field("tcp_exchange_p50_ns", tcp.exchange_ns.p50());
        json.field("tcp_exchange_max_ns", tcp.exchange_ns.max());
        json.field("tcp_connect_max_ns", tcp.connect_ns.max());
        json.field("tcp_failed_connects", tcp.failed_connects);
        if (peer.mtu > 0) json.field("tcp_stream_retransmitted_ppm", tcp.stream_retransmitted_ppm);
    }
    if (peer.idle_ns.count() > 0) {
        json.field("round_trip_min_ns", peer.idle_ns.min());
        json.field("round_trip_p50_ns", peer.idle_ns.p50());
        json.field("round_trip_p99_ns", peer.idle_ns.p99());
        if (peer.loaded_ns.count() > 0) {
            json.field("loaded_round_trip_p50_ns", peer.loaded_ns.p50());
            json.field("loaded_round_trip_p99_ns", peer.loaded_ns.p99());
        }
        if (peer.mtu > 0) {
            json.field("bits_per_second_out", peer.bits_per_second_out);
            json.field("bits_per_second_back", peer.bits_per_second_back);
            json.field("path_mtu", peer.mtu);
            json.field_bool("black_hole", peer.mtu < peer.mtu_expected);
        }
        const auto offset = static_cast<std::int64_t>(peer.clock_offset_ns & INT64_MAX);
        json.field_signed("clock_offset_ns", peer.clock_behind ? -offset : offset);
        json.field("clock_error_ns", peer.clock_error_ns);
    }
    json.end();
}

void write_advice(
    JsonWriter& json, std::string_view name, const std::optional<TimingAdvice>& advice) {
    if (!advice) return json.field_null(name);
    json.object(name);
    json.field("commit_p50_ns", advice->commit_p50_ns);
    if (advice->heartbeat_ms > 0) json.field("heartbeat_ms", advice->heartbeat_ms);
    json.field("election_ms", advice->election_ms);
    json.end();
}

} // namespace
} // namespace network_summary

std::string peer_label(std::size_t index) {
    return "peer" + std::to_string(index + 1);
}

std::string loss_defect(std::uint64_t out_ppm, std::uint64_t back_ppm) {
    const std::uint64_t both = network_summary::round_trip_loss_ppm(out_ppm, back_ppm);
    if (both <= path_loss_ppm_max) return {};
    return "loss is " + value_text(out_ppm, "ppm") + " out and " + value_text(back_ppm, "ppm") +
           " back: " + value_text(both, "ppm") + " of round trips, and the limit is 5 %";
}

std::string bit_rate_text(std::uint64_t bits_per_second) {
    if (bits_per_second >= 100'000'000) return grouped(bits_per_second / 1'000'000) + " Mbit/s";
    const std::string text = ratio_text(bits_per_second, 1'000'000);
    return text.substr(0, text.size() - 1) + " Mbit/s";
}

std::string Altered::text() const {
    std::vector<std::string> parts;
    const auto add = [&](const std::string& protocol, bool out, bool back) {
        if (out && back) return parts.push_back(protocol + " in both directions");
        if (out || back) parts.push_back(protocol + (out ? " to the peer" : " from the peer"));
    };
    add("TCP", tcp_out > 0, tcp_back > 0);
    add("UDP", udp_out > 0, udp_back > 0);
    return strings::joined(parts, ", ");
}

std::uint64_t PeerSummary::loss_ppm() const {
    return network_summary::round_trip_loss_ppm(loss_out_ppm, loss_back_ppm);
}

std::vector<NamedFact> PeerSummary::lines() const {
    std::vector<NamedFact> rows;
    if (verdict != Verdict::pass)
        rows.push_back({verdict == Verdict::fail ? "FAILED" : "ERROR", reason});
    for (std::string& warning : warnings())
        rows.push_back({"WARNING", std::move(warning)});
    rows.append_range(network_summary::measured_lines(*this));
    if (mtu > 0) {
        rows.push_back(
            {"throughput", bit_rate_text(bits_per_second_out) + " out, " +
                               bit_rate_text(bits_per_second_back) + " back"});
        rows.push_back({"path MTU", network_summary::mtu_text(*this)});
    }
    if (idle_ns.count() == 0) return rows;
    std::string clock = duration_text(clock_offset_ns) + (clock_behind ? " behind" : " ahead") +
                        " ± " + duration_text(clock_error_ns);
    if (clock_offset_ns > peer_clock_offset_ns_max + clock_error_ns)
        clock += "; over 1 s: check time synchronisation";
    rows.push_back({"peer's clock", clock});
    return rows;
}

std::vector<PeerSummary> recorded_peers(const GateRecord& record) {
    std::vector<PeerSummary> peers;
    for (std::size_t i = 0; !parameter_of(record, peer_label(i)).empty(); ++i)
        peers.push_back(network_summary::read_peer(record, peer_label(i)));
    if (record.revision == 1) network_summary::take_first_revision_verdicts(record, peers);
    return peers;
}

std::vector<NetworkSummary::Section> NetworkSummary::sections() const {
    std::vector<Section> all;
    if (peers.empty()) return all;
    all.reserve(peers.size() + 1);
    for (const PeerSummary& peer : peers)
        all.push_back({"Network to " + peer.address, peer.lines()});
    all.push_back(
        {"Cluster of " + grouped(std::max<std::size_t>(peers.size(), 2) + 1) + " members",
         network_summary::advice_lines(*this)});
    return all;
}

void NetworkSummary::write(JsonWriter& json) const {
    if (peers.empty()) return;
    json.object("network");
    json.array("peers");
    for (const PeerSummary& peer : peers)
        network_summary::write_peer(json, peer);
    json.end();
    network_summary::write_advice(json, "promtactd", promtactd);
    network_summary::write_advice(json, "etcd", etcd);
    if (other)
        network_summary::write_advice(json, peers.front().profile.requirements().name, other);
    json.end();
}

NetworkSummary summarize_network(const RunOutcome& outcome) {
    NetworkSummary summary;
    const auto record =
        std::ranges::find(outcome.records, gate_for(GateRole::Kind::paths), &GateRecord::id);
    if (record == outcome.records.end()) return summary;
    summary.peers = recorded_peers(*record);
    if (summary.peers.empty()) return summary;
    DiskMeasurement disk;
    const auto own =
        std::ranges::find(outcome.records, gate_for(GateRole::Kind::latency), &GateRecord::id);
    if (const auto writes = own == outcome.records.end() ? outcome.earlier_writes : *own)
        disk = read_disk_measurement(writes->measurements, writes->samples);
    if (record->verdict != Verdict::pass) {
        summary.no_advice = "peer_network did not pass; no timeout makes up for that";
    } else if (disk.overwrites.latency.count() == 0) {
        summary.no_advice = "durable_write_file did not measure the disk";
    } else {
        summary.promtactd =
            advise_promtactd(summary.peers, disk.overwrites.latency, disk.slowest_ns);
        if (disk.appends.latency.count() == 0) return summary;
        summary.etcd = advise_etcd(summary.peers, disk.appends.latency, disk.slowest_ns);
        if (const Profile& profile = summary.peers.front().profile;
            profile.requirements().name != Profile{}.name) {
            summary.other =
                advise_system(profile, summary.peers, disk.appends.latency, disk.slowest_ns);
        }
    }
    return summary;
}

} // namespace promtact::gates
