// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which of a host's recorded results count. The report, the probe, the server, the fleet summary
// and the evidence pages all decide with these. record/three_rules.cpp has the rules, and
// record/same_disk.cpp says which disk a result belongs to.
#pragma once

#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include <promtact/gates/campaign.hpp>
#include <promtact/gates/host_verdict.hpp>
#include <promtact/gates/network_summary.hpp>
#include <promtact/gates/origin.hpp>

namespace promtact::gates {

/// Peers may be measured in several runs within this time. A retired peer then drops out.
inline constexpr std::int64_t network_runs_span_s = std::int64_t{24} * 60 * 60;
/// A result that is dated further ahead comes from a wrong clock.
inline constexpr std::int64_t clock_lead_max_s = std::int64_t{60} * 60;

/// The machine and the disk that a verdict is about.
struct Subject {
    KernelFacts kernel{};
    StorageFacts storage{};
    Origin origin{};
    std::string disk{}; // disk_fingerprint(); may be empty
    Profile profile{};
};

/// A campaign that may concern the subject. Lifetime: the campaign outlives it.
struct PastRun {
    const Campaign* campaign = nullptr;
    std::filesystem::path place{};
    bool own = true;          // false: a result that names no machine may be another's
    bool same_volume = false; // it measured the subject's volume, and not a clone of it
};

/// When a campaign began, by its folder's name; 0 if that was changed.
std::int64_t campaign_start_s(const std::filesystem::path& place);
/// That of its first gate result.
Origin origin_of(const Campaign& campaign);
/// True for the gates that HostVerdict::disk rests on.
bool is_disk_gate(std::string_view id);
/// True if the gate failed only because Promtact's own code is slow beside the bare disk. That
/// ratio falls as the disk gets faster, so it shows no harm to a server on this host.
bool missed_own_speed_target(const GateRecord& record);
/// True for a result that says nothing about another disk of its machine.
bool concerns_one_disk(const GateRecord& record);
/// Why the result is not one of that machine; empty if it is.
std::string other_machine(const Origin& origin, const PastRun& run, const GateRecord& record);

/// For RunOutcome::earlier: of each gate, the last failure that was cleared, and then, oldest
/// first, the results that still stand. Requires: `runs` are oldest first
std::vector<DiskResult> results_for(const Subject& subject, std::span<const PastRun> runs);
/// The same from the folders of this machine. `host`: its name in results, if known.
std::vector<DiskResult> local_results(
    const Subject& subject, const std::string& host,
    std::span<const std::filesystem::path> folders);
/// Those results for a directory of this machine, as a run without any of its own.
RunOutcome recorded_outcome(
    const Profile& profile, const std::filesystem::path& directory,
    std::span<const std::filesystem::path> folders);

/// The result of a gate that counts, from this run or an earlier one.
struct Standing : DiskResult {
    bool earlier = false;
    std::optional<GateRecord> weaker{}; // a newer run, which did not clear this failure
};
/// A failure that stands, or else the newest pass that answers the profile, or else the nearest.
Standing standing_result(const RunOutcome& outcome, const std::string& gate);
/// The newest failure of a gate that a later run has cleared. For peer_network its reason names
/// only the paths that were cleared.
std::optional<GateRecord> cleared_failure(const RunOutcome& outcome, const std::string& gate);
/// The paths of the standing run of peer_network, and those that earlier runs add.
std::vector<PeerSummary> standing_paths(const RunOutcome& outcome);
/// The largest size of snapshot, up to the profile's, that every standing pass covers.
std::uint64_t smallest_standing_size(const RunOutcome& outcome);
/// What disk_at_work must write to clear the failures that a run of this profile can clear.
std::uint64_t bytes_to_clear(const RunOutcome& outcome);
/// The command that answers the profile, and that clears the result if it is a failure. `force`:
/// the gates did not choose the full load by themselves.
std::string how_to_repeat(const GateRecord& record, const RunOutcome& outcome, bool force = false);
/// For display: adds the standing measurements of disk and network that the run itself lacks.
RunOutcome with_standing_measurements(RunOutcome outcome);

/// The verdict over all runs that were recorded under one host name. It reads nothing of this
/// machine. The worst of their machines and disks decides. Requires: oldest first, at least one
HostVerdict verdict_of_runs(std::span<const PastRun> runs);
/// The same for another profile than the default. `now_s`: as for recorded_host_verdict().
HostVerdict
verdict_of_runs_for(const Profile& profile, std::span<const PastRun> runs, std::int64_t now_s = 0);

} // namespace promtact::gates
