// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rows that follow from a host's standing results.
#include <algorithm>
#include <functional>
#include <set>

#include <promtact/gates/checklist.hpp>

#include "findings_internal.hpp"
#include "framework/record/three_rules_internal.hpp"
#include "framework/record/unseen_flushes_internal.hpp"

namespace promtact::gates {
namespace finding_rules {
namespace {

using Kind = GateRole::Kind;
using Part = GateRole::Part;
using Presence = GateRole::Presence;

Fitness fitness_of(Verdict verdict) {
    if (verdict == Verdict::pass) return Fitness::yes;
    return verdict == Verdict::fail ? Fitness::no : Fitness::unknown;
}

CheckResult result_of(Verdict verdict) {
    if (verdict == Verdict::pass) return CheckResult::pass;
    if (verdict == Verdict::fail) return CheckResult::fail;
    return is_grey(verdict) ? CheckResult::not_run : CheckResult::unknown;
}

CheckResult result_of(Fitness fitness) {
    if (fitness == Fitness::yes) return CheckResult::pass;
    if (fitness == Fitness::no) return CheckResult::fail;
    return fitness == Fitness::untested ? CheckResult::not_run : CheckResult::unknown;
}

Check gate_row(const GateRecord& record) {
    const GateRole& role = role_of(record.id);
    return {
        record.id,
        role.title.empty() ? "Gate " + record.id : std::string(role.title),
        std::string(record.verdict == Verdict::pass ? "yes" : to_string(record.verdict)),
        std::string(role.limit),
        result_of(record.verdict),
        record.remedy.empty() ? "see promtact gates explain " + record.id : record.remedy,
        record.reason};
}

std::string date_of(const GateRecord& record) {
    return record.run.started_at.substr(0, 10);
}

std::string reason_of(const Finding& finding, const Profile& profile) {
    const GateRecord& record = *finding.source.record;
    const Kind kind = finding.role.kind;
    if (kind == Kind::latency) return latency_finding(record, profile).reason;
    if (kind == Kind::volume) return record.reason;
    if (kind == Kind::log) {
        return record.id + " ended in " + std::string(to_string(record.verdict)) + ": " +
               record.reason;
    }
    if (record.verdict == Verdict::fail) {
        return (kind == Kind::power_cut ? "the plug-pull test of " + date_of(record) : record.id) +
               " failed: " + record.reason;
    }
    const Check& worst = *std::ranges::max_element(finding.rows, {}, &Check::result);
    if (worst.id == record.id) return record.id + " gave no answer: " + record.reason;
    return record.id + ": " + worst.title + ": " +
           (worst.detail.empty() ? worst.value : worst.detail);
}

void add_recorded_rows(Finding& finding, const RunOutcome& outcome) {
    const Profile& profile = outcome.profile;
    const GateRecord& record = *finding.source.record;
    std::vector<Check>& rows = finding.rows;
    rows = recorded_checks(record.parameters);
    if (rows.empty() || result_of(record.verdict) > finding.worst())
        rows.push_back(gate_row(record));
    // Release 0.4.0 recorded a check that it skipped on a busy disk as not run.
    if (rows.back().id == "disk_in_use" && rows.front().result == CheckResult::not_run)
        rows.front().result = CheckResult::unknown;
    if (rows.front().result == CheckResult::unknown && rows.front().id == snapshot_row &&
        safe_size_for(record, profile) >= profile.snapshot_bytes)
        rows.front().result = CheckResult::pass;
    if (record.verdict != Verdict::pass || result_covers(record, profile)) return;
    const Profile measured = recorded_profile(record.parameters);
    const std::string flags(strings::trimmed(measured.flags()));
    std::string remedy = "run " + how_to_repeat(record, outcome);
    if (finding.role.kind == Kind::snapshot)
        remedy += "; if that does not decide it, add --bulk-io force at a quiet time";
    rows.push_back(
        {record.id + "_profile", std::string(finding.role.title), "another profile", "this profile",
         CheckResult::unknown, std::move(remedy),
         "measured only for " + measured.text() +
             (flags.empty() ? "" : "; to ask about that, give the probe " + flags)});
}

Finding finding_of(Standing standing, const RunOutcome& outcome) {
    const Profile& profile = outcome.profile;
    Finding finding{role_of(standing.gate), std::move(standing)};
    const GateRole& role = finding.role;
    if (!finding.source.record) {
        finding.reason = finding.source.why_none;
        if (role.presence != Presence::expected) return finding;
        finding.rows = {answer_row(
            finding.source.gate, std::string(role.title), {}, std::string(role.how_to_run))};
        return finding;
    }
    const GateRecord& record = *finding.source.record;
    if (of_another_layout(record, profile)) {
        finding.reason = record.id + " was run only for another --snapshot-directory";
        finding.rows = {
            {record.id + "_profile", std::string(role.title), "another layout", "this layout",
             CheckResult::unknown,
             "give the same --snapshot-directory, or run " + how_to_repeat(record, outcome),
             finding.reason}};
        return finding;
    }
    if (missed_own_speed_target(record)) {
        finding.rows = {
            {record.id, "Efficiency of Promtact's WAL", "below its target", "at its target",
             CheckResult::warning, "if you use that WAL, measure it with promtact wal bench",
             record.summary}};
        return finding;
    }
    add_recorded_rows(finding, outcome);
    finding.reason = reason_of(finding, profile);
    if (role.kind == Kind::latency) {
        const DiskMeasurement disk = read_disk_measurement(record.measurements, record.samples);
        // A gate that has failed leaves out its timed writes, so a longer run would not help.
        const bool cut_short = record.verdict == Verdict::fail && disk.duration_ns == 0;
        for (Check& row : disk_checks_for(profile, disk)) {
            if (cut_short && row.result == CheckResult::unknown)
                row = {.id = row.id, .title = row.title, .limit = row.limit};
            finding.rows.push_back(std::move(row));
        }
    } else if (
        role.kind == Kind::device_latency && record.verdict != Verdict::fail &&
        parameter_of(record, "target") == "block device") {
        if (const DiskFinding speed = latency_finding(record, profile); speed.suitable == false) {
            finding.reason = "on the block device, " + speed.reason;
            finding.rows = {answer_row(
                record.id, "Gate " + record.id, {Fitness::no, finding.reason},
                "use a faster device")};
        }
    }
    if (const auto& weaker = finding.source.weaker) {
        finding.reason += " (on " + date_of(record) + "; no later run measured enough to clear it)";
        if (is_grey(weaker->verdict)) finding.rows.push_back(gate_row(*weaker));
    }
    return finding;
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

Finding
network_finding(const GateRole& role, const RunOutcome& outcome, std::vector<PathVerdict>& paths) {
    const std::vector<PeerSummary> peers = standing_paths(outcome);
    std::ranges::transform(peers, std::back_inserter(paths), path_of);
    Finding finding{role, standing_result(outcome, std::string(role.id)), path_checks(peers)};
    if (!paths.empty()) finding.reason = assess_paths(paths).reason;
    Assessment of_gate;
    if (const auto& record = finding.source.record)
        of_gate = {fitness_of(record->verdict), record->reason};
    if (paths.empty() && of_gate.answer == Fitness::yes)
        of_gate = {Fitness::unknown, finding.source.gate + " measured no path"};
    // A peer that did not answer has a row of its own, unless an earlier pass stands.
    const bool by_a_peer =
        of_gate.answer == Fitness::unknown &&
        std::ranges::count(
            recorded_peers(*finding.source.record), Verdict::error, &PeerSummary::verdict) > 0;
    if (by_a_peer || result_of(of_gate.answer) <= finding.worst()) return finding;
    finding.reason = of_gate.reason;
    finding.rows.push_back(
        answer_row("network", std::string(role.title), of_gate, std::string(role.how_to_run)));
    return finding;
}

// The host facts of all overlays are alike, but the gate names the device below each.
Standing on_this_overlay(Standing writes, const StorageStack& stack) {
    if (!writes.record || stack.mount.filesystem != "overlay") return writes;
    const std::string device = parameter_of(*writes.record, "device");
    if (device.empty() || device == (stack.device ? stack.device->name : "unknown")) return writes;
    // The fingerprint of the filesystem has matched, so the device was only renamed.
    if (stack.device && device != "unknown" && !origin_of(*writes.record).filesystem.empty())
        return writes;
    return {
        {.gate = writes.gate,
         .why_none = writes.gate + " measured an overlay on device " + device}};
}

std::set<std::string> plain_gates(const RunOutcome& outcome) {
    std::set<std::string> ids;
    for (const GateRecord& record : outcome.records)
        if (record.kind == RecordKind::gate) ids.insert(record.id);
    for (const DiskResult& result : outcome.earlier)
        ids.insert(result.gate);
    std::erase_if(ids, [](const std::string& id) { return role_of(id).kind != Kind::plain; });
    return ids;
}

void add_mount(const StorageStack& stack, std::vector<Finding>& all) {
    const std::string& loses = stack.not_durable.empty() ? stack.lost_below : stack.not_durable;
    if (loses.empty()) return;
    const std::string replaced = gate_for(Kind::latency);
    for (Finding& finding : all) {
        std::erase_if(finding.rows, [&](const Check& row) {
            return row.id == replaced &&
                   (row.result != CheckResult::fail || !stack.not_durable.empty());
        });
    }
    const Check row{
        "durable_mount",
        "Durable writes",
        "lost in a power cut",
        "flushed to a disk",
        CheckResult::fail,
        "use a filesystem on a real disk, with its flushes enabled",
        loses};
    all.insert(all.begin(), Finding{.role = {.part = Part::disk}, .rows = {row}, .reason = loses});
}

// A disk that nothing speaks against still needs a pass of each required gate.
void add_missing(const RunOutcome& outcome, std::vector<Finding>& all) {
    const auto failed = [](const Finding& one) {
        return one.role.part == Part::disk && one.worst() == CheckResult::fail;
    };
    const auto lacking = std::ranges::find_if(all, [&](const Finding& one) {
        if (one.role.presence != Presence::required) return false;
        const auto& record = one.source.record;
        if (!record || record->verdict != Verdict::pass) return true;
        return one.role.kind == Kind::latency &&
               !latency_finding(*record, outcome.profile).suitable;
    });
    if (lacking == all.end() || std::ranges::any_of(all, failed)) return;
    if (lacking->role.kind == Kind::latency || !lacking->source.record) {
        lacking->reason += "; run promtact gates run";
        for (const Kind kind :
             {Kind::log, Kind::latency, Kind::snapshot, Kind::health, Kind::hardware})
            lacking->reason += " " + gate_for(kind);
        lacking->reason += " --directory " + outcome.directory.string() + outcome.profile.flags();
    }
    if (lacking->worst() == CheckResult::unknown) return;
    lacking->rows.push_back(answer_row(
        "disk", "Disk", {Fitness::unknown, lacking->reason},
        std::string(lacking->role.how_to_run)));
}

void date_earlier_rows(Finding& finding, const RunOutcome& outcome) {
    const Kind kind = finding.role.kind;
    if (!finding.source.earlier || kind == Kind::power_cut || kind == Kind::paths) return;
    const GateRecord& record = *finding.source.record;
    const std::optional<GateRecord>& weaker = finding.source.weaker;
    const std::string repeat = how_to_repeat(record, outcome, weaker && is_light_load(*weaker));
    if (weaker && weaker->revision == three_rules::damaged_revision)
        finding.reason += "; of the newest run, " + weaker->reason;
    if (weaker) finding.reason += "; to clear it, run " + repeat;
    const bool ran_again = std::ranges::count(outcome.records, record.id, &GateRecord::id) > 0;
    const Profile then = recorded_profile(record.parameters);
    for (Check& row : finding.rows) {
        const auto add = [&](const std::string& text) {
            row.detail += (row.detail.empty() ? "" : "; ") + text;
        };
        if (row.result == CheckResult::warning && ran_again)
            add("from the run of " + record.run.started_at);
        if (row.result != CheckResult::fail) continue;
        add((is_estimate(record) ? "estimated on " : "measured on ") + date_of(record));
        if (then != outcome.profile && finding.role.bound != GateRole::Bound::nothing)
            row.detail += " for " + then.text();
        if (!finding.source.campaign.empty())
            row.detail += " (see " + finding.source.campaign.string() + ")";
        if (kind != Kind::volume) row.remedy += "; then repeat " + repeat;
    }
}

// A test of Promtact itself has a row only if it found something that the host may have caused.
bool concerns_the_host(const Finding& finding) {
    const Kind kind = finding.role.kind;
    if (kind == Kind::own_system || kind == Kind::own_speed)
        return finding.worst() >= CheckResult::warning;
    return kind != Kind::own_logic;
}

} // namespace
} // namespace finding_rules

CheckResult Finding::worst() const {
    return rows.empty() ? CheckResult::pass
                        : std::ranges::max_element(rows, {}, &Check::result)->result;
}

const Finding& HostFindings::of(GateRole::Kind kind) const {
    const auto found =
        std::ranges::find(all, kind, [](const Finding& one) { return one.role.kind; });
    PROMTACT_ASSERT(found != all.end());
    return *found;
}

Check answer_row(
    std::string id, std::string title, const Assessment& assessment, std::string remedy) {
    return {
        .id = std::move(id),
        .title = std::move(title),
        .result = finding_rules::result_of(assessment.answer),
        .remedy = std::move(remedy),
        .detail = assessment.reason};
}

DiskFinding latency_finding(const GateRecord& record, const Profile& profile) {
    if (record.verdict == Verdict::fail) return {false, record.reason};
    const DiskMeasurement disk = read_disk_measurement(record.measurements, record.samples);
    DiskFinding speed = judge_disk(disk, latency_limit(profile)).both;
    if (record.verdict == Verdict::pass) return speed;
    if (disk.overwrites.latency.count() == 0) return {std::nullopt, record.reason};
    if (speed.suitable == true)
        return {std::nullopt, "the disk is fast enough, but " + record.reason};
    return speed;
}

HostFindings collect_findings(const RunOutcome& outcome, const StorageStack& stack) {
    namespace rules = finding_rules;
    HostFindings found;
    for (const GateRole& role : gate_roles()) {
        if (role.kind == rules::Kind::paths) {
            found.all.push_back(rules::network_finding(role, outcome, found.paths));
            continue;
        }
        Standing standing = standing_result(outcome, std::string(role.id));
        if (role.kind == rules::Kind::latency) {
            standing = rules::on_this_overlay(std::move(standing), stack);
            const auto& cut = found.of(rules::Kind::power_cut).source.record;
            if (standing.record && cut) answer_unseen_flushes(*standing.record, *cut);
        }
        found.all.push_back(rules::finding_of(std::move(standing), outcome));
    }
    for (const std::string& id : rules::plain_gates(outcome))
        found.all.push_back(rules::finding_of(standing_result(outcome, id), outcome));
    std::erase_if(found.all, std::not_fn(rules::concerns_the_host));
    rules::add_mount(stack, found.all);
    rules::add_missing(outcome, found.all);
    found.diagnoses = diagnose_rows(found.all, outcome.profile);
    for (Finding& finding : found.all)
        rules::date_earlier_rows(finding, outcome);
    return found;
}

} // namespace promtact::gates
