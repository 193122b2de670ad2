// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which of one gate's runs count, by the three rules of docs/hosts/reference.md. Reads no clock and
// no file, and knows nothing about disks or machines.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/gates/network_summary.hpp>

#include "framework/record/roles_internal.hpp"

namespace promtact::gates::three_rules {

/// If no run answers the profile that is asked about, the one furthest down this list is shown.
enum class Answer : std::uint8_t {
    other_layout, // its snapshots lay elsewhere
    none,
    damaged, // it may have been a failure; any later run takes its place
    stalled, // the harmless stream had to stop
    pass,
    waived, // the user chose to do without the check
    fail,
};

/// How long and how heavy a run was. Zero where that means nothing for its gate.
struct Load {
    std::uint64_t duration_ns = 0;
    bool full_class = false;
    bool at_once = false; // the snapshots were not written as a harmless stream
    std::uint64_t snapshot_bytes = 0;
    std::uint64_t bytes = 0;
    std::uint64_t revision = 0; // of the gate
};

/// What the rules know of one result.
struct Run {
    Answer answer = Answer::none;
    Profile profile{};
    GateRole::Bound bound = GateRole::Bound::nothing;
    Load load{};
    /// The size of snapshot that a pass vouches for, or that a failure named.
    std::uint64_t safe_bytes = 0;
    std::uint64_t bytes_per_second = 0;      // 0 if the disk's speed was not measured
    std::vector<std::string> failed{};       // checks
    std::vector<std::string> skipped{};      // checks that gave no answer
    std::uint64_t own_limit_ns = UINT64_MAX; // --max-p99; of a failure, only if it missed no other
    bool partial = false; // it passed, but did not check all that a verdict needs
    bool foreign = false; // it is of the same disk, in another setup or machine
    bool present = false; // it reads a present state
};

/// Indexes into the runs.
struct Count {
    std::vector<std::size_t> standing{};   // oldest first
    std::optional<std::size_t> deciding{}; // nothing if none stands
    std::optional<std::size_t> cleared{};  // the last failure that no longer stands
};

/// Run::safe_bytes if that holds under the election timeout of `asked`; otherwise 0.
std::uint64_t safe_bytes_for(const Run& run, const Profile& asked);
/// Requires: the runs are of one gate, or of one path, and oldest first
Count count(std::span<const Run> runs, const Profile& asked);

/// The revision of a record that stands in for a result that cannot be read.
inline constexpr std::uint64_t damaged_revision = UINT32_MAX;
/// A result, or one path of it, as the rules see it.
Run run_of(const GateRecord& record, const Profile& asked);
Run run_of(const PeerSummary& path, const GateRecord& record);
/// True for a stall that release 0.7.0 only estimated. Any pass clears it, and leaves no warning.
bool is_guessed_failure(const GateRecord& record);

} // namespace promtact::gates::three_rules
