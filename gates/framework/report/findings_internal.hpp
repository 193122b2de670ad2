// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From results to a verdict: findings.cpp makes the rows, diagnoses.cpp finds their causes, and
// host_verdict.cpp derives every answer from them.
#pragma once

#include <string>
#include <vector>

#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/standing.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "framework/record/roles_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"

namespace promtact::gates {

/// The rows of one gate's standing result, or of something that is no gate, such as the mount.
struct Finding {
    GateRole role{};
    Standing source{};
    std::vector<Check> rows{};
    std::string reason{};     // the worst of the rows, in a sentence
    bool by_the_host = false; // it failed, but only for causes that clear the disk

    [[nodiscard]] CheckResult worst() const;
};

struct HostFindings {
    std::vector<Finding> all{};
    std::vector<Diagnosis> diagnoses{};
    std::vector<PathVerdict> paths{};

    /// Requires: the kind's gate is expected or required
    [[nodiscard]] const Finding& of(GateRole::Kind kind) const;
};

HostFindings collect_findings(const RunOutcome& outcome, const StorageStack& stack);

/// A warning for each gate whose failure was cleared, until that is 30 days old. It is now `now_s`,
/// or the time of the newest result if that is later.
std::vector<Check>
cleared_failure_rows(const RunOutcome& outcome, const HostFindings& findings, std::int64_t now_s);

/// Gives each row at most one cause, whose remedy replaces its own. Changes no result.
std::vector<Diagnosis> diagnose_rows(std::span<Finding> findings, const Profile& profile);

/// What a result with measurements of latency says by itself.
DiskFinding latency_finding(const GateRecord& record, const Profile& profile);

/// The row of an answer that no measurement explains.
Check answer_row(
    std::string id, std::string title, const Assessment& assessment, std::string remedy);

/// HostVerdict::disk.
Assessment assess_disk(const HostFindings& findings);
/// The same with the campaign that it rests on, which the reason names unless it is the run's.
Qualification disk_qualification(const HostFindings& findings, const RunOutcome& outcome);

/// Whether the wait for a CPU is a large part of that pattern's delays.
bool waited_for_cpu(
    const DiskMeasurement& disk, const PatternLatency& pattern, std::uint64_t limit_ns);

} // namespace promtact::gates
