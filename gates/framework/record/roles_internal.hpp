// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What each gate's result means for a host. The framework names gates only here.
#pragma once

#include <cstdint>
#include <string_view>

#include <promtact/gates/record.hpp>

namespace promtact::gates {

struct GateRole {
    enum class Kind : std::uint8_t {
        plain,
        volume,    // the runner's own check; every run repeats it, and records only a failure
        power_cut, // belongs to the hardware, and counts only if it passed or failed
        latency,   // its measurements are judged when they are read
        snapshot,
        log,
        health,
        hardware,       // a present state, so its newest reading decides
        device_latency, // the same as `latency`, for a device that the user named
        own_speed,      // a missed target says nothing about the host
        paths,
        own_logic,  // tests Promtact on simulated hardware, and says nothing about the host
        own_system, // tests Promtact on this kernel, which may be the cause of a failure
    };
    enum class Part : std::uint8_t { host, disk, network };
    /// Without a result, the checklist has no row, a row that is not run, or no answer.
    enum class Presence : std::uint8_t { optional, expected, required };
    /// What of its profile a recorded result depends on. Each includes those before it.
    enum class Bound : std::uint8_t { nothing, limits, system, ports };

    std::string_view id{};
    Kind kind = Kind::plain;
    Part part = Part::host;
    Presence presence = Presence::optional;
    Bound bound = Bound::nothing;
    std::string_view title{}; // of the row for the gate as a whole
    std::string_view limit = "pass";
    std::string_view how_to_run = "run promtact gates --host-only on this directory";
    std::uint64_t revision_min = 1;
};

/// In the order in which a verdict gives its reasons.
std::span<const GateRole> gate_roles();
/// A plain one for a gate that the table lacks.
const GateRole& role_of(std::string_view id);
/// Requires: the kind is not plain
std::string gate_for(GateRole::Kind kind);

/// True if a pass under `measured` implies one under `asked`.
bool profile_covers(const Profile& measured, const Profile& asked, GateRole::Bound bound);
/// True for a snapshot check whose snapshots lay elsewhere, which neither passes nor fails `asked`.
bool of_another_layout(const GateRecord& record, const Profile& asked);
/// profile_covers() for a result.
bool result_covers(const GateRecord& record, const Profile& asked);

} // namespace promtact::gates
