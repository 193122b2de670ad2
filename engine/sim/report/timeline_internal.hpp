// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run with everything that explains it: the common source of text reports and the viewer.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <promtact/sim/run.hpp>

namespace promtact::sim {

/// An engine event, or disk activity at the node `event.from`.
struct Moment {
    engine::Event event{};
    std::optional<DiskActivity> disk{};
    std::string words{};
    std::uint64_t client = 0; // of a request or an answer
    std::uint64_t operation = 0;
    Step sent{};                  // of a message
    std::uint64_t sent_after = 0; // how many moments preceded the send
    bool delayed = false;
};

/// Positions count moments from the start of the run.
struct ClientSpan {
    engine::ClientOperation request{};
    std::optional<engine::ClientAnswer> answer{};
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    Step begin_step{};
    Step end_step{};
    std::string words{}; // its label, unless the workload is the register
};

/// "step 40  node 3 state: k1=5  =>  (empty)"
struct StateLine {
    std::size_t position = 0; // index of the moment after it
    std::string text{};
};

/// What add_suspects() found. The sets hold indices of moments.
struct Suspects {
    std::set<std::size_t> messages{}; // the few that every short trace shows
    std::set<std::size_t> needed{};   // of those: the failure did not repeat without it
    std::set<std::size_t> cleared{};  // of all: the failure repeated without it
    std::vector<StateLine> states{};  // in the order of the run
    /// Of a small case: deliveries that give the same failure when all others are withheld.
    std::optional<std::set<std::size_t>> sufficient{};
};

struct Timeline {
    RunReport report{};
    std::deque<Moment> moments{}; // at most viewer_events_max, including the failure
    std::uint64_t dropped = 0;    // moments before these
    std::size_t failure_end = 0;  // moments before this index led to the failure
    std::map<std::uint64_t, ClientSpan> operations{}; // by id
    Suspects suspects{};                              // timeline_of() leaves it empty
    bool small = false; // a saved or shrunk case whose report has room for all that matters

    [[nodiscard]] bool conflicts(std::uint64_t operation) const;
};

/// Runs the case. after_step: see RunOptions. `events` gets each engine event once.
Timeline timeline_of(
    const Protocol& protocol, const Case& run,
    const std::function<void(const Session&)>& after_step = {}, EventSink* events = nullptr);

/// Where the failure happened. A history is checked after the last step, but breaks earlier.
Step failure_step(const RunReport& report);

/// "write k1 = 2", and with the answer "write k1 = 2: ok" or "read k1 = nil".
std::string label_of(const ClientSpan& span);
/// "step 12  deliver 1->3  promise ballot 6"
std::string line_of(const Moment& moment);

/// The faults that precede the failure: the latest few of each kind, so that many lost messages
/// cannot crowd out one crash.
struct Causes {
    std::vector<std::size_t> moments{}; // ascending indices
    std::size_t omitted = 0;
};
Causes causes_of(const Timeline& timeline);

} // namespace promtact::sim
