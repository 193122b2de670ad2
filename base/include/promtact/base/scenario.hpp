// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run as plain data: what the simulator, the kernel runner and the checker agree on. Reading it
// from JSON is the simulation harness's job; nothing here parses or decides.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/fault.hpp>
#include <promtact/base/history.hpp>
#include <promtact/base/trace_hash.hpp>
#include <promtact/base/units.hpp>

namespace promtact {

/// What the fate of a message is a function of, besides seed, purpose and link.
enum class DecisionKey : std::uint8_t {
    time_and_ordinal, // send time and ordinal on the link at that time
    index,            // index on the link: what the kernel always uses
};

/// What clients do.
struct Workload {
    std::uint32_t clients = 1;
    std::uint32_t keys = 1;
    Ppm reads{500'000};    // the rest are writes
    bool sessions = false; // requests are numbered and asked again until they are answered
    Ppm repeats{};         // that a request is sent twice at once (sessions)
    Ppm deletes{};         // that a write removes its key
    Step start{};
    Step end = end_of_run;
    /// The share of writes that are compare-and-sets. Unset: the runner's default.
    std::optional<Ppm> compare_and_sets{};
    /// The share of compare-and-sets that expect the value last seen. Unset: the runner's default.
    std::optional<Ppm> expect_seen{};
    std::string type{};        // "register", "set", ...; empty: the runner's default
    std::string consistency{}; // the isolation level of "list-append"; empty: its default
    friend bool operator==(const Workload&, const Workload&) = default;
};

/// What an operator does at a time of its own, in the protocol's words.
struct Operation {
    std::string word{};
    std::vector<NodeId> nodes{}; // whom it is about; empty: the protocol chooses
    Step start{};
    Step end = end_of_run;  // half open; tried in every step until it is taken
    Ticks every{};          // 0: once
    std::uint32_t line = 0; // in the file; 0: from nowhere
    std::uint32_t column = 0;
    friend bool operator==(const Operation& a, const Operation& b) {
        return a.word == b.word && a.nodes == b.nodes && a.start == b.start && a.end == b.end &&
               a.every == b.every;
    }
};

/// What the protocol lets a scenario decide: a name of its own and a number.
struct Setting {
    std::string name{};
    std::uint64_t value = 0;
    friend bool operator==(const Setting&, const Setting&) = default;
};

/// What the run must show, besides breaking no invariant.
struct Expectation {
    std::vector<std::string> goals{}; // sentences of goals that must be reached
    std::optional<Digest128> trace{}; // the run's trace hash
    friend bool operator==(const Expectation&, const Expectation&) = default;
};

struct Scenario {
    std::string name{};
    std::string protocol{}; // whom it is for; empty: for any
    std::uint64_t seed = 0;
    std::uint32_t nodes = 0;   // 1 .. nodes_max
    std::uint64_t steps = 0;   // at least 1
    std::uint64_t tick_ns = 0; // wall time of a step, required by the kernel runner; 0: not given
    DecisionKey key = DecisionKey::time_and_ordinal;
    Ppm drop{};
    Ticks max_delay{};
    Ppm duplicate{};
    Ticks propose_every{};        // 0: off
    Ticks restart_every{};        // 0: off
    bool crash_loses_sent = true; // with a node goes what it had sent and has not arrived
    std::optional<Workload> workload{};
    std::vector<Setting> settings{};
    std::vector<Operation> operations{}; // in file order
    std::vector<Fault> faults{};         // in file order
    Expectation expect{};
};

} // namespace promtact
