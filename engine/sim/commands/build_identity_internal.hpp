// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <span>
#include <string>

namespace promtact::sim {

/// A digest of the code that a sweep runs: this executable, its shared libraries other than the
/// system's, and a node program's command. Files count by their content, so that copies on other
/// hosts agree. It misses the files that a node program finds by itself, such as imported modules.
std::string build_identity(std::span<const std::string> command);

} // namespace promtact::sim
