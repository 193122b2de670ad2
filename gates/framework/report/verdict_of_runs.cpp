// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The verdict of a host that is known only by its campaigns.
#include <algorithm>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace past_runs {
namespace {

bool measures_disk(const PastRun& run) {
    return std::ranges::any_of(run.campaign->records, is_disk_gate, &GateRecord::id);
}

bool on_one_machine(const PastRun& a, const PastRun& b) {
    return origin_of(*a.campaign).same_machine(origin_of(*b.campaign));
}

bool on_one_disk(const PastRun& a, const PastRun& b) {
    const Origin first = origin_of(*a.campaign);
    const Origin second = origin_of(*b.campaign);
    if (!first.same_machine(second)) return false;
    if (!first.filesystem.empty() && !second.filesystem.empty())
        return first.same_filesystem(second);
    return disk_name(a.campaign->facts.storage) == disk_name(b.campaign->facts.storage);
}

// The newest run on each disk of each machine, preferring one that measured the disk.
std::vector<const PastRun*> newest_of_each_disk(std::span<const PastRun> runs) {
    std::vector<const PastRun*> found;
    for (const bool measuring : {true, false}) {
        for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
            const auto same = [&](const PastRun* other) { return on_one_disk(*run, *other); };
            if (measures_disk(*run) == measuring && std::ranges::none_of(found, same))
                found.push_back(&*run);
        }
    }
    return found;
}

bool has_result(std::span<const PastRun> runs, std::string_view gate) {
    return std::ranges::any_of(runs, [&](const PastRun& run) {
        return std::ranges::count(run.campaign->records, gate, &GateRecord::id) > 0;
    });
}

// A run also saw its mount, and results in other folders. `later` are the runs after it.
void take_stored(
    const HostVerdict& stored, std::span<const PastRun> runs, std::span<const PastRun> later,
    HostVerdict& verdict) {
    const char* const remedy = "see the report of the newest run";
    if (stored.profile != verdict.profile) {
        const auto mount = std::ranges::find(stored.checks, "durable_mount", &Check::id);
        if (mount == stored.checks.end()) return;
        verdict.disk = {Fitness::no, mount->detail};
        return verdict.add(*mount);
    }
    if (stored.disk.answer == Fitness::no) {
        if (verdict.disk.answer != Fitness::no)
            verdict.add(answer_row("stored_disk", "Disk", stored.disk, remedy));
        verdict.disk = stored.disk;
    }
    if (stored.network.answer == Fitness::no && verdict.network.answer == Fitness::untested) {
        verdict.network = stored.network;
        verdict.paths = stored.paths;
        std::erase_if(verdict.checks, [](const Check& row) { return row.id == "network"; });
        verdict.add(answer_row("network", "Network", stored.network, remedy));
    }
    for (const FailedGate& gate : stored.failed_gates) {
        // An earlier release let a run without an answer take a pass away.
        if (has_result(gate.fitness.answer == Fitness::no ? later : runs, gate.id) ||
            std::ranges::count(verdict.failed_gates, gate.id, &FailedGate::id) > 0)
            continue;
        verdict.failed_gates.push_back(gate);
        verdict.add(answer_row(gate.id, "Gate " + gate.id, gate.fitness, remedy));
    }
}

// A disk is judged for the layout that it was last tested in.
std::string snapshot_filesystem_of(const PastRun& newest, std::span<const PastRun> runs) {
    std::string filesystem;
    for (const PastRun& run : runs) {
        for (const GateRecord& record : run.campaign->records) {
            if (role_of(record.id).kind == GateRole::Kind::snapshot && on_one_disk(run, newest))
                filesystem = recorded_profile(record.parameters).snapshot_filesystem;
        }
    }
    return filesystem;
}

// No log waits on a disk that the host now uses only for its snapshots. Only its defects count.
HostVerdict verdict_on_snapshot_disk(
    const PastRun& newest, std::span<const PastRun> runs, const Profile& profile) {
    const HostFacts& facts = newest.campaign->facts;
    RunOutcome outcome{.facts = facts, .directory = "DIR", .profile = profile};
    outcome.earlier =
        results_for({facts.kernel, facts.storage, origin_of(*newest.campaign), {}, profile}, runs);
    std::erase_if(outcome.earlier, [](const DiskResult& result) {
        const GateRole::Kind kind = role_of(result.gate).kind;
        const bool works = result.record && result.record->verdict == Verdict::pass;
        return kind == GateRole::Kind::snapshot || (kind == GateRole::Kind::latency && works);
    });
    HostVerdict verdict = recorded_host_verdict(outcome);
    if (verdict.disk.answer == Fitness::unknown) verdict.disk = {};
    return verdict;
}

