// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes a history in Jepsen's EDN format, for Knossos and for `promtact check`.
#pragma once

#include <string>

#include <promtact/history/history.hpp>

namespace promtact::history {

/// One map per line and event. As Knossos requires, `:info` and `:fail` repeat the `:value` of the
/// invocation, and a client continues under a new `:process` after an `:info`; `:client` keeps its
/// number. The key is in `:key`, so split the history by it before giving it to Knossos.
std::string to_edn(const History& history);

} // namespace promtact::history
