// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts that the summaries of a run and of a search share. Each must fit on one screen.
#pragma once

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// The first `count` lines, indented, and how many the report has besides.
std::string first_lines(
    const std::vector<std::string>& lines, std::size_t count,
    const std::vector<std::string>& names);

/// The verdict, its reasons and the evidence.
std::string verdict_text(
    Verdict verdict, const std::vector<std::string>& reasons,
    const std::vector<std::string>& causes, const std::vector<std::string>& names);

} // namespace promtact::chaos
