// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>

#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/format.hpp>

#include "disk_at_work/estimate_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"
#include "storage_support/checklist_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

constexpr std::uint64_t round_ns_max = 20'000'000'000;
// etcd's hardware guide names these for a small and for a large cluster.
constexpr std::uint64_t bandwidth_min = 10'000'000;
constexpr std::uint64_t bandwidth_advised = 100'000'000;

std::uint64_t largest_bytes(std::span<const Round> rounds) {
    PROMTACT_ASSERT(!rounds.empty());
    return std::ranges::max_element(rounds, {}, &Round::bytes)->bytes;
}

const Round& worst_round(std::span<const Round> rounds) {
    return *std::ranges::max_element(
        rounds, {}, [](const Round& one) { return one.slowest.took_ns; });
}

std::string stall_remedy(Phase phase) {
    return phase == deleting ? "mount without discard, and run fstrim at a quiet time"
                             : std::string(separate_log_remedy);
}

void explain_stall(const Round& round, Check& check) {
    const LogSync& sync = round.slowest;
    const std::string during =
        std::string("the ") + phase_names[sync.phase] + " of a " + size_text(round.bytes) + " file";
    if (sync.paused_ns > sync.took_ns / 2) {
        check.detail = "the host paused this process for " + duration_text(sync.paused_ns) +
                       " during " + during + "; the disk is not the cause";
        check.remedy = "look for a CPU quota, swapping, or pauses of the virtual machine";
        return;
    }
    check.detail = "the log stalled behind " + during;
    check.remedy = stall_remedy(sync.phase);
}

void explain_estimate(std::span<const Round> rounds, const Profile& profile, Check& check) {
    const Estimate estimate = estimate_of(rounds);
    check.value = "about " + check.value + " (estimate)";
    check.detail = "scaled up from a harmless load, which allows snapshots of up to " +
                   size_text(estimate.bytes_max(stall_ns_max(profile))) +
                   "; --bulk-io force measures it in full";
    check.remedy = stall_remedy(estimate.phase());
}

// A deletion is timed for long enough to meet an unrelated pause, and 2 of those end the load. Slow
// discards also show in a third file, at least in the one before the last step.
bool may_fail_by_hiccups(std::span<const Round> rounds, const Profile& profile) {
    constexpr std::size_t slow_files_min = 3;
    const Estimate estimate = estimate_of(rounds);
    const auto fails = [&](std::uint64_t ns_per_mib) {
        const Estimate alone{estimate.fixed_ns, ns_per_mib};
        return alone.stall_ns(profile.snapshot_bytes) >= stall_ns_max(profile);
    };
    if (fails(estimate.write_ns_per_mib) || !fails(estimate.delete_ns_per_mib)) return false;
    const std::size_t recent = std::max(slow_files_min, last_step(rounds).size() + 1);
    std::size_t slow_files = 0;
    for (const Round& round : rounds.last(std::min(recent, rounds.size()))) {
        const std::uint64_t ns = round.log.delete_ns;
        if (fails((ns - std::min(ns, estimate.fixed_ns)) / (round.bytes / mebibyte))) ++slow_files;
    }
    return slow_files < slow_files_min;
}

