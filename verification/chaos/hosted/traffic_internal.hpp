// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the requests to a Maelstrom program cost, in messages and in time.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include <promtact/workload/call.hpp>

namespace promtact::chaos::hosted {

struct Traffic {
    std::uint64_t operations = 0;
    std::uint64_t messages = 0;                // between nodes, and to and from services
    std::vector<std::uint64_t> latencies_ns{}; // of the operations that got a reply
    std::vector<std::uint64_t> stable_ns{};

    /// As ProgramCoverage::traffic.
    [[nodiscard]] std::map<std::string, std::uint64_t> summary() const;
};

/// For each acknowledged add to a set: from its start to that of the last read that lacked it.
std::vector<std::uint64_t> stable_latencies(std::span<const workload::Call> calls);

/// The lines of a run's summary.
std::string traffic_text(const std::map<std::string, std::uint64_t>& summary);

} // namespace promtact::chaos::hosted
