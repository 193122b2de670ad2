// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>
#include <vector>

#include "disk_at_work/estimate_internal.hpp"
#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "storage_support/checklist_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

// A smaller piece stalls a fast disk's log too briefly to be scaled. A larger one is a risk: burst
// credit ends without warning, and queued writes cannot be recalled.
constexpr std::uint64_t usual_piece_bytes = 8 * mebibyte;

// A fifth of the election timeout leaves a margin below a quarter. The other program need not be
// the profile's system, so a longer timeout than the default does not count.
std::uint64_t harmless_ns(const Profile& profile) {
    return std::min(profile.election_timeout_ns, Profile{}.election_timeout_ns) / 5;
}

// What the other users of the snapshot's disk met in one step.
struct Burden {
    std::uint64_t piece_ns = 0; // these 3 are medians of each file's slowest sync
    std::uint64_t delete_ns = 0;
    std::uint64_t slowest_ns = 0;
    std::uint64_t slow_pieces = 0;
    std::uint64_t slow_rounds = 0;
    std::uint64_t fixed_ns = UINT64_MAX; // the least, which leaves most of a stall to grow

    [[nodiscard]] std::uint64_t doubled(std::uint64_t ns) const {
        return 2 * ns - std::min(ns, fixed_ns);
    }
};

Burden burden_of(std::span<const Round> step) {
    Burden burden;
    std::vector<std::uint64_t> pieces;
    std::vector<std::uint64_t> deletions;
    std::vector<std::uint64_t> slowest;
    for (const Round& round : step) {
        pieces.push_back(std::ranges::max(round.beside.piece_ns));
        deletions.push_back(round.beside.delete_ns);
        slowest.push_back(round.beside.slowest_ns);
        burden.fixed_ns = std::min(burden.fixed_ns, round.beside.fixed_ns);
        if (round.beside.slowest_ns >= round.load.slow_ns) ++burden.slow_rounds;
        for (const std::uint64_t ns : round.beside.piece_ns)
            if (ns >= round.load.slow_ns) ++burden.slow_pieces;
    }
    burden.piece_ns = median_of(std::move(pieces));
    burden.delete_ns = median_of(std::move(deletions));
    burden.slowest_ns = median_of(std::move(slowest));
    return burden;
}

std::uint64_t bytes_of(std::span<const Round> rounds) {
    std::uint64_t bytes = 0;
    for (const Round& round : rounds)
        bytes += round.bytes;
    return bytes;
}

// Doubling a piece may double its stall, and doubling a file that of its deletion.
std::optional<Load>
larger_load(std::span<const Round> earlier, std::uint64_t bytes_max, const Profile& profile) {
    const std::span<const Round> step = last_step(earlier);
    const Burden burden = burden_of(step);
    Load load = step.back().load;
    if (burden.slowest_ns >= load.slow_ns) return std::nullopt;
    bytes_max =
        std::min(bytes_max, load.bytes * (burden.doubled(burden.delete_ns) < load.slow_ns ? 2 : 1));
    const Estimate estimate = estimate_of(earlier);
    const auto fails = [&](const Estimate& one) {
        return one.stall_ns(profile.snapshot_bytes) >= stall_ns_max(profile);
    };
    const bool writes_fail = fails({estimate.fixed_ns, estimate.write_ns_per_mib});
    // On a disk with a short or fair queue the stall stops growing, which larger pieces show.
    const bool wanted = load.piece_bytes < usual_piece_bytes ||
                        (writes_fail && piece_count(step) >= samples_wanted);
    // The file keeps its length, because a shorter one could fit into a throttle's burst allowance.
    const std::uint64_t piece = 2 * load.piece_bytes;
    const std::uint64_t file = std::max(piece, load.bytes / piece * piece);
    if (wanted && burden.doubled(burden.piece_ns) < load.slow_ns && file <= bytes_max) {
        load.piece_bytes = piece;
        load.bytes = file;
        return load;
    }
    // Only a longer file shows whether the speed lasts, and what its deletion costs.
    const std::uint64_t bytes = bytes_max / load.piece_bytes * load.piece_bytes;
    if (writes_fail || bytes <= load.bytes) return std::nullopt;
    load.bytes = bytes;
    return load;
}

} // namespace

std::optional<Load>
next_load(std::span<const Round> earlier, const Allowance& allowed, const Profile& profile) {
    const std::uint64_t left = allowed.total_bytes - bytes_of(earlier);
    PROMTACT_ASSERT(left <= allowed.total_bytes);
    const std::uint64_t bytes_max = std::min(allowed.file_bytes, left);
    if (bytes_max < mebibyte) return std::nullopt;
    if (earlier.empty()) {
        return Load{
            .bytes = mebibyte,
            .piece_bytes = mebibyte,
            .slow_ns = harmless_ns(profile),
            .slow_allowed = 1,
            .fatal_ns = std::min(stall_ns_max(profile), stall_ns_max({}))};
    }
    const std::span<const Round> step = last_step(earlier);
    const Burden burden = burden_of(step);
    Load load = step.back().load;
    // One stall over the limit may be a hiccup. A second one is the load's doing.
    if (step.back().abandoned || burden.slow_rounds > 1 ||
        step.back().beside.slowest_ns >= load.fatal_ns)
        return std::nullopt;
    if (auto larger = larger_load(earlier, bytes_max, profile); larger && !allowed.late) {
        larger->slow_allowed = 1;
        return larger;
    }
    const std::size_t samples = allowed.late ? piece_count(step) : step.size();
    if (samples >= samples_wanted || bytes_of(step) >= 2 * profile.snapshot_bytes)
        return std::nullopt;
    load.bytes = std::min(load.bytes, bytes_max / load.piece_bytes * load.piece_bytes);
    load.slow_allowed = burden.slow_pieces > 0 ? 0 : 1;
    // What is left of the allowance is used only if it makes a file of about the same size.
    return 4 * load.bytes >= 3 * step.back().load.bytes ? std::optional(load) : std::nullopt;
}

} // namespace promtact::gates::disk_at_work
