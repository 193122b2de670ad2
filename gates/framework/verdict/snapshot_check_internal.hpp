// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the gate disk_at_work and the rules of the verdict both know about the snapshot check.
#pragma once

#include <algorithm>
#include <filesystem>
#include <string_view>

#include <promtact/gates/origin.hpp>
#include <promtact/gates/profile.hpp>
#include <promtact/gates/record.hpp>

namespace promtact::gates {

inline constexpr const char* snapshot_row = "snapshot_stall";
/// Present in a result whose snapshot row was computed from a harmless load.
inline constexpr const char* estimate_parameter = "estimated";
/// Present in any result of a harmless load, also if that measured a failure.
inline constexpr const char* gradual_parameter = "gradual_load";
/// Of a harmless load that ran to its end, or a full load that failed: the size to offer, or 0.
inline constexpr const char* safe_size_measurement = "safe_snapshot_size";

inline constexpr std::string_view separate_log_remedy =
    "use a faster volume, or give the log its own disk and test that layout with "
    "--directory LOG --snapshot-directory DATA";

inline bool is_estimate(const GateRecord& record) {
    return !parameter_of(record, estimate_parameter).empty();
}

inline bool is_light_load(const GateRecord& record) {
    return is_estimate(record) || !parameter_of(record, gradual_parameter).empty();
}

/// The election timeout less one heartbeat. An etcd leader sends none while it syncs.
inline std::uint64_t stall_ns_max(const Profile& profile) {
    return profile.patience_ns() - profile.heartbeat_ns();
}

/// The longest stall that the stream may cause. A fifth of the election timeout leaves a margin
/// below a quarter. The other program need not be the profile's system, so a longer timeout than
/// the default does not count.
inline std::uint64_t harmless_ns(const Profile& profile) {
    return std::min(profile.election_timeout_ns, Profile{}.election_timeout_ns) / 5;
}

/// What a disk gets through in 85 % of that limit. The rest is for the journal and the sync itself.
inline std::uint64_t safe_bytes_at(std::uint64_t bytes_per_second, const Profile& profile) {
    constexpr std::uint64_t bytes_max = std::uint64_t{64} << 30; // of any profile
    const std::uint64_t ms = stall_ns_max(profile) / 100 * 85 / 1'000'000;
    return std::min(bytes_max, bytes_per_second / 1000 * ms);
}

/// 0 if the result has no such measurement.
inline std::uint64_t recorded_scalar(const GateRecord& record, std::string_view name) {
    const auto* scalar = measured_as<Scalar>(record.measurements, name);
    return scalar == nullptr ? 0 : scalar->value;
}

/// Sets Profile::snapshot_filesystem, for a log in that directory of this machine.
inline Profile with_layout(Profile profile, const std::filesystem::path& log_directory) {
    if (profile.snapshot_directory.empty()) return profile;
    profile.snapshot_filesystem = local_origin(profile.snapshot_directory).filesystem;
    if (profile.snapshot_filesystem == local_origin(log_directory).filesystem)
        profile.snapshot_filesystem.clear();
    return profile;
}

} // namespace promtact::gates
