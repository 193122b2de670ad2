// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What `promtact gates` prints.
#pragma once

#include <cstdio>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/gate.hpp>
#include <promtact/gates/host_verdict.hpp>
#include <promtact/gates/record.hpp>
#include <promtact/gates/runner.hpp>

namespace promtact::harness {

/// Writes and flushes. Returns false if either fails, which run_umbrella() reports for stdout too.
inline bool print_text(const std::string& text, std::FILE* stream = stdout) {
    return std::fputs(text.c_str(), stream) >= 0 && std::fflush(stream) == 0;
}

inline Error bad_flag(const std::string& text) {
    return {Errc::invalid_argument, 0, text};
}

/// "PASS  direct_wal  1,000 records replayed bit-exact  412 ms"; reason and remedy follow on lines
/// of their own unless it passed or the checklist will give them.
std::string gate_line(const gates::GateRecord& record, std::size_t id_width, bool coloured);

/// How to print the summary of a run.
struct SummaryOptions {
    bool dirty = false;
    bool verbose = false;    // otherwise only what needs attention, and the main measurements
    std::string root_command{};                // repeats the run under sudo
};
/// The checks, the storage and network summaries, the count of gates, where the results are,
/// what needs attention or was not run, and the verdict as the last line.
std::string outcome_summary(const gates::RunOutcome& outcome, const SummaryOptions& options);
std::string outcome_json(const gates::RunOutcome& outcome, bool dirty, int exit_code);

/// gates::default_storage_directory(), with a note on stderr if that is not the current directory.
std::filesystem::path default_directory(std::string_view command);

std::string catalog_table(std::span<const gates::GateEntry> catalog);
std::string catalog_json(std::span<const gates::GateEntry> catalog);

/// The newest result in which a gate's control was observed.
struct SeenControl {
    std::string host{};
    std::string campaign{};
    gates::GateRecord record{};
};
std::string explanation(const gates::GateInfo& info, const std::optional<SeenControl>& seen);

std::size_t longest_id(const std::vector<const gates::GateEntry*>& plan);

} // namespace promtact::harness
