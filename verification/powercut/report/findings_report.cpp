// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/markup.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "explain/findings_internal.hpp"
#include "explain/source_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::powercut {
namespace {

constexpr std::array<ReportName, 6> phase_names{{
    {"run", "under load"},
    {"first_start", "in the first start"},
    {"recovery", "during recovery"},
    {"after_kill", "after SIGKILL and a restart"},
    {"after_failed_sync", "after a failed sync"},
    {"after_io_error", "after an I/O error"},
}};
constexpr std::array<ReportName, 4> harm_names{{
    {"destroyed", "earlier data is destroyed, or a file or the store is unusable"},
    {"lost", "an acknowledged change is lost"},
    {"leftover", "only a leftover; nothing is lost"},
    {"unusable", "the store is unusable before it ever held data"},
}};
constexpr std::array<ReportName, 3> status_names{
    {{"not_tested", "not tested"}, {"survived", "survived"}, {"failed", "failed"}}};

std::string row_text(const HazardRow& row) {
    using Status = HazardRow::Status;
    std::vector<std::string> notes;
    if (row.harm) notes.emplace_back(harm_names[static_cast<std::size_t>(*row.harm)].phrase);
    if (row.status == Status::failed) {
        notes.emplace_back(row.confirmed ? "confirmed" : "in the model");
    } else if (row.checks > 0) {
        notes.push_back(
            (row.status == Status::survived ? "" : "undecided after ") +
            strings::counted(row.checks, "check"));
    }
    if (row.model_harm)
        notes.push_back("only in the model, " + harm_text({.harm = *row.model_harm}));
    if (row.warning) notes.emplace_back("does not fail the run");
    if (!row.reason.empty()) notes.push_back(row.reason);
    if (row.accepted) notes.emplace_back("has accepted causes");
    if (row.chosen) notes.emplace_back("required");
    return std::string(
        strings::trimmed(format_text(
            "{:12}{}",
            row.warning ? "warning" : status_names[static_cast<std::size_t>(row.status)].phrase,
            strings::joined(notes, "; "))));
}

std::string row_html(std::string_view name, const std::string& value) {
    if (value.empty()) return "";
    return "<tr>" + markup::element("th", name) + markup::element("td", value) + "</tr>";
}

std::string finding_html(const Finding& finding, std::size_t number) {
    using markup::element;
    constexpr std::array<std::string_view, 6> classes{"",        "lost",  "blamed",
                                                      "witness", "crash", "later"};
    std::string html = element("h2", format_text("Cause {}: {}", number, finding.explanation));
    html += "<table>";
    for (const auto& [name, value] :
         {std::pair{"Harm", harm_text(finding)},
          {"Hazard", hazard_text(finding)},
          {"Remedy", finding.remedy},
          {"Process", finding.process},
          {"Source", strings::joined(source_text(finding), "\n")},
          {"Crash", crash_text(finding)},
          {"Symptom", finding.symptom},
          {"Confirmed", confirmation_text(finding)},
          {"Accept", finding.signature},
          {"Replay", replay_command(finding.directory)}}) {
        html += row_html(name, value);
    }
    html += "</table>" + (finding.output.empty() ? "" : element("pre", finding.output));
    html += "<div class=\"scroll\"><table class=\"timeline\"><tr><th>Event</th><th>Process</th>"
            "<th>Call</th><th>After the crash</th></tr>";
    for (const Event& event : finding.timeline) {
        const bool gap = event.number == 0 && event.role == Event::Role::plain;
        html += format_text(
            "<tr class=\"{}\">{}{}{}{}</tr>\n",
            gap ? "later" : classes[static_cast<std::size_t>(event.role)],
            element("td", event.number == 0 ? "" : std::to_string(event.number)),
            element("td", event.process), element("td", event.call, "call"),
            element("td", event.fate));
    }
    return html + "</table></div>";
}

void write_findings(JsonWriter& json, std::string_view name, const std::vector<Finding>& findings) {
    json.array(name);
    for (const Finding& finding : findings) {
        json.object_item();
        json.field("kind", finding.kind);
        json.field("harm", to_string(finding.harm));
        json.field("hazard", hazard_text(finding));
        json.strings("hazards", names_of(finding.hazards));
        json.field("error", finding.error);
        json.field("accept", finding.signature);
        json.field("phase", to_string(finding.phase));
        json.field("process", finding.process);
        json.field("call", finding.call);
        json.field("file", finding.file);
        write_source(json, finding);
        json.field("explanation", finding.explanation);
        json.field("remedy", finding.remedy);
        json.strings("lost", finding.lost);
        json.strings("confirmed_on", names_of(finding.confirmed_on));
        json.field("confirmed_by_program", finding.confirmed_by_program);
        json.field_bool("self_inflicted", finding.self_inflicted);
        json.strings("not_confirmed_on", names_of(finding.not_confirmed_on));
        json.field("symptom", finding.symptom);
        json.field("output", finding.output);
        json.array("other_tears");
        for (const OtherTear& tear : finding.other_tears) {
            json.object_item();
            json.field("loss", tear.loss);
            json.field("output", tear.output);
            json.end();
        }
        json.end();
        json.field_bool("matches_cut", finding.matches_cut);
        json.field_bool("after_restart", finding.after_restart);
        json.field("run", finding.run);
        json.field("acknowledged", finding.acknowledged);
        if (!finding.directory.empty()) json.field("directory", finding.directory.string());
        json.end();
    }
    json.end();
}

std::string recorded_text(const StateCounts& states) {
    std::string text = format_text(
        "recorded      {} and {}", strings::counted(states.operations, "file operation"),
        strings::counted(states.lines, "acknowledgement"));
    if (states.long_run_lines > 0) {
        text += format_text(
            "\nlong run      {} and {} KiB written, with {} checked in rare work",
            strings::counted(states.long_run_lines, "acknowledgement"),
            states.long_run_bytes / 1024, strings::counted(states.long_run_states, "state"));
    }
    return text +
           (states.writer_stopped ? "; what the writer does later needs a longer --load\n" : "\n");
}

std::string turnover_text(const StateCounts& states) {
    if (states.rotated.empty() && states.replaced.empty() && states.removed.empty())
        return "files         none was rotated, replaced or removed, so no such work was tested\n";
    const auto some = [](std::span<const std::string> names) -> std::string {
        constexpr std::size_t shown = 3;
        if (names.size() <= shown) return names.empty() ? "none" : strings::joined(names);
        return format_text(
            "{} and {} more", strings::joined(names.first(shown)), names.size() - shown);
    };
    return format_text(
        "files         rotated: {}; replaced: {}; removed: {}\n", some(states.rotated),
        some(states.replaced), some(states.removed));
}

} // namespace

