// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs gates: in order of what they require, needs first, then the negative control, then the
// body, each in a process of its own; one file per gate, one campaign per run.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/gates/gate.hpp>
#include <promtact/gates/host_facts.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/record.hpp>
#include <promtact/gates/run_summary.hpp>
#include <promtact/gates/storage_stack.hpp>

namespace promtact::gates {

/// Told what happens, while it happens. Called from the runner's thread.
class RunnerObserver {
  public:
    RunnerObserver() = default;
    RunnerObserver(const RunnerObserver&) = delete;
    RunnerObserver& operator=(const RunnerObserver&) = delete;
    virtual ~RunnerObserver() = default;
    /// phase: "control", "body"
    virtual void step(
        const GateInfo& gate, std::string_view phase, std::string_view what, std::size_t done,
        std::size_t total) = 0;
    virtual void finished(const GateRecord& record) = 0;
};

/// No quick campaign takes longer, ever: what is left of it bounds each body, and a gate that would
/// begin later ends in error.
inline constexpr std::chrono::minutes quick_campaign_max{3};

struct RunnerConfig {
    std::span<const GateEntry> catalog{};
    /// Ids to run; empty: every gate of the class. What they require is run, too.
    std::vector<std::string> selected{};
    GateClass gate_class = GateClass::quick;
    std::chrono::nanoseconds limit = quick_campaign_max; // for all gates together
    GateOptions options{}; // directory empty: a folder inside the campaign's temporary directory
    std::filesystem::path hosts{}; // results/hosts
    std::string host{};            // empty: default_host_name()
    RunRecord run{};               // commit, dirty, command and build; the rest is filled in
    bool html_report = false;      // also write report.html into the campaign
    std::vector<std::filesystem::path> results{}; // searched for earlier results, besides `hosts`
    std::vector<std::string> waived{}; // ids of checks
    std::string command{};             // RunSummary::command
    std::string path_command{};        // RunSummary::path_command
};

/// What the operator chose, as far as the verdict depends on it.
struct RunSettings {
    std::chrono::nanoseconds duration{};
    GateClass gate_class = GateClass::quick;
    std::vector<std::string> waived{};
    std::string command{};
    std::string path_command{};
    std::vector<std::string> peers{}; // their addresses, which no result has if none answered
};

struct RunOutcome {
    std::filesystem::path campaign{};
    std::string host{};
    std::vector<GateRecord> records{}; // in run order
    int stopped_by = 0;                // signal that ended the run early; then nothing was written
    HostFacts facts{};
    std::filesystem::path directory{}; // that the storage gates tested
    Profile profile{};
    Place place{};
    StorageStack storage{}; // below `directory`
    RunSettings settings{};
    /// The plug-pull test that counts. A pass answers this run's check of flushes that nothing
    /// counts.
    std::optional<GateRecord> power_cut{};
    /// For a run without durable_write_file, that of the verdict that counts. Timeouts are advised
    /// from it.
    std::optional<GateRecord> earlier_writes{};
    HostVerdict verdict{}; // to report: the run's own, and any failure that it did not replace
    HostVerdict current{}; // what the probe and the server now answer; see current_verdict()
};

/// The gates to run, in order. Errors: invalid_argument for a name the catalog lacks (lists those
/// it has). Requires: the catalog names each gate after the ones it requires
Result<std::vector<const GateEntry*>> plan_gates(
    std::span<const GateEntry> catalog, const std::vector<std::string>& selected,
    GateClass gate_class);

/// Runs the plan and writes the campaign. SIGINT, SIGTERM and SIGHUP end it cleanly: the running
/// body is killed, nothing stays behind. Errors: those of CampaignWriter and the directory.
Result<RunOutcome> run_gates(const RunnerConfig& config, RunnerObserver& observer);

/// A failed report, with its row and diagnosis, if no file can be made in an existing directory.
/// run_gates() records it as the result `writable_volume`.
/// any_user: a permission that this user lacks is no defect.
std::optional<GateReport>
find_volume_defect(const std::filesystem::path& directory, bool any_user = false);

/// What a gate needs and this host or process lacks.
struct MissingNeed {
    Error error{};        // unsupported or denied, naming the thing
    std::string remedy{}; // what the operator can do about it
};

/// Empty when all is there. An unknown Kconfig value is not held against the host.
std::vector<MissingNeed> missing_needs(const GateInfo& info);

/// The verdict of a gate that ended with this error: unsupported, denied or error.
Verdict verdict_of(const Error& error) noexcept;

/// Why a gate cannot start, as its verdict, reason and remedy; nothing if it can. The runner and
/// `promtact probe` share this decision. Requires: `earlier` has the gates that `info` requires
std::optional<GateReport> find_obstacle(
    const GateInfo& info, const GateOptions& options, std::span<const GateRecord> earlier);

} // namespace promtact::gates
