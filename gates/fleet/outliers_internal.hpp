// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Hosts and paths that differ from the rest. An outlier changes no verdict.
#pragma once

#include <promtact/fleet/fleet.hpp>

namespace promtact::gates::fleet {

/// Fills the `outliers` of hosts and paths.
void find_outliers(Fleet& fleet);

} // namespace promtact::gates::fleet
