// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads the fields that choose a workload other than registers, those that time a fault, and
// those that a search varies.
#pragma once

#include <promtact/base/json_reader.hpp>
#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

/// The scenario without those fields, which the simulator's reader does not know.
JsonValue without_workload_type(JsonValue root);

/// Sets `plan.workload`, and the defaults that depend on it. Requires: the rest of `plan` is read
void read_workload_type(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// Sets `plan.load`. Requires: the workload and the cluster have been read
void read_load(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// Sets Cluster::alternatives. This comes before all that may use their placeholders.
void read_alternatives(const JsonValue& root, JsonProblems& problems, Plan& plan);
/// Refuses those that nothing uses. Requires: the cluster has been read
void check_alternatives(const JsonValue& root, JsonProblems& problems, const Plan& plan);

/// Gives every fault of the scenario a Timing.
/// Requires: the scenario and the cluster have been read
void read_timings(const JsonValue& root, JsonProblems& problems, Plan& plan);

} // namespace promtact::chaos
