// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The charts of the report.
#pragma once

#include <string>

#include <promtact/history/report.hpp>

namespace promtact::history::detail {

/// Faults, leaders, latency and throughput on one time axis, as an <svg> element that uses the
/// report's style sheet. Requires: history.timed
std::string timeline_svg(const History& history, const Analysis& analysis, const Run& run);

} // namespace promtact::history::detail
