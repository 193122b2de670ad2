// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/command_words.hpp>
#include <promtact/gates/origin.hpp>

#include "old_runs_internal.hpp"
#include "verdict/findings_internal.hpp"

namespace promtact::gates {
namespace old_runs {
namespace {

// Empty if no run stands for another, because the command does not tell what was run.
std::string key_of(const std::filesystem::path& place, const GateRecord& first) {
    if (first.run.command.empty() || std::ranges::count(first.run.command, "plug_pull") > 0)
        return {};
    const Origin origin = origin_of(first);
    return place.parent_path().string() + "\n" + origin.machine + origin.filesystem + "\n" +
           command_text(without_flags(first.run.command, {"checkpoint"}));
}

RunOutcome outcome_of(const Campaign& campaign, const HostVerdict& stored) {
    RunOutcome outcome{.facts = campaign.facts};
    for (const GateRecord& record : campaign.records) {
        if (record.kind != RecordKind::gate) continue;
        outcome.records.push_back(record);
        // Those releases marked a block that read back differently only by giving no summary.
        if (record.verdict == Verdict::fail && record.summary.empty() &&
            !record.measurements.empty())
            outcome.records.back().parameters.push_back({damaged_block_parameter, true});
        outcome.place = recorded_place(campaign.facts, record);
        outcome.profile = recorded_profile(record.parameters);
        RunSettings& settings = outcome.settings;
        std::uint64_t ns = number_of(record, duration_parameter);
        // Release 0.3.0 recorded only the measured time, which is a little longer.
        if (ns == 0) ns = recorded_scalar(record, "timed_duration") / 1'000'000'000 * 1'000'000'000;
        settings.duration = std::max(settings.duration, std::chrono::nanoseconds(ns & INT64_MAX));
        if (record.sample == "full") settings.gate_class = GateClass::full;
    }
    if (outcome.records.empty()) return outcome;
    for (const GateRecord& record : outcome.records) // not every gate names the disk
        if (concerns_one_disk(record)) outcome.place = recorded_place(campaign.facts, record);
    const auto words = without_flags(
        outcome.records.front().run.command,
        {"checkpoint", "token", "device", "confirm-destroy", "expected-size"});
    outcome.settings.path_command = command_text(words);
    outcome.settings.command = command_text(without_flags(words, {"peer"}));
    if (std::ranges::count(words, "--host-only") == 0) outcome.settings.command += " --host-only";
    const auto mount = std::ranges::find(stored.checks, mount_row, &Check::id);
    if (mount != stored.checks.end()) outcome.storage.lost_below = mount->detail;
    return outcome;
}

// The size of snapshot that a stored verdict vouches for; 0 if it is no pass of the host. Release
// 0.3.0 stored no rows, and 0.4.0 passed a disk that was too busy to be checked.
std::uint64_t passed_bytes(const HostVerdict& stored) {
    if (stored.qualified_for_safe_size) return stored.safe_snapshot_bytes;
    const auto open = [](const Check& row) {
        return row.id == "disk_in_use" || (row.result >= CheckResult::unknown && is_host_row(row));
    };
    const bool passed = !stored.checks.empty() && !stored.metrics.empty() &&
                        std::ranges::none_of(stored.checks, open);
    return passed ? stored.profile.snapshot_bytes : 0;
}

// The stored pass, with the paths and the plug-pull test of this run alone.
HostVerdict with_own_parts(HostVerdict stored, const HostVerdict& own) {
    constexpr std::string_view untested = "; power-loss safety is untested"; // overall() adds it
    if (const auto at = stored.disk.reason.find(untested); at != std::string::npos)
        stored.disk.reason.erase(at, untested.size());
    stored.disk.reason.resize(
        std::min(stored.disk.reason.size(), stored.disk.reason.find(" (see ")));
    std::erase_if(stored.checks, [](const Check& row) {
        return !is_host_row(row) || row.id == "age" || row.id.ends_with("_failed_earlier");
    });
    std::ranges::remove_copy_if(own.checks, std::back_inserter(stored.checks), is_host_row);
    std::erase_if(
        stored.failed_gates, [](const FailedGate& gate) { return gate.id == "plug_pull"; });
    for (const FailedGate& gate : own.failed_gates)
        if (gate.id == "plug_pull") stored.failed_gates.push_back(gate);
    stored.paths = own.paths;
    return stored;
}

} // namespace
} // namespace old_runs

bool OldRuns::wants(const std::filesystem::path& place, const GateRecord& first) const {
    return !commands_.contains(old_runs::key_of(place, first));
}

PastRun OldRuns::take(const std::filesystem::path& place, const Campaign& campaign) {
    const HostVerdict stored =
        stored_verdict_from_json(campaign.stored_verdict, "").value_or({}).verdict;
    const RunOutcome outcome = old_runs::outcome_of(campaign, stored);
    if (outcome.records.empty()) return {};
    Judgement judged = judge_run(outcome);
    PastRun run{std::move(judged.summary), place};
    const GateRecord& first = outcome.records.front();
    std::int64_t started = campaign_start_s(place);
    if (started == 0) started = parse_utc(first.run.started_at).value_or(0); // it was renamed
    run.sequence = static_cast<std::uint64_t>(std::max<std::int64_t>(0, started));
    const std::uint64_t bytes = old_runs::passed_bytes(stored);
    // A failure that this run only repeated in its verdict is in an older campaign.
    const bool inherited = stored.overall().answer == Fitness::no && run.answer != Fitness::no;
    if (std::string key = old_runs::key_of(place, first); !key.empty() && !inherited)
        commands_.insert(std::move(key));
    if (bytes > 0 && run.answer != Fitness::no) {
        for (const GateRecord& record : outcome.records)
            if (record.verdict == Verdict::pass) run.gates.push_back(record.id);
        std::ranges::sort(run.gates);
        run.answer = Fitness::yes;
        run.profile = stored.profile;
        run.snapshot_bytes = bytes;
        judged.verdict = old_runs::with_own_parts(stored, judged.verdict);
        passes_.push_back(run);
    }
    const auto cleared_it = [&](const PastRun& pass) {
        return pass.campaign.parent_path() == place.parent_path() &&
               same_volume(pass.place, run.place) &&
               (run.reach == Reach::filesystem ||
                choose({&pass, 1}, pass.place, run.profile).pass != nullptr);
    };
    // Those releases let a lighter run clear damaged data, which therefore follows today's rules.
    if (run.answer == Fitness::no && run.reach != Reach::drive &&
        std::ranges::any_of(passes_, cleared_it))
        run.answer = Fitness::untested;
    run.verdict = [verdict = std::move(judged.verdict)] { return Result<HostVerdict>(verdict); };
    return run;
}

} // namespace promtact::gates
