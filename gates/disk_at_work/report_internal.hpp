// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a run of disk_at_work records. Reads no clock and no file.
#pragma once

#include <span>
#include <string>

#include <promtact/gates/check.hpp>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// `user`: GateOptions::disk_user. Requires: there is a round
GateReport report_of(
    std::span<const Round> rounds, const std::string& user, const Profile& profile,
    const Layout& layout);
/// Of a run that wrote nothing. `result` is that of its only row.
GateReport skipped(
    const Profile& profile, const std::string& why, const std::string& remedy, CheckResult result);

} // namespace promtact::gates::disk_at_work
