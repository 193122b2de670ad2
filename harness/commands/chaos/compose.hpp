// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <span>
#include <string>

namespace promtact::harness {

int run_compose(std::span<const std::string> arguments);

} // namespace promtact::harness
