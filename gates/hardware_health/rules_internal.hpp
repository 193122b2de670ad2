// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What each reading of the hardware means. Reads no file.
#pragma once

#include <vector>

#include <promtact/gates/check.hpp>

#include "hardware_health/readings_internal.hpp"

namespace promtact::gates::hardware_health {

/// One row for each kind of part, with the worst of its devices. The drives' row is the first.
/// Arrays and pools have a row only where they may exist.
std::vector<Check> check_hardware(const Hardware& hardware, const Profile& profile = {});

/// `unread_drives` names the physical drives that hold data and gave no report, and
/// `unread_drives_remedy` says what would read them. Empty if there is no such drive.
std::vector<Parameter> unread_drive_parameters(const Hardware& hardware);

} // namespace promtact::gates::hardware_health
