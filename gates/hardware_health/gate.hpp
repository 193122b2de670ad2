// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

extern const GateInfo hardware_health_info;
Result<GateReport> run_hardware_health(const GateContext& context);

} // namespace promtact::gates
