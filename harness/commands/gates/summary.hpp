// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates summary
#pragma once

#include <span>
#include <string>

namespace promtact::harness {

int run_gates_summary(std::span<const std::string> arguments);

} // namespace promtact::harness
