// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of the HTML page that are the same for every model.
#pragma once

#include <string>
#include <string_view>

#include <promtact/history/report.hpp>

#include "wording_internal.hpp"

namespace promtact::history::detail {

/// The cells are plain text.
std::string html_table(const Table& table);

/// `checked` is the verdict of the history. Uses the summary and the warnings of `analysis`.
std::string verdict_box(std::string_view checked, const Analysis& analysis, const Run& run);

/// Faults, leaders, latency and throughput on one time axis, as an <svg> element that uses the
/// report's style sheet. Requires: history.timed
std::string timeline_svg(const History& history, const Analysis& analysis, const Run& run);

/// `body` is HTML. The timeline and the sections of `run` follow it. In an `outline`, the value of
/// an operation is its name.
std::string page(
    std::string_view title, std::string_view body, const History& history, bool outline,
    const Analysis& analysis, const Run& run);

} // namespace promtact::history::detail
