// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

extern const GateInfo tla_model_info;
Result<GateReport> run_tla_model(const GateContext& context);

} // namespace promtact::gates
