// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <numeric>
#include <utility>

#include "disk_at_work/estimate_internal.hpp"
#include "storage_support/checklist_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

std::uint64_t mean_of(std::span<const std::uint64_t> values) {
    PROMTACT_ASSERT(!values.empty());
    return std::reduce(values.begin(), values.end()) / values.size();
}

// The longest stall of a step may be a hiccup. One that recurs is the disk's behaviour.
std::uint64_t second_longest_ns(std::span<const Round> step) {
    std::vector<std::uint64_t> stalls;
    for (const Round& round : step)
        stalls.insert(stalls.end(), round.log.piece_ns.begin(), round.log.piece_ns.end());
    std::ranges::sort(stalls);
    return stalls[stalls.size() < 2 ? 0 : stalls.size() - 2];
}

// Queued at once, the pieces would hold the log for the sum of their stalls. A median would miss a
// throttle that delays only some of them.
std::uint64_t mean_piece_ns(const Round& round, std::uint64_t ns_max) {
    std::vector<std::uint64_t> stalls = round.log.piece_ns;
    for (std::uint64_t& ns : stalls)
        ns = std::min(ns, ns_max);
    return mean_of(stalls);
}

// The speed before the first slow piece may have been burst credit, so only what followed counts.
std::uint64_t slowed_piece_ns(std::span<const Round> step) {
    std::vector<std::uint64_t> stalls;
    bool slowed = false;
    for (const Round& round : step) {
        for (std::size_t i = 0; i < round.log.piece_ns.size(); ++i) {
            if (slowed) stalls.push_back(round.log.piece_ns[i]);
            slowed = slowed || round.beside.piece_ns[i] >= round.load.slow_ns;
        }
    }
    return stalls.empty() ? step.back().log.piece_ns.back() : mean_of(stalls);
}

} // namespace

std::uint64_t median_of(std::vector<std::uint64_t> values) {
    PROMTACT_ASSERT(!values.empty());
    std::ranges::sort(values);
    return values[values.size() / 2];
}

std::span<const Round> last_step(std::span<const Round> rounds) {
    PROMTACT_ASSERT(!rounds.empty());
    const Load& last = rounds.back().load;
    const auto other = std::find_if(rounds.rbegin(), rounds.rend(), [&](const Round& round) {
        return round.load.piece_bytes != last.piece_bytes || round.load.bytes <= last.bytes / 2;
    });
    return {other.base(), rounds.end()};
}

std::size_t piece_count(std::span<const Round> rounds) {
    std::size_t count = 0;
    for (const Round& round : rounds)
        count += round.log.piece_ns.size();
    return count;
}

std::uint64_t Estimate::stall_ns(std::uint64_t bytes) const {
    return fixed_ns + std::max(write_ns_per_mib, delete_ns_per_mib) * (bytes / mebibyte);
}

std::uint64_t Estimate::bytes_max(std::uint64_t limit_ns) const {
    if (fixed_ns >= limit_ns) return 0;
    const auto ns_per_mib = std::max<std::uint64_t>({1, write_ns_per_mib, delete_ns_per_mib});
    return std::min(64 * gibibyte, (limit_ns - fixed_ns - 1) / ns_per_mib * mebibyte);
}

Estimate estimate_of(std::span<const Round> rounds) {
    std::vector<std::uint64_t> fixed;
    for (const Round& round : rounds)
        fixed.push_back(round.log.fixed_ns);
    const std::uint64_t fixed_ns = median_of(std::move(fixed));
    const auto per_mib = [&](std::uint64_t ns, std::uint64_t bytes) {
        return (ns - std::min(ns, fixed_ns)) / (bytes / mebibyte);
    };
    const std::span<const Round> step = last_step(rounds);
    std::vector<std::uint64_t> pieces;
    std::vector<std::uint64_t> deletions;
    for (const Round& round : step) {
        pieces.push_back(mean_piece_ns(round, second_longest_ns(step)));
        deletions.push_back(per_mib(round.log.delete_ns, round.bytes));
    }
    const std::uint64_t piece_ns =
        step.back().abandoned ? slowed_piece_ns(step) : median_of(std::move(pieces));
    return {
        .fixed_ns = fixed_ns,
        .write_ns_per_mib = per_mib(piece_ns, step.back().load.piece_bytes),
        .delete_ns_per_mib = median_of(std::move(deletions))};
}

} // namespace promtact::gates::disk_at_work
