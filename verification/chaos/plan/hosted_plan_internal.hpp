// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads a scenario of the simulator as a plan for a hosted program: docs/simulate/guide.md.
#pragma once

#include <promtact/base/json_reader.hpp>
#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

/// read_plan() for a document that was parsed from `file` and then edited.
Result<Plan> plan_of(JsonValue root, const std::filesystem::path& file, JsonProblems problems = {});

/// The first step: reads cluster.speaks, and takes the fields out of `root` that chaos lacks.
void adapt_to_hosting(JsonValue& root, JsonProblems& problems, Plan& plan);
/// Sets the defaults of "cluster", once the plan has its scenario.
void apply_hosting_defaults(Plan& plan);
/// The last step, once the plan has all its faults.
void finish_hosting(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// How long a host waits for a message that a later one has overtaken; 0 if links are unordered.
std::uint64_t order_hold_ns(const Plan& plan);

} // namespace promtact::chaos
