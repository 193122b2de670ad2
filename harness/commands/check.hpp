// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact check`: checks a history file against its model.
#pragma once

#include <span>
#include <string>

namespace promtact::harness {

int run_check(std::span<const std::string> arguments);

} // namespace promtact::harness
