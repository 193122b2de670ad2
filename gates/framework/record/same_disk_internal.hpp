// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which machine and which disk a recorded result belongs to.
#pragma once

#include <string>

#include <promtact/gates/standing.hpp>

namespace promtact::gates::same_disk {

/// Why the result is not one of the subject as it is now; empty if it is.
std::string misfit(const Subject& subject, const PastRun& run, const GateRecord& record);
/// Whether this machine measured the subject's disk, whatever its setup was at the time.
bool measured_this_disk(const Subject& subject, const PastRun& run, const GateRecord& record);
/// Whether a file of a damaged campaign still has that fingerprint, even if it cannot be parsed.
bool names_filesystem(const std::filesystem::path& campaign, const std::string& fingerprint);

} // namespace promtact::gates::same_disk
