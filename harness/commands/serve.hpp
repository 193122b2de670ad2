// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact serve`, also known as promtactd.
#pragma once

#include <span>
#include <string>

namespace promtact::harness {

int run_serve(std::span<const std::string> arguments);

} // namespace promtact::harness
