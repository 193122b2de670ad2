// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

extern const GateInfo cluster_failover_info;
Result<GateReport> run_cluster_failover(const GateContext& context);

} // namespace promtact::gates
