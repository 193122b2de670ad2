// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A history and its verdict as one HTML page that needs no script and no network.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/history/check.hpp>

namespace promtact::history {

// Times are on the clock of Operation::begin_ns. All strings are plain text and are escaped.

struct FaultWindow {
    std::string name{}; // short: "split 1,2 | 3,4,5"
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0; // equal to begin_ns for an instant
    std::string evidence{};   // "412 packets dropped"
};

struct LeaderChange {
    std::uint64_t time_ns = 0;
    std::string node{};     // the leader from then on; empty if there is none
    std::uint64_t term = 0; // 0 if unknown
};

/// A row of a table, or a section with its heading.
struct NamedText {
    std::string name{};
    std::string text{};
};

/// A bar on the timeline.
struct Span {
    std::string name{}; // drawn if it fits; always the tooltip
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
};

/// A row of red bars above the plots, for something that went wrong.
struct AlertRow {
    std::string label{}; // at most 9 characters
    std::vector<Span> spans{};
};

/// A section with a table, whose first row has the column names.
struct NamedTable {
    std::string name{};
    std::string note{};
    std::vector<std::vector<std::string>> rows{};
};

/// What is known about a run besides its history. Every field is optional.
struct Run {
    std::string title{};
    std::string verdict{}; // of the whole run ("pass", "fail", ...); empty: that of the history
    std::string reason{};  // shown below the verdict
    std::vector<NamedText> facts{}; // a table: seed, command, ...
    std::vector<FaultWindow> faults{};
    std::vector<LeaderChange> leaders{}; // in order of time
    std::vector<NamedText> logs{};       // collapsed sections, such as the end of each node's log
    std::vector<AlertRow> alerts{};
    std::vector<Span> phases{}; // without load, hatched so that they do not look like outages
    std::vector<NamedTable> findings{}; // shown below the timeline
    std::vector<std::string> notes{};   // paragraphs below the reason
};

/// The size of the page does not grow with the length of the history.
std::string to_html(const History& history, const Analysis& analysis, const Run& run);

} // namespace promtact::history
