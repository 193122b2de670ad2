// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Requests and greetings whose answer follows from a server's status alone, and that have no
// effect.
#pragma once

#include <cstdint>
#include <map>

#include "sim/process.hpp"

namespace promtact::service_sim {

/// Tries one that is drawn. `quotas` has what each member can store, if it is limited.
void probe(
    const World& world, Process& server, const std::map<std::uint64_t, std::uint64_t>& quotas,
    Draws& draws);

} // namespace promtact::service_sim
