// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The machine and the filesystem that a result belongs to.
#pragma once

#include <filesystem>
#include <string>

#include <promtact/gates/record.hpp>

namespace promtact::gates {

/// Truncated SHA-256 digests, which do not give their input away. Empty if not known, as in the
/// results of releases up to 0.3.0.
struct Origin {
    std::string machine{};    // of the machine id and the host name, since clones share the id
    std::string filesystem{}; // of its UUID and the disk's serial number
};

/// Of this process and `directory`, which need not exist yet. If that is empty, only the machine.
Origin local_origin(const std::filesystem::path& directory);
/// Stores it among the parameters. Requires: the record has none yet
void set_origin(GateRecord& record, const Origin& origin);
/// What set_origin() stored.
Origin origin_of(const GateRecord& record);

/// The parameter in which the result of a timed gate has GateOptions::duration.
inline constexpr std::string_view duration_parameter = "requested_duration_ns";
/// The parameter in which a result of durable writes names a block that read back differently.
inline constexpr const char* damaged_block_parameter = "damaged_block";
/// As parameter_text(); empty if the record has no such parameter.
std::string parameter_of(const GateRecord& record, std::string_view name);
/// 0 if the record has no such parameter, or if it is no number.
std::uint64_t number_of(const GateRecord& record, std::string_view name);

} // namespace promtact::gates
