// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include <promtact/base/clock.hpp>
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
    if (const Standing writes = standing_result(outcome, "durable_write_file"); writes.record)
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

void take_network(
    const GateRecord& record, std::span<const PeerSummary> peers, HostVerdict& verdict) {
    for (const PeerSummary& peer : peers)
        verdict.paths.push_back(path_of(peer));
    verdict.network = {Fitness::unknown, "peer_network measured no path"};
    if (!verdict.paths.empty()) verdict.network = assess_paths(verdict.paths);
    const Fitness of_gate = fitness_of(record.verdict);
    const bool unexplained = verdict.paths.empty() || of_gate > verdict.network.answer;
    if (of_gate != Fitness::yes && unexplained) verdict.network = {of_gate, record.reason};
}

HostVerdict decide(const RunOutcome& outcome, const StorageStack& stack) {
    const StorageFacts& storage = outcome.facts.storage;
    HostVerdict verdict{
        .kernel = outcome.facts.kernel.release,
        .filesystem = storage.filesystem,
        .device = disk_name(storage),
        .write_cache = storage.write_cache};
    take_disk(outcome, stack, verdict);
    if (const Standing network = standing_result(outcome, "peer_network"); network.record)
        take_network(*network.record, standing_paths(outcome), verdict);
    for (const Standing& gate : standing_gates(outcome)) {
        if (gate.gate == "direct_wal" || gate.gate == "durable_write_file") continue;
        Assessment other = assess_gate(*gate.record);
        other.reason += uncleared_text(gate);
        if (other.answer != Fitness::untested) verdict.failed_gates.push_back({gate.gate, other});
    }
    add_checklist(outcome, stack, verdict);
    return verdict;
}

} // namespace
} // namespace verdict_rules

Assessment assess_gate(const GateRecord& record) {
    if (missed_own_speed_target(record)) return {};
    if (record.verdict == Verdict::fail)
        return {Fitness::no, record.id + " failed: " + record.reason};
    const std::vector<Check> checks = recorded_checks(record.parameters);
    const auto worst = std::ranges::max_element(checks, {}, &Check::result);
    if (worst != checks.end() && worst->result >= CheckResult::unknown) {
        return {
            worst->result == CheckResult::fail ? Fitness::no : Fitness::unknown,
            record.id + ": " + worst->title + ": " +
                (worst->detail.empty() ? worst->value : worst->detail)};
    }
    if (exit_code(record.verdict) == 1)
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

std::string uncleared_text(const Standing& standing) {
    if (!standing.weaker) return {};
    return " (on " + standing.record->run.started_at.substr(0, 10) +
           "; no later run measured enough to clear it)";
}

std::vector<Standing> standing_gates(const RunOutcome& outcome) {
    std::set<std::string> ids;
    for (const GateRecord& record : outcome.records)
        if (record.kind == RecordKind::gate) ids.insert(record.id);
    for (const DiskResult& result : outcome.earlier)
        ids.insert(result.gate);
    ids.erase("peer_network");
    std::vector<Standing> all;
    for (const std::string& id : ids) {
        if (Standing standing = standing_result(outcome, id); standing.record)
            all.push_back(std::move(standing));
    }
    return all;
}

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
        if (is_disk_gate(gate.id) && disk.answer == Fitness::no) continue; // the disk's reason
        parts.push_back({std::max(gate.fitness.answer, Fitness::unknown), gate.fitness.reason});
    }
    Assessment worst = verdict_rules::worst_of(parts);
    PROMTACT_ASSERT(worst.answer != Fitness::untested);
    if (worst.answer != Fitness::yes) return worst;
    for (const std::string& warning : warnings)
        worst.reason += "; warning: " + warning;
    if (const std::string skipped = not_run_text(); !skipped.empty())
        worst.reason += "; " + skipped;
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
    if (standing_result(outcome, "durable_write_file").earlier) verdict.add_age(unix_seconds_now());
    return verdict;
}

HostVerdict recorded_host_verdict(const RunOutcome& outcome) {
    return verdict_rules::decide(outcome, {});
}

} // namespace promtact::gates
