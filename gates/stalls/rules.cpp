// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <system_error>

#include <sys/wait.h>

#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>

#include "rules_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::uint64_t frequent_min = 3; // fewer stalls say nothing about a quantile

constexpr std::array<WaitInfo, waits.size()> wait_infos{{
    {"device", "device", "#c62828", Cause::device, "The disk itself is slow",
     "move the log to a faster disk, or to a volume with more IOPS"},
    {"neighbour", "other processes' I/O", "#ef8a17", Cause::neighbour,
     "Syncs queue behind the I/O of ", "move that program's I/O to another disk"},
    {"own_io", "own bulk I/O", "#e3c027", Cause::device,
     "The disk is too slow for the log and the server's own bulk I/O together",
     "give the log its own disk (etcd: --wal-dir)"},
    {"discard", "discards", "#8d5b3a", Cause::filesystem,
     "Syncs queue behind discards of deleted blocks",
     "mount with nodiscard, and run fstrim at a quiet time"},
    {"filesystem", "file system", "#2e8b57", Cause::filesystem,
     "Syncs wait in the file system or its journal", "give the log a file system of its own"},
    {"frozen", "frozen file system", "#6cc9c0", Cause::filesystem,
     "The file system was frozen, as for a snapshot of the volume",
     "back up with the database's own snapshots instead of fsfreeze"},
    {"io_limit", "cgroup I/O limit", "#8e44ad", Cause::throttle,
     "An I/O limit of the cgroup delays the syncs",
     "raise or remove the cgroup's I/O limit (io.max, blkio.throttle)"},
    {"cpu", "CPU wait", "#1f66c1", Cause::cpu, "Syncs wait for a CPU that other work is using",
     "give the server CPUs of its own, or a higher CPU weight"},
    {"cpu_quota", "cgroup CPU quota", "#8ab8f0", Cause::cpu,
     "The process is held back by its cgroup's CPU quota",
     "raise or remove the cgroup's CPU quota (cpu.max)"},
    {"stopped", "process stopped", "#e377c2", Cause::pause,
     "The process was stopped by a signal or the cgroup freezer",
     "find what pauses the server, such as a checkpoint or `docker pause`, and turn it off"},
    {"unexplained", "unexplained", "#9aa1ab", Cause::unexplained,
     "The stalls have no cause that this host's scheduler or block layer shows", ""},
}};

std::string percent(std::uint64_t part, std::uint64_t whole) {
    return std::to_string((scaled(200, part, whole) + 1) / 2) + " %";
}

// Those with any time, the largest first.
std::vector<Wait> ranked(Split split) {
    std::vector<Wait> order;
    while (total(split) > 0) {
        order.push_back(Stall{.split = split}.main_wait());
        split[order.back()] = 0;
    }
    return order;
}

// A stall counts whole for its main wait. Its other parts are what any sync takes.
Split time_by_group(const Ledger& ledger) {
    Split time{};
    for (const Wait wait : waits)
        time[wait] = total(ledger.groups[wait].split);
    return time;
}

bool is_major(Wait wait, const Split& time) {
    return time[wait] >= std::min(total(time) / 4, std::ranges::max(time));
}

std::vector<std::string> evidence_of(Wait wait, const Ledger& ledger, const Circumstances& known) {
    const StallGroup& group = ledger.groups[wait];
    PROMTACT_ASSERT(group.count > 0);
    if (!known.not_traced.empty()) return {group.longest.statistics, estimate_caveat(known)};
    const std::string& disk = group.longest.disk;
    std::vector<std::string> lines{
        grouped(group.count) + " of " + strings::counted(ledger.stall_count(), "stall") + " over " +
            duration_text(known.slow_ns) + "; the longest took " +
            duration_text(group.longest.took_ns) + (disk.empty() ? "" : " on " + disk),
        "their time: " + split_text(group.split)};
    if (group.split[unexplained] < total(group.split) / 100) lines[1] += ", unexplained under 1 %";
    if (wait != neighbour && group.split[neighbour] < total(group.split) / 5) return lines;
    for (const DiskUser& user : ledger.users) {
        if (user.delay_ns < ledger.users.front().delay_ns / 4 || lines.size() == 5) break;
        lines.push_back(
            user_text(user) + " delayed them by " + duration_text(user.delay_ns) + ", at " +
            grouped(scaled(user.bytes, 1000, user.delay_ns)) + " MB/s");
    }
    return lines;
}

