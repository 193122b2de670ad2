// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run of the gates as an operator reads it: can this storage hold a consensus log?
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/gates/diagnosis.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/runner.hpp>

namespace promtact::gates {

struct StorageSummary {
    std::string target{}; // a directory, or the device named with --device
    std::string filesystem{};
    std::string device{};
    std::string io_path{};
    std::string flushes{}; // whether they reach the device, in words
    Histogram latency{};   // of durable overwrites; empty if not measured
    std::uint64_t writes_per_second = 0;
    std::optional<bool> suitable{};        // for a consensus log; nothing if the run cannot tell
    std::string reason{};                  // for `suitable`
    std::optional<CpuWait> cpu_wait{};     // nothing without scheduler statistics
    DiskMeasurement disk{};                // both write patterns, and their latency over time
    DiskVerdict speed{};                   // by pattern; says nothing about durability
    std::optional<bool> power_loss_safe{}; // nothing until a plug-pull test has passed or failed
    std::string power_loss{};              // the same in words
    /// Suitable, and the WAL works here. Only for the directory; may rest on earlier campaigns.
    std::optional<Qualification> qualification{};
    bool reason_in_checklist = false; // lines() then leaves it out
    Profile profile{};

    /// Labelled lines, the same on the terminal and in the HTML report.
    [[nodiscard]] std::vector<NamedFact> lines() const;
};

/// One for the directory, and one more if the run tested a named block device.
/// Requires: RunOutcome::verdict is set, here and for html_report()
std::vector<StorageSummary> summarize_storage(const RunOutcome& outcome);

/// What a row's remedy adds to that of its diagnosis, which may be nullptr.
std::string remedy_beyond(const Diagnosis* diagnosis, std::string remedy);
/// True if the checklist says what to do about this result, perhaps with a better remedy.
bool remedy_is_in_checklist(const GateRecord& record);

/// False for a result whose failure or error need not show in the host's verdict.
bool decides_the_verdict(const GateRecord& record);

/// One page without scripts or external resources.
std::string html_report(const RunOutcome& outcome);

} // namespace promtact::gates
