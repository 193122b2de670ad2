// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether the host can give the nodes their modelled disks.
#pragma once

#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

/// Errors: denied or unsupported, naming what the host lacks for the plan's disks
Result<void> check_disk_support(const Plan& plan);

} // namespace promtact::chaos