std::string_view to_string(Harm harm) noexcept {
    return harm_names[static_cast<std::size_t>(harm)].key;
}

std::string_view to_string(Phase phase) noexcept {
    return phase_names[static_cast<std::size_t>(phase)].key;
}

std::string_view to_string(Hazard hazard) noexcept {
    return std::array{"kill", "full-disk", "power-cut", "disk-errors", "posix"}[row_of(hazard)];
}

std::string harm_text(const Finding& finding) {
    return std::string(harm_names[static_cast<std::size_t>(finding.harm)].phrase);
}

std::string replay_command(const std::filesystem::path& directory) {
    return directory.empty() ? "" : "promtact powercut --recheck " + shell_word(directory.string());
}

std::string_view phrase_of(Phase phase) {
    return phase_names[static_cast<std::size_t>(phase)].phrase;
}

std::string crash_text(const Finding& finding) {
    if (finding.kind == to_string(crash_model::CauseKind::io_error)) return "none is needed";
    if (finding.run == 0 && finding.phase == Phase::run)
        return finding.acknowledged == 0 ? "while the command ran" : "after the command had ended";
    return format_text(
        "{}, with {} acknowledged{}", phrase_of(finding.phase),
        strings::counted(finding.acknowledged, "line"),
        finding.after_restart ? "; then the writer was restarted" : "");
}

std::string hazard_text(const Finding& finding) {
    return std::string(finding.hazards.empty() ? "" : to_string(*finding.hazards.begin()));
}

std::string hazards_text(const Report& report) {
    std::string text;
    for (const Hazard hazard : all_hazards) {
        text +=
            format_text("{:14}{}\n", to_string(hazard), row_text(report.hazards[row_of(hazard)]));
    }
    return text;
}

std::string skipped_text(const Report& report) {
    if (!report.quick || !report.states) return "";
    const StateCounts& states = *report.states;
    const std::uint64_t errors = states.syncs_to_fail + states.errors_to_inject;
    std::vector<std::string> parts;
    if (states.groups_checked < states.groups) {
        parts.push_back(format_text(
            "{} of {} kinds of crash", states.groups - states.groups_checked, states.groups));
    } else if (states.checked < states.total) {
        parts.push_back(
            format_text("{} of {} states", states.total - states.checked, states.total));
    }
    if (const std::uint64_t done = states.syncs_failed + states.errors_injected; done < errors)
        parts.push_back(format_text("{} of {} I/O errors", errors - done, errors));
    if (states.writer_stopped)
        parts.push_back(format_text("the writer's work after line {}", states.lines));
    return "skipped " + (parts.empty() ? "nothing" : strings::joined(parts));
}