// The diagnosis of the wait's cause; a larger wait of the same cause keeps its words.
Diagnosis& diagnosis_of(
    Wait wait, const Ledger& ledger, const Circumstances& known, std::vector<Diagnosis>& list) {
    const WaitInfo& words = info(wait);
    const auto same = std::ranges::find(list, words.cause, &Diagnosis::cause);
    if (same != list.end()) return *same;
    const Split time = time_by_group(ledger);
    Diagnosis made{
        .cause = words.cause,
        .summary = words.summary,
        .evidence = evidence_of(wait, ledger, known),
        .remedy = words.remedy,
        .share_ppm = scaled(1'000'000, time[wait], total(time))};
    if (wait == neighbour)
        made.summary += ledger.users.empty() ? "another program" : user_text(ledger.users.front());
    if (wait == io_limit && !known.io_limits.empty()) made.evidence.push_back(known.io_limits);
    if (wait == cpu_quota && !known.cpu_limit.empty()) made.evidence.push_back(known.cpu_limit);
    if (!known.not_traced.empty()) made.summary += " (estimated)";
    return list.emplace_back(std::move(made));
}

void add_rows(Diagnosis& diagnosis, const std::vector<std::string>& rows) {
    for (const std::string& row : rows)
        if (std::ranges::count(diagnosis.checks, row) == 0) diagnosis.checks.push_back(row);
}

// As in the gates, a stall behind the server's own snapshot may last until an election starts.
std::uint64_t stall_limit_ns(Wait wait, const Circumstances& known) {
    return std::max(known.slow_ns, consensus_stall_ns * (wait == own_io ? 4 : 1));
}

// Empty if stalls are rare.
std::string too_frequent(const Ledger& ledger, const Circumstances& known) {
    const std::uint64_t count = ledger.stall_count();
    if (count < frequent_min) return "";
    if (count * 100 > ledger.sync_count()) {
        return grouped(count) + " stalls of " + duration_text(known.slow_ns) + " or more in " +
               grouped(ledger.sync_count()) + " syncs; the limit is 1 in 100";
    }
    // A server that waits makes no syncs, so its quantiles can hide long waits.
    const Split time = time_by_group(ledger);
    const std::uint64_t stalled = total(time) - time[own_io];
    if (stalled <= known.watched_ns / 10) return "";
    return "stalls took " + duration_text(stalled) + " in " + duration_text(known.watched_ns) +
           "; the limit is a tenth of the time";
}

Assessment assess_stalls(const Ledger& ledger, const Circumstances& known) {
    const bool traced = known.not_traced.empty();
    Assessment made{.reason = traced ? too_frequent(ledger, known) : estimate_caveat(known)};
    const bool frequent = !made.reason.empty();
    const Split time = time_by_group(ledger);
    for (const Wait wait : ranked(time)) {
        const std::uint64_t took_ns = ledger.groups[wait].longest.took_ns;
        const bool too_long = traced && took_ns >= stall_limit_ns(wait, known);
        const bool adds = wait != unexplained || made.diagnoses.empty();
        if ((too_long && adds) || (frequent && is_major(wait, time)))
            diagnosis_of(wait, ledger, known, made.diagnoses);
        if (too_long && made.reason.empty()) {
            made.reason = "a stall took " + duration_text(took_ns) + "; the limit is " +
                          duration_text(stall_limit_ns(wait, known));
        }
    }
    if (!made.reason.empty()) {
        made.outcome = traced ? Assessment::fail : Assessment::unsupported;
        return made;
    }
    PROMTACT_ASSERT(made.diagnoses.empty());
    if (!known.untimed.empty()) return {Assessment::unsupported, "not every sync could be timed"};
    if (ledger.sync_count() == 0) return {Assessment::vacuous, "the process made no sync"};
    if (ledger.stall_count() * 100 > ledger.sync_count())
        return {Assessment::vacuous, "too few syncs to tell whether its stalls are rare"};
    return {Assessment::pass, "the syncs kept their limits"};
}

