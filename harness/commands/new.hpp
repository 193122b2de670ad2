// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <span>
#include <string>

namespace promtact::harness {

/// `promtact new`. Returns the exit code.
int run_new(std::span<const std::string> arguments);

} // namespace promtact::harness
