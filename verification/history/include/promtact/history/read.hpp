// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads Jepsen histories: EDN, JSON and log lines. docs/HISTORIES.md describes the formats.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/history/history.hpp>
#include <promtact/history/report.hpp>

namespace promtact::history {

/// What is not set follows from the file.
struct ReadOptions {
    std::optional<Model> model{};
    std::optional<std::string> initial{}; // "nil" means absent
    std::optional<bool> nil_reads_match_any{};
    std::optional<bool> failed_cas_is_mismatch{}; // for a failed cas that names no error
};

struct HistoryFile {
    History history{};
    std::vector<FaultWindow> faults{}; // from the events of the nemesis
    /// The file is in Knossos' format, and the options say nothing about the initial value.
    bool may_follow_knossos = false;
};

/// Errors: format, as "NAME:LINE: cause".
Result<HistoryFile>
read_history(std::string text, std::string_view name, const ReadOptions& options = {});

/// As check(). If a file in Knossos' format is linearizable only when the register starts at 0,
/// sets that initial value in `file.history` and reports the conflict that it hides as a warning.
Analysis check_file(HistoryFile& file, const lin::CheckOptions& options = {});

} // namespace promtact::history
