// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The commands that a report of `promtact powercut` ends with.
#pragma once

#include <span>
#include <string>

#include <promtact/powercut/runner.hpp>

namespace promtact::harness::powercut_command {

/// Whole lines, or nothing; only one if `brief`. `arguments` are those of the run, after
/// "powercut".
std::string next_steps(
    const powercut::Plan& plan, const powercut::Report& report,
    std::span<const std::string> arguments, bool brief);

} // namespace promtact::harness::powercut_command
