// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <span>
#include <string>

namespace promtact::sim {

/// A digest of the code that a sweep runs: this executable, its shared libraries other than the
/// system's, and a node program's command. Files count by their content, so that copies on other
/// hosts agree.
/// modules: further files of a node program
std::string
build_identity(std::span<const std::string> command, std::span<const std::string> modules = {});

} // namespace promtact::sim
