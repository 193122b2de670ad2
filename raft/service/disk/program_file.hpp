// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The file program.json, in which a member notes which build of its application has executed its
// log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <promtact/base/result.hpp>

#include "disk/host.hpp"

namespace promtact::service {

inline constexpr const char* program_name = "/program.json";

struct ProgramRecord {
    std::uint64_t build = 0; // a hash; 0: unknown
    std::uint64_t since = 0; // the index at which the build was first ready here; 0: not yet
    bool stopped = false;    // cleanly, with the commands that it had executed in a snapshot
    friend bool operator==(const ProgramRecord&, const ProgramRecord&) = default;
};

/// Nothing if the file is missing, as up to release 0.9.0. An unreadable file names no build.
std::optional<ProgramRecord> read_program_record(const Host& host, const std::string& directory);
/// Durable: yes. Errors: by errno
Result<void>
write_program_record(Host& host, const std::string& directory, const ProgramRecord& record);

} // namespace promtact::service