std::string gaps_text(const Report& report) {
    std::string text;
    for (const Gap& gap : report.not_reached) {
        text += format_text(
            "{:14}{}, {}: ", text.empty() ? "not reached" : "", to_string(gap.hazard),
            phrase_of(gap.phase));
        text += gap.total == 0
                    ? "the writer was never restarted"
                    : format_text("{} of {}", gap.missed, strings::counted(gap.total, "case"));
        text += (gap.calls.empty() ? "" : ", such as " + gap.calls[0]) + "\n";
    }
    return text;
}

void write_hazards(JsonWriter& json, const Report& report) {
    json.object("hazards");
    for (const Hazard hazard : all_hazards) {
        const HazardRow& row = report.hazards[row_of(hazard)];
        json.object(to_string(hazard));
        json.field("result", status_names[static_cast<std::size_t>(row.status)].key);
        if (row.harm) json.field("harm", to_string(*row.harm));
        if (row.model_harm) json.field("model_harm", to_string(*row.model_harm));
        if (!row.reason.empty()) json.field("reason", row.reason);
        json.field("checks", row.checks);
        json.field_bool("chosen", row.chosen);
        json.field_bool("confirmed", row.confirmed);
        json.field_bool("accepted", row.accepted);
        json.field_bool("warning", row.warning);
        json.end();
    }
    json.end();
    json.array("not_reached");
    for (const Gap& gap : report.not_reached) {
        json.object_item();
        json.field("hazard", to_string(gap.hazard));
        json.field("phase", to_string(gap.phase));
        json.field("missed", gap.missed);
        json.field("total", gap.total);
        json.strings("calls", gap.calls);
        json.end();
    }
    json.end();
}

std::string confirmation_text(const Finding& finding) {
    const std::string on = strings::joined(names_of(finding.confirmed_on));
    std::vector<std::string> missed;
    for (const block::FileSystem kind : finding.not_confirmed_on) {
        std::string text(to_string(kind));
        if (missed.size() < finding.tries.size()) {
            const std::uint64_t tries = finding.tries[missed.size()];
            text += format_text(" in {} {}", tries, tries == 1 ? "try" : "tries");
        }
        missed.push_back(std::move(text));
    }
    const std::string not_on = strings::joined(missed);
    if (!on.empty()) {
        const bool full =
            finding.phase == Phase::after_io_error && finding.hazards.contains(Hazard::full_disk);
        return "on " + on + (full ? ", filled up" : "") +
               (finding.confirmed_by_program ? ", with the program itself" : "") +
               (not_on.empty() ? "" : "; not seen on " + not_on);
    }
    if (finding.self_inflicted) {
        return "not needed: the program itself did this after the failed call" +
               (not_on.empty() ? "" : "; not seen on " + not_on);
    }
    if (finding.matches_cut) return "no; it is a guess from the files that the failing cut changed";
    if (sandbox::is_rootless()) return "not tried on a real file system, which needs root";
    if (not_on.empty()) return "not tried on a real file system";
    if (finding.hazards != std::set{Hazard::posix})
        return "no: not seen on " + not_on + ". The rules of Linux file systems allow it";
    return "no: not seen on " + not_on + ". POSIX allows it, so it is a portability risk at least";
}

std::string states_text(const StateCounts& states, bool brief) {
    std::vector<std::string> phases;
    for (std::size_t i = 0; i < states.by_phase.size(); ++i) {
        if (states.by_phase[i] > 0)
            phases.push_back(format_text("{} {}", states.by_phase[i], phase_names[i].phrase));
    }
    std::string syncs;
    if (states.syncs_to_fail > 0) {
        syncs = format_text(
            "failed syncs  {} of {} were made to return EIO\n", states.syncs_failed,
            states.syncs_to_fail);
    }
    if (states.errors_to_inject > 0) {
        syncs += format_text(
            "I/O errors    {} of {} were injected\n", states.errors_injected,
            states.errors_to_inject);
    }
    const std::string checked = format_text(
        "states        {} of {} checked, covering {} of {} kinds of crash\n", states.checked,
        states.total, states.groups_checked, states.groups);
    std::string text = recorded_text(states) + (brief ? "" : turnover_text(states));
    if (states.total > 0) text += checked;
    if (brief) return text;
    if (!phases.empty()) text += "              " + strings::joined(phases) + "\n";
    if (states.reused_checks == 0) return text + syncs;
    return format_text(
        "{}{}skipped       {} of files that the checker had already accepted\n", text, syncs,
        strings::counted(states.reused_checks, "check"));
}

