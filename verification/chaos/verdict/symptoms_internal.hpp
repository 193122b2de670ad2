// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a failed run has shown, in words that stay the same from run to run, and --accept.
#pragma once

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

struct Symptom {
    std::string title{}; // "node exit"
    std::string entry{}; // "exit main 2 panic: index N out of range"
    friend bool operator==(const Symptom&, const Symptom&) = default;
};

Symptom symptom_of(const Violation& violation);
Symptom symptom_of(const NodeExit& exit);
/// All of them, the most specific first. Empty if the run neither failed nor got stuck, or did so
/// before the workload began and violated none of its own properties.
std::vector<Symptom> symptoms_of(const Report& report);
/// Gives a run whose symptoms are all accepted the verdict that it has without them.
void excuse_symptoms(Report& report);

/// A line of an --accept file.
struct AcceptEntry {
    std::string pattern{};
    std::string place{}; // "known:3"

    [[nodiscard]] bool matches(std::string_view entry) const;
};
/// Errors: format, with the line
Result<std::vector<AcceptEntry>>
read_accept_entries(std::string_view text, const std::string& file);

} // namespace promtact::chaos