HostVerdict verdict_on_disk_of(
    const PastRun& newest, std::span<const PastRun> runs, Profile profile, std::int64_t now_s) {
    profile.snapshot_filesystem = snapshot_filesystem_of(newest, runs);
    const Campaign& campaign = *newest.campaign;
    const Subject subject{
        campaign.facts.kernel, campaign.facts.storage, origin_of(campaign), {}, profile};
    HostVerdict verdict = recorded_host_verdict(
        {.facts = campaign.facts,
         .directory = "DIR",
         .earlier = results_for(subject, runs),
         .profile = profile},
        now_s);
    const Result<StoredVerdict> stored = stored_verdict_from_json(campaign.stored_verdict, "");
    // An earlier release may have taken what it did not measure from another machine.
    const bool complete = stored && !subject.origin.machine.empty() &&
                          !stored->verdict.metrics.empty() && stored->verdict.profile == profile &&
                          std::ranges::count(verdict.checks, "disk_in_use", &Check::id) == 0;
    if (complete && runs.size() == 1 && stored->verdict.overall().answer != Fitness::unknown &&
        verdict.disk.answer == Fitness::unknown)
        return stored->verdict;
    if (!measures_disk(newest)) {
        verdict.disk = {};
    } else if (stored) {
        const auto index = static_cast<std::size_t>(&newest - runs.data());
        take_stored(stored->verdict, runs, runs.subspan(index + 1), verdict);
    }
    return verdict;
}

// What another disk of the same machine adds to `known`.
Assessment assess_other_disk(HostVerdict other, const HostVerdict& known) {
    other.network = {};
    if (other.disk.answer == Fitness::untested) other.disk.answer = Fitness::yes;
    std::erase_if(other.failed_gates, [&](const FailedGate& gate) {
        return std::ranges::count(known.failed_gates, gate) > 0;
    });
    return other.overall();
}

} // namespace
} // namespace past_runs

HostVerdict verdict_of_runs(std::span<const PastRun> runs) {
    return verdict_of_runs_for({}, runs);
}

HostVerdict
verdict_of_runs_for(const Profile& profile, std::span<const PastRun> runs, std::int64_t now_s) {
    PROMTACT_ASSERT(!runs.empty());
    const std::vector<const PastRun*> disks = past_runs::newest_of_each_disk(runs);
    HostVerdict verdict = past_runs::verdict_on_disk_of(*disks.front(), runs, profile, now_s);
    verdict.kernel = runs.back().campaign->facts.kernel.release;
    bool shared = false;
    for (const PastRun* run : std::span(disks).subspan(1)) {
        const bool twin = !past_runs::on_one_machine(*run, *disks.front());
        if (!twin && run->campaign->facts.storage.device == "none") continue; // memory is no disk
        shared = shared || twin;
        const std::string& snapshots = verdict.profile.snapshot_filesystem;
        const bool without_log =
            !twin && !snapshots.empty() && origin_of(*run->campaign).filesystem == snapshots;
        const HostVerdict other = without_log
                                      ? past_runs::verdict_on_snapshot_disk(*run, runs, profile)
                                      : past_runs::verdict_on_disk_of(*run, runs, profile, now_s);
        Assessment fitness = twin ? other.overall() : past_runs::assess_other_disk(other, verdict);
        if (fitness.answer == Fitness::yes) continue;
        const std::string id = twin ? "other_machine" : "other_disk";
        const std::string remedy =
            "measure it again, or remove its results, such as " + run->place.string();
        verdict.add(answer_row(id, twin ? "Another machine" : "Another disk", fitness, remedy));
        for (Check row : other.checks) { // for the fleet's column of the hardware
            if (!row.id.starts_with("hardware_") || row.result != CheckResult::fail) continue;
            row.id += "_of_" + id;
            verdict.add(std::move(row));
        }
        fitness.reason =
            (twin ? "another machine of this name" : "another disk (" + other.device + ")") + ": " +
            fitness.reason + "; " + remedy;
        verdict.failed_gates.push_back({id, std::move(fitness)});
    }
    if (shared) {
        verdict.add(
            {"shared_name", "Machines of this name", "several", "1", CheckResult::warning,
             "give each machine its own --host"});
    }
    return verdict;
}

} // namespace promtact::gates
