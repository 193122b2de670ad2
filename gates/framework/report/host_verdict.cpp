// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/host_verdict.hpp>
#include <promtact/gates/network_summary.hpp>

#include "disk_decision_internal.hpp"

namespace promtact::gates {
namespace verdict_rules {
namespace {

Fitness fitness_of(Verdict verdict) {
    if (verdict == Verdict::pass) return Fitness::yes;
    return verdict == Verdict::fail ? Fitness::no : Fitness::unknown;
}

// The worst answer, with the reasons of all that give it.
Assessment worst_of(std::span<const Assessment> all) {
    PROMTACT_ASSERT(!all.empty());
    const Fitness worst = std::ranges::max(all, {}, &Assessment::answer).answer;
    std::vector<std::string_view> reasons;
    for (const Assessment& one : all)
        if (one.answer == worst) reasons.push_back(one.reason);
    return {worst, strings::joined(reasons, "; ")};
}

void take_disk_metrics(const GateRecord& writes, HostVerdict& verdict) {
    const DiskMeasurement disk = read_disk_measurement(writes.measurements, writes.samples);
    if (disk.overwrites.latency.count() == 0) return;
    verdict.disk_measured_at = writes.run.started_at;
    MetricValues& metrics = verdict.metrics;
    metrics["overwrite_p50_ns"] = disk.overwrites.latency.p50();
    metrics["overwrite_p99_ns"] = disk.overwrites.latency.p99();
    metrics["slowest_write_ns"] = disk.slowest_ns;
    if (disk.appends.latency.count() > 0) {
        metrics["append_p50_ns"] = disk.appends.latency.p50();
        metrics["append_p99_ns"] = disk.appends.latency.p99();
    }
    if (const Measurement* rate = find_measurement(writes.measurements, "throughput")) {
        if (const auto* scalar = std::get_if<Scalar>(&rate->value))
            metrics["writes_per_second"] = scalar->value;
    }
}

void take_disk(const RunOutcome& outcome, const StorageStack& stack, HostVerdict& verdict) {
    const DiskDecision decision = decide_disk(outcome, stack);
    const Qualification& answer = decision.qualification;
    verdict.disk = {decision.disqualified ? Fitness::no : Fitness::unknown, answer.reason};
    if (answer.qualified) verdict.disk.answer = Fitness::yes;
    if (const DiskResult writes = standing_result(outcome, "durable_write_file"); writes.record)
        take_disk_metrics(*writes.record, verdict);
}

PathVerdict path_of(const PeerSummary& peer) {
    PathVerdict path{
        .address = peer.address,
        .local_address = peer.local_address,
        .fitness = {fitness_of(peer.verdict), peer.reason},
        .warnings = peer.warnings()};
    MetricValues& metrics = path.metrics;
    if (peer.probes > 0) metrics["loss_ppm"] = peer.loss_ppm();
    if (peer.idle_ns.count() > 0) {
        metrics["round_trip_p50_ns"] = peer.idle_ns.p50();
        metrics["round_trip_p99_ns"] = peer.idle_ns.p99();
    }
    if (peer.loaded_ns.count() > 0) metrics["loaded_round_trip_p99_ns"] = peer.loaded_ns.p99();
    if (peer.loaded_loss_ppm) metrics["loaded_loss_ppm"] = *peer.loaded_loss_ppm;
    if (peer.outage_ns) metrics["outage_ns"] = *peer.outage_ns;
    if (peer.mtu > 0) {
        metrics["out_bits_per_second"] = peer.bits_per_second_out;
        metrics["back_bits_per_second"] = peer.bits_per_second_back;
        metrics["mtu_bytes"] = peer.mtu;
    }
    return path;
}

void take_network(const GateRecord& record, HostVerdict& verdict) {
    for (const PeerSummary& peer : recorded_peers(record))
        verdict.paths.push_back(path_of(peer));
    verdict.network = {Fitness::unknown, "peer_network measured no path"};
    if (!verdict.paths.empty()) verdict.network = assess_paths(verdict.paths);
    const Fitness of_gate = fitness_of(record.verdict);
    const bool unexplained = verdict.paths.empty() || of_gate > verdict.network.answer;
    if (of_gate != Fitness::yes && unexplained) verdict.network = {of_gate, record.reason};
}

Assessment assess_other_gate(const GateRecord& record) {
    if (record.kind != RecordKind::gate || record.id == "direct_wal" ||
        record.id == "durable_write_file")
        return {};
    if (record.verdict == Verdict::fail)
        return {Fitness::no, record.id + " failed: " + record.reason};
    // A plug-pull test that saw no power cut changes nothing.
    if (exit_code(record.verdict) == 1 && record.id != "plug_pull")
        return {Fitness::unknown, record.id + " gave no answer: " + record.reason};
    const auto is_named_device = [](const Parameter& parameter) {
        return parameter.name == "target" && parameter_text(parameter) == "block device";
    };
    if (record.id == "durable_write_block" &&
        std::ranges::any_of(record.parameters, is_named_device)) {
        const DiskFinding speed =
            judge_disk(read_disk_measurement(record.measurements, record.samples)).both;
        if (speed.suitable == false) return {Fitness::no, "on the block device, " + speed.reason};
    }
    return {};
}

HostVerdict decide(const RunOutcome& outcome, const StorageStack& stack) {
    const StorageFacts& storage = outcome.facts.storage;
    HostVerdict verdict{
        .kernel = outcome.facts.kernel.release,
        .filesystem = storage.filesystem,
        .device = disk_name(storage),
        .write_cache = storage.write_cache};
    take_disk(outcome, stack, verdict);
    for (const GateRecord& record : outcome.records) {
        if (record.id == "peer_network") {
            take_network(record, verdict);
        } else if (Assessment other = assess_other_gate(record);
                   other.answer != Fitness::untested) {
            verdict.failed_gates.push_back({record.id, std::move(other)});
        }
    }
    return verdict;
}

} // namespace
} // namespace verdict_rules

std::string_view to_string(Fitness fitness) noexcept {
    switch (fitness) {
    case Fitness::yes:
        return "yes";
    case Fitness::untested:
        return "untested";
    case Fitness::unknown:
        return "unknown";
    case Fitness::no:
        return "no";
    }
    PROMTACT_UNREACHABLE();
}

std::string disk_name(const StorageFacts& storage) {
    return storage.device + (storage.model == "unknown" ? "" : ", " + storage.model);
}

Assessment assess_paths(std::span<const PathVerdict> paths) {
    std::vector<Assessment> each;
    std::string warnings;
    for (const PathVerdict& path : paths) {
        each.push_back({path.fitness.answer, path.address + ": " + path.fitness.reason});
        for (const std::string& warning : path.warnings)
            warnings += "; warning for " + path.address + ": " + warning;
    }
    Assessment worst = verdict_rules::worst_of(each);
    if (worst.answer == Fitness::yes) {
        worst.reason =
            grouped(paths.size()) + (paths.size() == 1 ? " path" : " paths") + " passed" + warnings;
    }
    return worst;
}

Assessment HostVerdict::overall() const {
    std::vector<Assessment> parts{disk};
    if (disk.answer == Fitness::untested)
        parts.front() = {Fitness::unknown, "the disk was not tested"};
    if (network.answer == Fitness::untested) {
        parts.push_back({Fitness::yes, "the network was not tested"});
    } else {
        parts.push_back({network.answer, "network: " + network.reason});
    }
    for (const FailedGate& gate : failed_gates) {
        if (gate.id == "plug_pull" && disk.answer == Fitness::no) continue; // the disk's reason
        parts.push_back({std::max(gate.fitness.answer, Fitness::unknown), gate.fitness.reason});
    }
    Assessment worst = verdict_rules::worst_of(parts);
    PROMTACT_ASSERT(worst.answer != Fitness::untested);
    return worst;
}

std::string HostVerdict::headline() const {
    const Assessment all = overall();
    return "This host is " + std::string(all.answer == Fitness::yes ? "" : "NOT ") +
           "qualified: " + all.reason;
}

HostVerdict host_verdict(const RunOutcome& outcome) {
    const StorageStack stack = inspect_storage(outcome.directory);
    HostVerdict verdict = verdict_rules::decide(outcome, stack);
    const Qualification disk = decide_disk(outcome, stack).qualification;
    if (!disk.campaign.empty() && disk.campaign != outcome.campaign)
        verdict.disk.reason += " (see " + disk.campaign.string() + ")";
    return verdict;
}

HostVerdict recorded_host_verdict(const RunOutcome& outcome) {
    return verdict_rules::decide(outcome, {});
}

} // namespace promtact::gates
