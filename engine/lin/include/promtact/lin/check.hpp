// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether a history could have come from one store that does one operation at a time.
// Sources: Wing and Gong, Testing and Verifying Concurrent Objects (1993); Lowe, Testing for
// Linearizability (2017): the search remembers (operations done, state); a history is judged key by
// key (Herlihy and Wing 1990, locality).
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include <promtact/lin/history.hpp>

namespace promtact::lin {

enum class Verdict : std::uint8_t {
    linearizable,
    violation,
    vacuous,          // too few operations were answered to mean anything
    budget_exhausted, // the search was cut off: nothing is known
};
std::string_view to_string(Verdict verdict) noexcept;

struct CheckOptions {
    std::uint64_t states_max = 10'000'000; // visited over all keys
    /// At operations that might come next: a measure of time, some nanoseconds each.
    std::uint64_t looks_max = 1'000'000'000;
    std::size_t answered_min = 1; // below, the history is vacuous
    /// Asked now and then, some hundred times a second: true cuts the search off.
    std::function<bool()> give_up{};
};

} // namespace promtact::lin