Check stall_check(std::span<const Round> rounds, const Profile& profile) {
    const std::uint64_t stall_ns_advised = profile.election_timeout_ns / 2;
    Check check{
        .id = "snapshot_stall",
        .title = "Log sync during a snapshot",
        .limit = "under " + duration_text(stall_ns_max(profile))};
    if (rounds.empty()) return check;
    const Round& worst = worst_round(rounds);
    const std::uint64_t wanted = profile.snapshot_bytes;
    const bool estimated = is_estimated(rounds, profile);
    if (estimated && may_fail_by_hiccups(rounds, profile)) {
        check.value = duration_text(worst.slowest.took_ns);
        check.result = CheckResult::unknown;
        check.detail = "the load ended too early to tell slow discards from unrelated pauses";
        check.remedy = "run it again; or stop the disk's other users, and add --bulk-io force";
        return check;
    }
    const std::uint64_t stall =
        std::max(worst.slowest.took_ns, estimated ? estimate_of(rounds).stall_ns(wanted) : 0);
    check.value = duration_text(stall);
    check.result = grade(stall >= stall_ns_max(profile), stall >= stall_ns_advised);
    if (estimated) {
        explain_estimate(rounds, profile, check);
    } else if (check.result != CheckResult::pass) {
        explain_stall(worst, check);
    }
    if (check.result == CheckResult::fail) return check;
    // A stall grows with the file, so a smaller file must stay under a smaller limit.
    const std::uint64_t bytes = largest_bytes(rounds);
    const bool enough =
        estimated ? bytes >= wanted / 4 || piece_count(last_step(rounds)) >= samples_wanted
                  : bytes >= wanted / 4 &&
                        stall * (wanted / mebibyte) / (bytes / mebibyte) < stall_ns_max(profile);
    if (!enough) {
        check.result = CheckResult::unknown;
        check.detail = "a file of " + size_text(bytes) + " is too small to judge this disk";
        check.remedy = "use the default --duration, with " + size_text(4 * wanted) +
                       " free, on a disk that writes a snapshot in under 1 min";
        if (estimated) check.remedy = "stop the disk's other users, and add --bulk-io force";
    } else if (check.result == CheckResult::warning) {
        check.limit = "under " + duration_text(stall_ns_advised) + " advised";
    }
    return check;
}

Check bandwidth_check(Check check, std::uint64_t Bandwidth::*field, std::span<const Round> rounds) {
    const auto text = [](std::uint64_t speed) { return grouped(speed / 1'000'000) + " MB/s"; };
    check.limit = "at least " + text(bandwidth_min);
    if (rounds.empty()) return check;
    const std::uint64_t speed = bandwidth(rounds).*field;
    check.value = text(speed);
    if (largest_bytes(rounds) < snapshot_bytes / 16 || speed == 0) {
        check.detail = "the file was too small to judge";
        return check;
    }
    check.result = grade(speed < bandwidth_min, speed < bandwidth_advised);
    if (check.result == CheckResult::warning) check.limit = text(bandwidth_advised) + " advised";
    check.remedy = "raise the volume's or the cgroup's throughput limit, or use a faster disk";
    return check;
}

} // namespace

std::uint64_t
round_bytes(std::uint64_t wanted, std::uint64_t room, std::span<const Round> earlier) {
    std::uint64_t count = std::min(wanted, room / 2) / mebibyte;
    if (!earlier.empty()) {
        const auto& took = earlier.back().took_ns;
        const std::uint64_t ns = 1 + took[writing] + took[syncing] + took[reading];
        count = std::min(count, earlier.back().bytes / mebibyte * round_ns_max / ns);
    }
    return count * mebibyte;
}

Bandwidth bandwidth(std::span<const Round> rounds) {
    std::uint64_t bytes = 0;
    std::uint64_t unread = 0;
    std::uint64_t write_ns = 0;
    std::uint64_t read_ns = 0;
    for (const Round& round : rounds) {
        if (round.bytes < largest_bytes(rounds) / 2) continue;
        bytes += round.bytes;
        unread += round.unread_bytes;
        write_ns += round.took_ns[writing] + round.took_ns[syncing];
        read_ns += round.took_ns[reading];
    }
    const auto per_second = [](std::uint64_t count, std::uint64_t ns) {
        return count * 1'000'000 / std::max<std::uint64_t>(1, ns / 1000);
    };
    return {per_second(bytes, write_ns), per_second(bytes - unread, read_ns)};
}

bool is_estimated(std::span<const Round> rounds, const Profile& profile) {
    return !rounds.empty() && rounds.back().load.piece_bytes > 0 &&
           worst_round(rounds).slowest.took_ns < stall_ns_max(profile);
}

std::vector<Check> check_rounds(std::span<const Round> rounds, const Profile& profile) {
    const std::string disk = profile.snapshot_directory.empty() ? "Disk" : "Snapshot disk";
    return {
        stall_check(rounds, profile),
        bandwidth_check({"write_bandwidth", disk + " write bandwidth"}, &Bandwidth::write, rounds),
        bandwidth_check({"read_bandwidth", disk + " read bandwidth"}, &Bandwidth::read, rounds)};
}

} // namespace promtact::gates::disk_at_work
