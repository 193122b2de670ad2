// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of crash_of() for the states that a kill or a failed sync leaves.
#pragma once

#include <promtact/crash_model/candidates.hpp>

namespace promtact::crash_model {

Crash killed_write(const Model& model, const Candidate& candidate, std::uint64_t draw);
Crash dropped_by_sync(const Model& model, const Candidate& candidate);

} // namespace promtact::crash_model
