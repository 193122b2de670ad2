// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Random faults for a real cluster, from the simulator's generator.
#pragma once

#include "schedule_internal.hpp"

namespace promtact::chaos {

struct KindWeight {
    std::string kind{};
    std::uint64_t weight = 0;
};

/// list: "crash,split=3", or empty for the usual kinds that the cluster can honour. Every weight in
/// the result is positive. Errors: invalid_argument for a listed kind that is unknown or refused
Result<std::vector<KindWeight>> choose_kinds(const ScenarioFile& file, std::string_view list);

struct DrawnFault {
    std::size_t kind = 0; // an index into the weights
    JsonValue fault{};
};

/// Appends fault number `index` of a seed, and at times a quiet period that goes with it.
/// Requires: `kinds` is from choose_kinds()
void append_fault(
    const ScenarioFile& file, const std::vector<KindWeight>& kinds, std::uint64_t seed,
    std::uint32_t index, std::vector<DrawnFault>& faults);

/// A function of its arguments. A larger `count` only appends faults, and names earlier ones.
/// Requires: `kinds` is from choose_kinds()
std::vector<DrawnFault> draw_faults(
    const ScenarioFile& file, const std::vector<KindWeight>& kinds, std::uint32_t count,
    std::uint64_t seed);

} // namespace promtact::chaos
