// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A host that is known only by its runs, which may cover several disks or even machines.
#include <algorithm>
#include <set>

#include <promtact/gates/standing.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace whole_host {
namespace {

struct Volume {
    Place place{}; // as it was last seen
    const PastRun* newest = nullptr;
};

// Newest first. One whose disk was tested comes before one with only a plug-pull test.
std::vector<Volume> volumes_of(std::span<const PastRun> runs) {
    std::vector<Volume> volumes;
    for (const auto answer : {&RunSummary::answer, &RunSummary::power_cut}) {
        for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
            const auto same = [&](const Volume& one) { return same_volume(one.place, run->place); };
            if ((*run).*answer != Fitness::untested && !run->damaged &&
                std::ranges::none_of(volumes, same))
                volumes.push_back({run->place, &*run});
        }
    }
    if (volumes.empty()) volumes.push_back({runs.back().place, &runs.back()});
    for (Volume& volume : volumes) {
        for (const PastRun& run : runs)
            if (!run.damaged && same_volume(run.place, volume.place)) volume.place = run.place;
    }
    return volumes;
}

// No log waits on a disk that holds only snapshots, so only lost data counts against it.
bool loses_data(std::span<const PastRun> runs, const Place& place, const Profile& asked) {
    const Choice choice = choose(runs, place, asked);
    const PastRun* cut = choose_power_cut(runs, place);
    return (!choice.failures.empty() && choice.failures.front()->reach != Reach::profile) ||
           (cut != nullptr && cut->power_cut == Fitness::no);
}

void add_other(HostVerdict other, const Volume& volume, bool twin, HostVerdict& verdict) {
    if (!twin) other.network = {};
    Assessment fitness = other.overall();
    if (fitness.answer == Fitness::yes) return;
    const std::string id = twin ? "other_machine" : "other_disk";
    const std::string remedy =
        "measure it again, or remove its results, such as " + volume.newest->campaign.string();
    verdict.add(answer_row(id, twin ? "Another machine" : "Another disk", fitness, remedy));
    for (Check& row : other.checks) { // for the fleet's column of the hardware
        if (!row.id.starts_with("hardware_") || row.result != CheckResult::fail) continue;
        row.id += "_of_" + id;
        verdict.add(std::move(row));
    }
    fitness.reason =
        (twin ? "another machine of this name" : "another disk (" + volume.place.device + ")") +
        ": " + fitness.reason + "; " + remedy;
    verdict.failed_gates.push_back({id, std::move(fitness)});
}

} // namespace
} // namespace whole_host

HostVerdict verdict_of_runs(std::span<const PastRun> runs, Profile asked) {
    PROMTACT_ASSERT(!runs.empty());
    const std::vector<whole_host::Volume> volumes = whole_host::volumes_of(runs);
    const auto verdict_on = [&](const whole_host::Volume& volume) {
        // A disk is asked about the layout that it was last tested in.
        asked.snapshot_filesystem = volume.newest->profile.snapshot_filesystem;
        return standing_verdict(runs, volume.place, asked);
    };
    const whole_host::Volume& first = volumes.front();
    HostVerdict verdict = verdict_on(first);
    bool shared = false;
    for (const whole_host::Volume& volume : std::span(volumes).subspan(1)) {
        const Place& place = volume.place;
        const bool twin = !same_volume({place.machine}, {first.place.machine});
        const std::string& snapshots = verdict.profile.snapshot_filesystem;
        const bool without_log = volume.newest->answer == Fitness::untested ||
                                 (!snapshots.empty() && place.filesystem == snapshots);
        shared = shared || twin;
        if (!twin && place.device == "none") continue; // memory is no disk
        if (!twin && without_log && !whole_host::loses_data(runs, place, asked)) continue;
        whole_host::add_other(verdict_on(volume), volume, twin, verdict);
    }
    if (shared) {
        verdict.add(
            {"shared_name", "Machines of this name", "several", "1", CheckResult::warning,
             "give each machine its own --host"});
    }
    return verdict;
}

std::vector<std::filesystem::path> deciding_campaigns(std::span<const PastRun> runs) {
    if (runs.empty()) return {};
    std::vector<Profile> profiles{Profile{}};
    for (const PastRun& run : runs)
        if (std::ranges::count(profiles, run.profile) == 0) profiles.push_back(run.profile);
    std::set<std::filesystem::path> campaigns;
    const auto take = [&](const PastRun* run) {
        if (run != nullptr) campaigns.insert(run->campaign);
    };
    for (const whole_host::Volume& volume : whole_host::volumes_of(runs)) {
        take(choose_power_cut(runs, volume.place));
        for (const Profile& profile : profiles) {
            const Choice choice = choose(runs, volume.place, profile);
            std::ranges::for_each(choice.failures, take);
            take(choice.pass != nullptr ? choice.pass : choice.smaller);
            for (const ChosenPath& path : choose_paths(runs, volume.place, profile))
                take(path.run);
        }
    }
    return {campaigns.begin(), campaigns.end()};
}

} // namespace promtact::gates
