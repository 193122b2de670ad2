// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks a history for linearizability and explains a violation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <promtact/base/text/json_writer.hpp>
#include <promtact/history/history.hpp>
#include <promtact/lin/check.hpp>

namespace promtact::history {

/// What a verdict rests on.
struct Coverage {
    /// Operations whose result depends on the state: reads, cas and lock operations that completed.
    std::uint64_t results = 0;
    std::uint64_t keys = 0;    // that have a result
    std::uint64_t updates = 0; // acknowledged
    /// Those that began after the last result of their key, so that their loss would not show.
    std::uint64_t unread_updates = 0;
};

struct Analysis {
    lin::Verdict verdict = lin::Verdict::vacuous;
    Counts counts{};
    std::string key{}; // that has the violation, or that could not be decided
    /// One line, safe to print. For a violation: "client 2 read k1 = 2 at 1.204 s; client 3 then
    /// read k1 = 0 at 1.310 s".
    std::string summary{};
    /// The operations that conflict, as ascending indices into History::operations.
    std::vector<std::size_t> conflict{};
    std::string warning{}; // caveats to the verdict, one on each line; usually empty
    Coverage coverage{};
};

/// A history without a result is vacuous, unless `options.answered_min` is 0.
Analysis check(const History& history, const lin::CheckOptions& options = {});

/// The verdict, the counts and a table of the conflicting operations. Ends in a newline.
std::string to_text(const History& history, const Analysis& analysis);

/// Adds verdict, summary, model, operations{}, covered{}, key and conflict[] to the open object.
void write_json(JsonWriter& json, const History& history, const Analysis& analysis);

} // namespace promtact::history
