// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "disk_at_work/ramp_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"
#include "storage_support/checklist_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

constexpr std::uint64_t write_bytes_min = mebibyte / 4;
// At its last size, the stream runs for this long unless its allowance ends first. That outlasts a
// token bucket which could hide a stall.
constexpr std::uint64_t limits_per_step = 3;
// A round that begins late must still end within the gate's budget.
constexpr std::uint64_t step_ns_max = 8'000'000'000;

// A fifth of the election timeout leaves a margin below a quarter. The other program need not be
// the profile's system, so a longer timeout than the default does not count.
std::uint64_t harmless_ns(const Profile& profile) {
    return std::min(profile.election_timeout_ns, Profile{}.election_timeout_ns) / 5;
}

// Queued work cannot be recalled, so a size doubles only if twice its time is within the limit. It
// halves near the limit, because the sync that waits behind it needs time too.
std::uint64_t adapted(std::uint64_t bytes, std::uint64_t took_ns, std::uint64_t limit_ns) {
    if (took_ns > limit_ns / 5 * 4) return bytes / 2;
    return took_ns < limit_ns / 2 ? 2 * bytes : bytes;
}

// A filesystem puts each new file on new blocks, and a thin pool never gets them back. All files
// together must therefore fit the allowance, and the last one that does serves the later rounds.
void choose_file(std::span<const Round> earlier, const Allowance& allowed, Load& load) {
    const Round& last = earlier.back();
    load.overwrites = last.load.keeps_file;
    if (load.overwrites) return;
    std::uint64_t left = allowed.file_bytes;
    for (const Round& round : earlier)
        left -= std::min(left, round.load.file_bytes);
    const std::uint64_t deletable = adapted(last.file_bytes(), last.delete_ns, load.slow_ns);
    load.file_bytes = std::clamp(
        deletable / mebibyte * mebibyte, mebibyte, std::min(load.bytes, std::max(left, mebibyte)));
    // With less than this left, the next file would be smaller than this one.
    load.keeps_file = left < 2 * load.file_bytes;
}

} // namespace

// A sync writes its data, the journal and a commit record, and flushes twice. Each of those 5
// requests can wait behind one write of the stream.
std::uint64_t next_write_bytes(std::uint64_t bytes, std::uint64_t took_ns, const Load& load) {
    return std::clamp<std::uint64_t>(
        adapted(bytes, took_ns, load.slow_ns / 5), write_bytes_min, write_bytes_max);
}

// Direct writes can pile up in the cache of a disk or a hypervisor, so they too are synced. After
// 16 MiB, a flush of 2 ms costs a disk of 500 MB/s 6 % of its rate. Buffered ones always pile up.
// Several syncs fall into one round, so their limit stays well below that of a stall.
std::uint64_t
next_piece_bytes(std::uint64_t bytes, std::uint64_t sync_ns, const Load& load, bool direct) {
    return std::clamp(
        adapted(bytes, sync_ns, load.slow_ns / 4 * 3), mebibyte, (direct ? 16 : 8) * mebibyte);
}

// One stall may be a hiccup. A second one, in the same round or the next, may be the load's doing.
bool ended_by_stalls(std::span<const Round> rounds) {
    if (rounds.empty() || rounds.back().stalls == 0) return false;
    return rounds.back().abandoned || (rounds.size() > 1 && rounds[rounds.size() - 2].stalls > 0);
}

std::span<const Round> last_step(std::span<const Round> rounds) {
    PROMTACT_ASSERT(!rounds.empty());
    const auto other = std::find_if(rounds.rbegin(), rounds.rend(), [&](const Round& round) {
        return round.load.bytes != rounds.back().load.bytes;
    });
    return {other.base(), rounds.end()};
}

std::optional<Load>
next_load(std::span<const Round> earlier, const Allowance& allowed, const Profile& profile) {
    if (allowed.file_bytes < mebibyte || ended_by_stalls(earlier)) return std::nullopt;
    if (earlier.empty()) {
        return Load{
            .bytes = mebibyte,
            .file_bytes = mebibyte,
            .window = {.write_bytes = write_bytes_min, .piece_bytes = mebibyte},
            .slow_ns = harmless_ns(profile),
            .fatal_ns = std::min(stall_ns_max(profile), stall_ns_max({})),
            .phase_ns_max = std::min(limits_per_step * stall_ns_max(profile), step_ns_max),
            .keeps_file = allowed.file_bytes < 2 * mebibyte};
    }
    const Round& last = earlier.back();
    Load load = last.load;
    std::uint64_t step_ns = 0;
    for (const Round& round : last_step(earlier))
        step_ns += round.took_ns[writing];
    if (step_ns >= load.phase_ns_max) return std::nullopt;
    // A round that outlasts the limit is already larger than any safe size.
    if (last.took_ns[writing] < stall_ns_max(profile))
        load.bytes = std::min(2 * load.bytes, profile.snapshot_bytes);
    choose_file(earlier, allowed, load);
    load.window = last.window;
    std::uint64_t written = 0;
    for (const Round& round : earlier)
        written += round.bytes;
    PROMTACT_ASSERT(written <= allowed.total_bytes);
    return load.bytes <= allowed.total_bytes - written ? std::optional(load) : std::nullopt;
}

} // namespace promtact::gates::disk_at_work
