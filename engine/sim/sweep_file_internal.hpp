// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>
#include <string_view>

#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// write_sweep() with the key `verdict`, unless that is empty. load_sweep() reads both forms.
std::string write_sweep_with_verdict(const SweepReport& report, std::string_view verdict);

} // namespace promtact::sim
