// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include "phases_internal.hpp"

namespace promtact::chaos {

void PhaseClock::enter(Phase next) {
    read();
    phase_ = next;
}

const PhaseTimes& PhaseClock::read() {
    const auto now = std::chrono::steady_clock::now();
    const std::chrono::nanoseconds spent = now - std::exchange(since_, now);
    times_.*phase_ += static_cast<std::uint64_t>(spent.count());
    return times_;
}

void write_phases(JsonWriter& json, const PhaseTimes& times) {
    json.object("phases");
    json.field("network_ns", times.network_ns);
    json.field("machines_ns", times.machines_ns);
    json.field("startup_ns", times.startup_ns);
    json.field("workload_ns", times.workload_ns);
    json.field("recovery_ns", times.recovery_ns);
    json.field("read_back_ns", times.read_back_ns);
    json.field("check_ns", times.check_ns);
    json.field("teardown_ns", times.teardown_ns);
    json.end();
}

} // namespace promtact::chaos
