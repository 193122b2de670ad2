// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A report for a terminal: what went wrong and what to do, or what a pass is worth.
#include <algorithm>
#include <map>

#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "explain/findings_internal.hpp"
#include "explain/source_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::powercut {
namespace summary {
namespace {

std::string hazards_line(const Report& report) {
    using Status = HazardRow::Status;
    constexpr std::array names{"failed: ", "warning: ", "survived: ", "not tested: "};
    std::map<std::size_t, std::vector<std::string>> groups;
    for (const Hazard hazard : all_hazards) {
        const HazardRow& row = report.hazards[row_of(hazard)];
        const std::size_t group = row.status == Status::failed     ? (row.warning ? 1 : 0)
                                  : row.status == Status::survived ? 2
                                                                   : 3;
        const bool explains = report.verdict == Verdict::pass && !row.reason.empty();
        groups[group].push_back(
            std::string(to_string(hazard)) + (explains ? " (" + row.reason + ")" : ""));
    }
    const auto text_of_group = [&](const auto& group) {
        return names.at(group.first) + strings::joined(group.second);
    };
    return labelled("hazards", {strings::joined(groups, "; ", text_of_group)});
}

std::string checked_line(const Report& report) {
    std::string notes;
    for (const auto& [warning, brief] : report.routine_warnings)
        notes += "; " + brief;
    if (!report.left_out.empty()) notes += "; left out: " + strings::joined(report.left_out);
    if (report.quick && report.states) return labelled("quick", {skipped_text(report) + notes});
    std::vector<std::string> parts;
    if (const auto& states = report.states) {
        parts.push_back(format_text("{} of {} crash states", states->checked, states->total));
        if (const std::uint64_t errors = states->syncs_failed + states->errors_injected; errors > 0)
            parts.push_back(strings::counted(errors, "I/O error"));
    }
    if (report.cuts > 0) parts.push_back(strings::counted(report.cuts, "real cut"));
    return labelled("checked", {strings::joined(parts) + notes});
}

std::string more_line(std::uint64_t causes) {
    const std::string counted = causes == 0 ? "" : strings::counted(causes, "more cause") + " and ";
    return labelled("more", {"--verbose shows " + counted + "the details"});
}

std::string pass_text(const Report& report) {
    std::string text =
        "pass: " + report.reason + "\n" + hazards_line(report) + checked_line(report);
    if (!report.checker_files.empty())
        text += labelled("checker", {"its files are in " + report.checker_files.string()});
    for (const std::string& warning : report.warnings) {
        const auto is_it = [&](const auto& routine) { return routine.first == warning; };
        if (std::ranges::none_of(report.routine_warnings, is_it))
            text += "warning: " + warning + "\n";
    }
    return text;
}

// A name from the program may have line breaks.
std::string row(std::string_view label, std::string value) {
    std::ranges::replace(value, '\n', ' ');
    return labelled(label, {value});
}

std::string failure_text(const Report& report) {
    const Finding& cause = report.causes[0];
    const std::vector<std::string> source = source_text(cause);
    std::string text = format_text("{}: {}\n", to_string(report.verdict), report.reason);
    text += row("cause", cause.explanation) + row("harm", harm_text(cause));
    text += row("source", source.empty() ? "" : source[0]) + row("remedy", cause.remedy);
    text += row("confirmed", confirmation_text(cause));
    const std::string_view output = strings::trimmed(cause.output, "\r\n");
    text += row("output", std::string(output.substr(output.rfind('\n') + 1)));
    const std::span<const RenamedEntry> renamed = report.renamed_entries;
    text += renamed_text(renamed.first(std::min<std::size_t>(renamed.size(), 1)));
    text += hazards_line(report);
    for (const Untested& one : report.untested)
        text += row("untested", one.reason);
    for (const std::string& warning : report.warnings)
        text += "warning: " + warning + "\n";
    return text + more_line(count_distinct_causes(report) - 1);
}

} // namespace
} // namespace summary

std::string to_summary(const Report& report) {
    if (report.verdict == Verdict::pass) return summary::pass_text(report);
    const bool failed = report.verdict == Verdict::fail || report.verdict == Verdict::stuck;
    // A real cut without a matching cause has only its own description.
    const bool explained =
        !report.causes.empty() && (!report.failure || !report.causes[0].confirmed_on.empty());
    return failed && explained ? summary::failure_text(report) : to_text(report);
}

} // namespace promtact::powercut
