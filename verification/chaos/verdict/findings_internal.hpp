// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reports show beside the history: lost writes, simultaneous leaders and the read-back.
#pragma once

#include <map>

#include <promtact/chaos/run.hpp>
#include <promtact/workload/driver.hpp>

namespace promtact::chaos {

/// In order of time. Each role has a leader of its own.
std::vector<LeaderOverlap>
find_leader_overlaps(std::vector<workload::Tenure> tenures, const Cluster& cluster = {});

/// "k1 = 7", "delete k1" or "element 7".
std::string describe_write(const history::Operation& write);

/// The first `listed_max` changes of a power cut on each node, as one line.
std::map<std::uint32_t, std::string>
changes_by_node(const FaultReport& cut, std::size_t listed_max);

/// Adds timeline rows and tables, of a size that does not grow with the history.
void add_findings(history::Run& page, const Report& report);

/// Whole lines; empty if there is nothing to show.
std::string findings_text(const Report& report);

} // namespace promtact::chaos
