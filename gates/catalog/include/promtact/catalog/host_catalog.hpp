// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The gates whose answer depends on the host rather than on the build.
#pragma once

#include <span>

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

/// The part of catalog() that promtact_gate() marks as HOST, in run order.
std::span<const GateEntry> host_catalog();

} // namespace promtact::gates
