// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reports show beside the history: lost writes, simultaneous leaders and the read-back.
#pragma once

#include <promtact/chaos/run.hpp>
#include <promtact/workload/driver.hpp>

namespace promtact::chaos {

/// In order of time.
std::vector<LeaderOverlap> find_leader_overlaps(std::vector<workload::Tenure> tenures);

/// Adds timeline rows and tables, of a size that does not grow with the history.
void add_findings(history::Run& page, const Report& report);

/// Whole lines; empty if there is nothing to show.
std::string findings_text(const Report& report);

} // namespace promtact::chaos
