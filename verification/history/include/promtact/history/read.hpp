// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads Jepsen histories: EDN, JSON and log lines. docs/reference/histories.md describes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/history/history.hpp>
#include <promtact/history/report.hpp>

namespace promtact::history {

/// What gives the real-time order of the events.
enum class Order : std::uint8_t { file, time };

/// What is not set follows from the file.
struct ReadOptions {
    std::optional<Model> model{};
    std::optional<std::string> initial{}; // "nil" means absent
    std::optional<bool> nil_reads_match_any{};
    std::optional<bool> failed_cas_is_mismatch{}; // for a failed cas that names no error
    bool typed_values = false;                    // 1, "1" and :1 are different values and keys
    std::optional<Order> order{};                 // unset: both must give the same verdict
};

/// A literal is a number, a boolean or a collection.
enum class ValueType : std::uint8_t { nil, literal, keyword, string };

/// What a file says about an operation beyond its Operation.
struct Spelling {
    ValueType key = ValueType::nil;
    ValueType value = ValueType::nil;
    ValueType expected = ValueType::nil;
    bool unexplained = false; // a failed cas that names no error
};

/// The positions of an operation's events when all events are sorted by time.
struct Interval {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
};

struct HistoryFile {
    History history{};
    std::vector<FaultWindow> faults{}; // from the events of the nemesis
    std::string name{};
    ReadOptions options{};
    std::vector<std::string> warnings{}; // about what was skipped
    std::vector<Spelling> spellings{};   // by operation
    /// Set only if the times contradict the file's order and no option chooses between them.
    std::vector<Interval> by_time{}; // by operation
    std::uint64_t contradiction_line = 0;
};

/// Errors: format, as "NAME:LINE: cause".
Result<HistoryFile>
read_history(std::string text, std::string_view name, const ReadOptions& options = {});

/// As check(), and warns if another reading of the file would change the verdict.
/// Errors: format, if the verdict depends on whether the times or the file's order are right.
Result<Analysis> decide_file(const HistoryFile& file, const lin::CheckOptions& options = {});

} // namespace promtact::history
