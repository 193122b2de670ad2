// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The outputs of a watch. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "outages_internal.hpp"

namespace promtact::gates::stalls {

/// By Assessment::Outcome.
inline constexpr std::array outcome_names{"pass", "fail", "vacuous", "unsupported"};
inline constexpr std::array outcome_exits{0, 1, 1, 77};

struct Watched {
    DiskUser server{};
    std::int64_t started = 0; // Unix seconds
    Circumstances known{};
    const Ledger& ledger;
    Assessment assessment{};
    std::string cgroup{}; // that selected the server
    std::string profile{};
    const ProbeTotals* probe = nullptr;
};

/// What can keep a client waiting although the watch passes.
inline constexpr std::array blind_spots{
    "a lock or a queue inside the program", "its own computing", "the network", "other servers"};

/// The first row is the head.
using Cells = std::vector<std::vector<std::string>>;
Cells sync_cells(const Ledger& ledger);
Cells wait_cells(const Ledger& ledger);
/// Time, duration, call and cause.
std::vector<std::string> stall_cells(const Stall& stall, std::int64_t started);
/// Time, duration, the probe's failure, and what the server did.
std::vector<std::string> outage_cells(const Outage& outage, std::int64_t started);
/// The longest.
Cells outage_table(const Watched& watched);
std::string server_text(const DiskUser& main, const std::string& cgroup);
/// Empty unless the watch passed.
std::string blind_spots_text(const Watched& watched);
std::string headline(const Watched& watched);

std::string summary_text(const Watched& watched);
std::string summary_json(const Watched& watched);
std::string summary_page(const Watched& watched);

/// What a scrape shows beside the ledger.
struct Gauges {
    const Circumstances& known;
    std::uint64_t untimed_calls = 0;
    std::uint64_t unfinished_ns = 0;
    const ProbeTotals* probe = nullptr;
    std::uint64_t outage_ns = 0;
    Split hang_ns{}; // of the longest hangs in progress
};
/// In Prometheus's text format. No label holds a name from the host, so their number is fixed.
std::string metrics_text(const Ledger& ledger, const Gauges& gauges);

} // namespace promtact::gates::stalls
