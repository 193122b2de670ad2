// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Parses the text that the TLC model checker prints.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::tla {

/// What one run of TLC reported.
struct TlcReport {
    bool completed = false;                // TLC said so, and reported no violation or error
    std::vector<std::string> violations{}; // names of invariants, or "deadlock"; each once
    std::uint64_t generated = 0;
    std::uint64_t distinct = 0;
    std::uint64_t queued = 0;
    std::uint64_t depth = 0;
    std::string collision_optimistic{}; // probabilities and duration as printed; may be empty
    std::string collision_actual{};
    std::string duration{};
    std::set<std::string> goals{}; // reachability goals that the model declared
    std::set<std::string> reached{};
    std::string counterexample{};
    std::string rejected_at{};       // trace validation: the seed and event at which a run failed
    bool violated_initially = false; // TLC then prints no counts

    [[nodiscard]] bool exhaustive() const noexcept {
        return completed && queued == 0 && distinct > 0;
    }
};

/// Errors: format, quoting TLC, if it failed for a reason other than a violation or ended
/// early. Counts are never taken from progress lines.
Result<TlcReport> parse_tlc(std::string_view output);

} // namespace promtact::tla
