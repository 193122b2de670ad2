// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The output of `promtact verify`. docs/internals/raft-spec.md lists the keys.
#pragma once

#include <span>
#include <string>

#include <promtact/tla/runner.hpp>

namespace promtact::tla {

/// One line of counts, then violations and the reason for a failure.
std::string report_text(const Outcome& outcome);

/// A promtact.verify/1 document. Its top level repeats a single outcome. For several, it sums the
/// bounded models and lists only unexpected violations.
std::string
report_json(std::span<const Outcome> outcomes, const Tlc& tlc, const RunOptions& options);

} // namespace promtact::tla