Diagnosis diagnosis_of_errors(const Circumstances& known) {
    const int error = known.first_errno;
    const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;
    return {
        .cause = Cause::volume,
        .summary =
            full ? "The server has no room to write" : "The volume fails the server's writes",
        .evidence = {errors_text(known)},
        .remedy = full ? "free space, or raise the quota or the file size limit"
                       : "check the kernel log and the health of the device"};
}

// Asked to stop, etcd raises the signal again, and a JVM exits with 128 plus its number.
bool is_orderly(int status) {
    const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;
    return status == 0 || signal == SIGTERM || signal == SIGINT;
}

std::string end_text(std::optional<int> status) {
    if (!status) return "the process ended";
    return WIFSIGNALED(*status)
               ? "the process was ended by signal " + std::to_string(WTERMSIG(*status))
               : "the process exited with code " + std::to_string(WEXITSTATUS(*status));
}

} // namespace

const WaitInfo& info(Wait wait) {
    return wait_infos[wait];
}

std::string split_text(const Split& split) {
    std::vector<std::string> parts;
    for (const Wait wait : ranked(split)) {
        if (split[wait] >= total(split) / 100)
            parts.push_back(info(wait).label + (" " + percent(split[wait], total(split))));
    }
    return strings::joined(parts);
}

std::string user_text(const DiskUser& user) {
    return user.command + " (pid " + std::to_string(user.pid) +
           (user.cgroup.empty() ? "" : ", cgroup " + user.cgroup) + ")";
}

std::string estimate_caveat(const Circumstances& known) {
    PROMTACT_ASSERT(!known.not_traced.empty());
    return known.not_traced +
           "; statistics split no single sync, name no other process, and miss short stalls and "
           "waits in the file system";
}

std::vector<Diagnosis> explain_rows(
    const Ledger& ledger, const Stall& longest, const Circumstances& known, const Rows& rows) {
    std::vector<Diagnosis> list;
    const bool traced = known.not_traced.empty();
    // A short stall cannot be what such a row complains of.
    if (traced && longest.took_ns >= consensus_stall_ns / 4) {
        Diagnosis& found = diagnosis_of(longest.main_wait(), ledger, known, list);
        add_rows(found, rows.longest);
        if (found.cause == Cause::cpu || found.cause == Cause::pause) add_rows(found, rows.paused);
    }
    if (rows.frequent.empty()) return list;
    const Split time = time_by_group(ledger);
    for (const Wait wait : ranked(time)) {
        if (wait == device && rows.device_keeps_up) continue;
        const bool lasting = time[wait] >= known.watched_ns / 10;
        if (is_major(wait, time) && (ledger.groups[wait].count >= frequent_min || lasting))
            add_rows(diagnosis_of(wait, ledger, known, list), rows.frequent);
    }
    return list;
}

std::string errors_text(const Circumstances& known) {
    return strings::counted(known.failed_calls, "call") +
           " to write or sync failed: " + std::generic_category().message(known.first_errno);
}

Assessment assess(const Ledger& ledger, const Circumstances& known) {
    Assessment made = assess_stalls(ledger, known);
    std::vector<std::string> reasons;
    if (known.failed_calls > 0) {
        reasons.push_back(errors_text(known));
        made.diagnoses.insert(made.diagnoses.begin(), diagnosis_of_errors(known));
    }
    if (known.ended) reasons.push_back(end_text(known.exit_status));
    const bool broke = known.failed_calls > 0 || !is_orderly(known.exit_status.value_or(0));
    if (!broke || made.outcome == Assessment::fail) reasons.push_back(made.reason);
    if (broke) made.outcome = Assessment::fail;
    made.reason = strings::joined(reasons, "; ");
    return made;
}

} // namespace promtact::gates::stalls
