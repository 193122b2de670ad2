// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Measures where the wall time of a run goes.
#pragma once

#include <chrono>

#include <promtact/base/text/json_writer.hpp>
#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// Used by one thread at a time. A phase that is entered again, as after a new start, adds up.
class PhaseClock {
  public:
    using Phase = std::uint64_t PhaseTimes::*;

    void enter(Phase next);
    /// Includes the current phase so far.
    const PhaseTimes& read();

  private:
    PhaseTimes times_{};
    Phase phase_ = &PhaseTimes::network_ns;
    std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
};

/// The member "phases".
void write_phases(JsonWriter& json, const PhaseTimes& times);

} // namespace promtact::chaos
