// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run of the gates as an operator reads it: can this storage hold a consensus log?
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/gates/runner.hpp>

namespace promtact::gates {

/// etcd's guidance for the 99th percentile of fdatasync on its log.
inline constexpr std::uint64_t consensus_p99_ns = 10'000'000;

/// How long durable writes waited for a CPU rather than for the disk.
struct CpuWait {
    std::uint64_t p99_ns = 0;
    std::uint64_t p99_without_ns = 0; // of each write's latency minus its wait

    /// A clause to append to "p99 is over the limit"; empty if the wait is negligible.
    [[nodiscard]] std::string explain(std::uint64_t limit_ns) const;
};

struct StorageSummary {
    std::string target{}; // a directory, or the device named with --device
    std::string filesystem{};
    std::string device{};
    std::string io_path{};
    std::string flushes{}; // whether they reach the device, in words
    Histogram latency{};   // of durable writes; empty if not measured
    std::uint64_t writes_per_second = 0;
    std::optional<bool> suitable{};    // for a consensus log; nothing if the run cannot tell
    std::string reason{};              // for `suitable`
    std::optional<CpuWait> cpu_wait{}; // nothing without scheduler statistics

    /// Labelled lines, the same on the terminal and in the HTML report.
    [[nodiscard]] std::vector<NamedFact> lines() const;
};

/// One for the directory, and one more if the run tested a named block device.
std::vector<StorageSummary> summarize_storage(const RunOutcome& outcome);

/// One page without scripts or external resources.
std::string html_report(const RunOutcome& outcome);

} // namespace promtact::gates