void write_search(JsonWriter& json, const Report& report) {
    if (!report.states) return;
    const StateCounts& states = *report.states;
    json.object("states");
    json.field("checked", states.checked);
    json.field("total", states.total);
    json.field("groups_checked", states.groups_checked);
    json.field("groups", states.groups);
    json.field("operations", states.operations);
    json.field("lines", states.lines);
    json.field_bool("writer_stopped", states.writer_stopped);
    json.field("syncs_failed", states.syncs_failed);
    json.field("syncs_to_fail", states.syncs_to_fail);
    json.field("errors_injected", states.errors_injected);
    json.field("errors_to_inject", states.errors_to_inject);
    json.field("long_run_lines", states.long_run_lines);
    json.field("long_run_bytes", states.long_run_bytes);
    json.field("long_run_states", states.long_run_states);
    json.strings("rotated", states.rotated);
    json.strings("replaced", states.replaced);
    json.strings("removed", states.removed);
    json.field("reused_checks", states.reused_checks);
    json.field("jobs", states.jobs);
    json.field("duration_ns", states.duration_ns);
    json.object("by_phase");
    for (std::size_t i = 0; i < states.by_phase.size(); ++i)
        json.field(phase_names[i].key, states.by_phase[i]);
    json.end();
    json.end();
    json.field("replayed_cuts", report.replayed_cuts);
    write_findings(json, "causes", report.causes);
    write_findings(json, "risks", report.risks);
    write_findings(json, "accepted", report.accepted);
    json.strings("stale_entries", report.stale_entries);
    json.strings("new_entries", report.new_entries);
    json.array("renamed_entries");
    for (const RenamedEntry& one : report.renamed_entries) {
        json.object_item();
        json.field("place", one.place);
        json.field("entry", one.entry);
        json.field("replacement", one.replacement);
        json.end();
    }
    json.end();
    if (report.failure || report.causes.empty()) return;
    const Finding& first = report.causes[0];
    json.object("failure");
    json.field("cut", std::uint64_t{0});
    json.field("run", first.run);
    json.field("fs", "posix");
    json.field("acknowledged", first.acknowledged);
    json.field("command", first.command);
    json.field_bool("checked", !first.after_restart);
    json.field("output", first.output);
    json.field_bool("output_shortened", first.output_shortened);
    if (!first.directory.empty()) {
        json.field("directory", first.directory.string());
        json.field("recheck", replay_command(first.directory));
    }
    json.end();
}

std::string to_html(const Report& report) {
    constexpr std::string_view css =
        "td,th{text-align:left}pre,td{white-space:pre-wrap}h2{overflow-wrap:anywhere}"
        ".timeline td{padding:1px 10px}.call{font-family:monospace}.later{color:#777}"
        ".lost,.blamed{background:#fde0dd}.blamed,.witness{font-weight:bold}"
        ".witness{background:#fff3c4}.crash{background:#333;color:#fff}";
    const bool failed = report.verdict == Verdict::fail || report.verdict == Verdict::stuck;
    std::string html = markup::element(
        "p", format_text("{}: {}", to_string(report.verdict), report.reason),
        report.verdict == Verdict::pass ? "verdict good"
        : failed                        ? "verdict bad"
                                        : "verdict undecided");
    html += "<table>";
    for (const Hazard hazard : all_hazards)
        html += row_html(to_string(hazard), row_text(report.hazards[row_of(hazard)]));
    if (report.recorder)
        html += row_html("Recorder", report.recorder == Recorder::fuse ? "fuse" : "ptrace");
    for (const auto& [role, command] : report.commands)
        html += row_html(role, command);
    if (report.failure) html += row_html("Replay", replay_command(report.failure->directory));
    html += "</table>";
    for (std::size_t i = 0; i < report.causes.size(); ++i)
        html += finding_html(report.causes[i], i + 1);
    Report rest = report;
    rest.causes.clear();
    html += markup::element("h2", "The run") + markup::element("pre", to_text(rest));
    return markup::page("Power cuts", css, html);
}

} // namespace promtact::powercut
