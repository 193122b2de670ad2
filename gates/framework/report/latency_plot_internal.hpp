// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>
#include <string_view>

#include <promtact/gates/disk_verdict.hpp>

namespace promtact::gates {

/// An SVG element for report.html: p50, p99 and maximum per interval, with both limits drawn in.
/// Empty if the pattern has no series.
std::string latency_plot(
    const DiskMeasurement& disk, const PatternLatency& pattern, std::string_view title,
    const Profile& profile);

} // namespace promtact::gates
