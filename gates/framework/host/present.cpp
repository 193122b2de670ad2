// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The verdict for a directory of this machine, as it is now.
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/runner.hpp>
#include <promtact/gates/standing.hpp>

#include "host_text_internal.hpp"
#include "limits/rules_internal.hpp"
#include "verdict/check_kinds_internal.hpp"
#include "verdict/findings_internal.hpp"

namespace promtact::gates {
namespace present {
namespace {

namespace fs = std::filesystem;

// The command must write to a folder that the same reader searches.
std::string how_to_qualify(
    const Profile& profile, const fs::path& directory, std::span<const fs::path> folders) {
    std::string text =
        "run promtact gates --host-only --directory " + shell_word(directory.string());
    std::error_code ignored;
    if (!folders.empty() && folders.front() != result_folders("").front())
        text += " --out " + shell_word(fs::absolute(folders.front(), ignored).string());
    return text + profile.flags();
}

std::vector<std::string>
other_profiles(std::span<const PastRun> runs, const Place& place, const Profile& asked) {
    std::vector<Profile> seen{asked};
    std::vector<std::string> lines;
    for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
        if (!same_volume(run->place, place) || std::ranges::count(seen, run->profile) > 0) continue;
        seen.push_back(run->profile);
        const Choice choice = choose(runs, place, run->profile);
        if (choice.failures.empty() && choice.pass == nullptr) continue;
        lines.push_back(
            answer_text(choice.failures.empty() ? Fitness::yes : Fitness::no) + " for " +
            run->profile.text());
    }
    return lines;
}

// A limit that the run did not meet leaves its measurements open, if it is below what they took.
void weigh_io_limit(const HostVerdict& verdict, const host_health::IoLimit& limit, Check& row) {
    const auto stored = std::ranges::find(verdict.checks, row.id, &Check::id);
    const auto measured = verdict.metrics.find("writes_per_second");
    if (measured == verdict.metrics.end() ||
        (stored != verdict.checks.end() && stored->value == row.value))
        return;
    if (limit.writes_per_second >= measured->second &&
        safe_bytes_at(limit.bytes_per_second, verdict.profile) >= verdict.profile.snapshot_bytes)
        return;
    row.result = CheckResult::unknown;
    row.remedy = "remove the limit, or run the gates under it";
}

void add_readings(const fs::path& directory, std::span<const Check> more, HostVerdict& verdict) {
    if (const auto row = mount_check(inspect_storage(directory))) {
        verdict.add_reading(*row);
        verdict.disk = {Fitness::no, row->detail};
    }
    if (const auto defect = find_volume_defect(directory, true))
        verdict.add_reading(defect->checks.front());
    const host_health::Host host{
        .settings = host_health::read_settings(host_health::disks_below(directory)),
        .limits = host_health::read_limits(directory),
        .profile = verdict.profile,
        .filesystem = inspect_storage(directory).mount.filesystem};
    if (verdict.load) verdict.load->limit_to_cpus(host_health::usable_cpus_ppm(host));
    // A running server may rightly have taken the free memory, and the others need the gate.
    constexpr std::string_view left_out[] = {"free_memory", "file_operations", "clock_cost"};
    for (Check& row : host_health::check_host(host)) {
        if (row.result == CheckResult::not_run || std::ranges::contains(left_out, row.id) ||
            kind_of_check(row.id).needs == CheckKind::Needs::duration)
            continue;
        if (row.id == "io_limit") weigh_io_limit(verdict, host.settings.io_rates, row);
        verdict.add_reading(std::move(row));
    }
    for (const Check& row : more) {
        if (row.result != CheckResult::not_run && row.result != CheckResult::unknown)
            verdict.add_reading(row);
    }
}

} // namespace
} // namespace present

HostVerdict current_verdict(
    std::span<const PastRun> runs, const Place& place, const Profile& asked,
    const std::filesystem::path& directory, std::span<const Check> more) {
    Profile stored = asked; // a run does not store the path
    stored.snapshot_directory.clear();
    HostVerdict verdict = standing_verdict(runs, place, stored);
    verdict.profile = asked;
    // While no run gives an answer, the waivers of the last one still apply to the readings.
    if (verdict.source.empty() && !runs.empty() && same_volume(runs.back().place, place))
        verdict.waived = runs.back().verdict().value_or(HostVerdict{}).waived;
    verdict.add_age(unix_seconds_now());
    present::add_readings(directory, more, verdict);
    return verdict;
}

HostVerdict present_verdict(
    const Profile& profile, const std::filesystem::path& directory,
    std::span<const std::filesystem::path> folders, std::vector<std::string>* others,
    std::span<const Check> more) {
    const std::filesystem::path existing = nearest_existing(directory);
    const Profile asked = with_layout(profile, existing);
    const Place place = local_place(existing);
    const std::vector<PastRun> runs = local_runs(folders, place);
    if (others != nullptr) *others = present::other_profiles(runs, place, asked);
    HostVerdict verdict = current_verdict(runs, place, asked, existing, more);
    if (verdict.qualified_for_safe_size) {
        verdict.advice = "if the snapshots are no larger, give --snapshot-size " +
                         format_size(Bytes{verdict.safe_snapshot_bytes});
    } else if (verdict.overall().answer == Fitness::unknown && verdict.advice.empty()) {
        verdict.advice = present::how_to_qualify(asked, existing, folders);
        if (asked.load_rate > default_load_rate)
            verdict.advice.insert(0, "on a disk without other users, or with --bulk-io force, ");
    }
    return verdict;
}

Qualification qualify_storage(
    const std::filesystem::path& directory, std::span<const std::filesystem::path> folders) {
    return qualify_storage_for({}, directory, folders);
}

Qualification qualify_storage_for(
    const Profile& profile, const std::filesystem::path& directory,
    std::span<const std::filesystem::path> folders) {
    return qualification_of(present_verdict(profile, directory, folders));
}

Qualification qualification_of(const HostVerdict& verdict) {
    Assessment overall = verdict.overall();
    return {
        overall.answer == Fitness::yes, std::move(overall.reason), verdict.source,
        overall.answer == Fitness::unknown};
}

} // namespace promtact::gates
