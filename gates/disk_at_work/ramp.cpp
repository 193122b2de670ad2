// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "storage_support/checklist_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

// A fifth of the election timeout leaves a margin below a quarter. The other program need not be
// the profile's system, so a longer timeout than the default does not count.
std::uint64_t harmless_ns(const Profile& profile) {
    return std::min(profile.election_timeout_ns, Profile{}.election_timeout_ns) / 5;
}

std::uint64_t scaled(std::uint64_t ns, const Round& round, std::uint64_t bytes) {
    return ns * (bytes / mebibyte) / (round.bytes / mebibyte);
}

} // namespace

std::vector<std::uint64_t> ramp_sizes(const Profile& profile) {
    std::vector<std::uint64_t> sizes(2, profile.snapshot_bytes);
    for (std::uint64_t count = profile.snapshot_bytes / mebibyte; count > 1;) {
        count = (count + 1) / 2;
        sizes.insert(sizes.begin(), count * mebibyte);
    }
    return sizes;
}

std::optional<Load>
next_load(std::uint64_t bytes, std::span<const Round> earlier, const Profile& profile) {
    Load load{.bytes = bytes, .piece_ns_max = harmless_ns(profile)};
    if (earlier.empty()) return load;
    const Round& last = earlier.back();
    // A stall grows with the file. Of a paced file, only the deletion reaches the disk at once.
    const bool in_pieces = last.paced && last.bytes >= piece_bytes;
    const std::uint64_t growing = in_pieces ? last.log_ns[deleting].max() : last.slowest.took_ns;
    const std::uint64_t expected = std::max(last.slowest.took_ns, scaled(growing, last, bytes));
    if (last.abandoned || expected >= harmless_ns(profile)) return std::nullopt;
    // Speed may be burst credit, which ends without warning, and queued writes cannot be recalled.
    // A disk that writes a whole snapshot within the limit can be judged without a long queue.
    const std::uint64_t write_ns = last.took_ns[writing] + last.took_ns[syncing];
    load.paced =
        last.paced || scaled(write_ns, last, profile.snapshot_bytes) < stall_ns_max(profile);
    if (load.paced) load.write_ns_max = stall_ns_max(profile);
    return load;
}

} // namespace promtact::gates::disk_at_work
