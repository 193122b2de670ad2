// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the terminal and the HTML page both show of a fleet.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/fleet/fleet.hpp>

namespace promtact::gates::fleet {

using Cells = std::vector<std::string>;

/// The value with its unit; "-" if it was not measured. Requires: the key of a Metric
std::string metric_text(const MetricValues& values, std::string_view key);
/// Requires: the key of a Metric
const Metric& metric_of(std::string_view key);
/// True for rates and sizes.
bool more_is_better(const Metric& metric);

/// The worst fault that hardware_health found, and otherwise the result of the drives' own reports.
CheckResult hardware_result(const HostVerdict& verdict);

Cells host_head();
Cells host_cells(const FleetHost& host);
/// Why the host is not qualified, and its outliers.
Cells host_findings(const FleetHost& host);

Cells path_head();
Cells path_cells(const FleetPath& path);
Cells path_findings(const FleetPath& path);

/// "This fleet is qualified: ...", with answer_text() and the reason.
std::string headline(const Fleet& fleet);

} // namespace promtact::gates::fleet
