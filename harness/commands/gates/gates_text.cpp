// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "gates_text.hpp"

#include <algorithm>
#include <cstdio>
#include <set>
#include <sstream>
#include <system_error>
#include <utility>

#include <unistd.h>

#include <promtact/base/counted.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/terminal.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/network_summary.hpp>
#include <promtact/gates/origin.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/report_words.hpp>
#include <promtact/gates/text_table.hpp>

namespace promtact::harness {
namespace {

using gates::GateInfo;
using gates::GateRecord;

constexpr std::string_view indent = "             ";

std::string padded(std::string text, std::size_t width) {
    if (text.size() < width) text.append(width - text.size(), ' ');
    return text;
}

Colour colour_of(gates::Verdict verdict) {
    if (verdict == gates::Verdict::pass) return Colour::green;
    return gates::is_grey(verdict) ? Colour::grey : Colour::red;
}

// `make gates` installs nothing, so no promtact may be on the PATH.
std::string with_built_program(std::string advice) {
    constexpr std::string_view usual = "promtact";
    const std::filesystem::path self = process::this_program();
    std::error_code absent;
    const bool alone =
        self.filename() == "promtact-host" && !exists(self.parent_path() / usual, absent);
    if (!alone && !environment_value("PROMTACT_MAKE_COMMAND")) return advice;
    const std::string program = printable(shell_word(self.string()));
    for (auto at = advice.find("promtact gates"); at != std::string::npos;
         at = advice.find("promtact gates", at + program.size()))
        advice.replace(at, usual.size(), program);
    return advice;
}

// make takes variables in place of our flags.
std::string as_the_user_types(std::string advice) {
    if (environment_value("PROMTACT_MAKE_COMMAND").value_or("").empty())
        return with_built_program(advice);
    constexpr std::pair<std::string_view, std::string_view> spellings[] = {
        {"--bulk-io ", "BULK_IO="},
        {"--snapshot-size ", "SNAPSHOT_SIZE="},
        {"--directory LOG --snapshot-directory DATA", "DIRECTORY=LOG SNAPSHOT_DIRECTORY=DATA"}};
    // A whole command at the end of the advice keeps its flags.
    const std::string command =
        advice.substr(std::min(advice.size(), advice.find("promtact gates")));
    advice.resize(advice.size() - command.size());
    for (const auto& [flag, variable] : spellings) {
        for (auto at = advice.find(flag); at != std::string::npos; at = advice.find(flag, at))
            advice.replace(at, flag.size(), variable);
    }
    return advice + with_built_program(command);
}

// A text of several lines, each under the first.
std::string indented(std::string_view label, std::string_view text) {
    std::string out = std::string(indent) + std::string(label);
    for (const char c : as_the_user_types(std::string(text))) {
        out += c;
        if (c == '\n') out += indent;
    }
    return out + "\n";
}

struct Counts {
    std::size_t passed = 0;
    std::size_t failed = 0;
    std::size_t errors = 0;
    std::size_t vacuous = 0;
    std::size_t grey = 0;
};

Counts count(const std::vector<GateRecord>& records) {
    using gates::Verdict;
    const auto with = [&](Verdict verdict) {
        return static_cast<std::size_t>(std::ranges::count(records, verdict, &GateRecord::verdict));
    };
    const auto grey = std::ranges::count_if(records, gates::is_grey, &GateRecord::verdict);
    return {
        with(Verdict::pass), with(Verdict::fail), with(Verdict::error), with(Verdict::vacuous),
        static_cast<std::size_t>(grey)};
}

template <class Range>
std::string joined(const Range& texts) {
    const std::string out = strings::joined(texts);
    return out.empty() ? "-" : out;
}

std::string needs_text(const GateInfo& info) {
    const std::string out = strings::joined(info.needs, ", ", &gates::Need::name);
    return out.empty() ? "-" : out;
}

const char* answer_word(std::optional<bool> answer) {
    return !answer ? "unknown" : *answer ? "yes" : "no";
}

void add_pattern(
    JsonWriter& json, std::string_view name, const Histogram& latency,
    const gates::DiskFinding& finding) {
    if (latency.count() == 0) return;
    json.object(name);
    json.field("fast_enough", answer_word(finding.suitable));
    json.field("reason", finding.reason);
    json.field("samples", latency.count());
    json.field("p50_ns", latency.p50());
    json.field("p99_ns", latency.p99());
    json.field("max_ns", latency.max());
    json.end();
}

void add_storage_summary(JsonWriter& json, const gates::StorageSummary& summary) {
    json.object_item();
    json.field("target", summary.target);
    json.field("filesystem", summary.filesystem);
    json.field("device", summary.device);
    json.field("suitable", answer_word(summary.suitable));
    json.field("reason", summary.reason);
    json.field("samples", summary.latency.count());
    if (summary.latency.count() > 0) {
        json.field("io_path", summary.io_path);
        json.field("flushes", summary.flushes);
        json.field("writes_per_second", summary.writes_per_second);
        json.field("p50_ns", summary.latency.p50());
        json.field("p99_ns", summary.latency.p99());
        json.field("max_ns", summary.latency.max());
    }
    if (summary.cpu_wait) {
        json.field("cpu_wait_p99_ns", summary.cpu_wait->p99_ns);
        json.field("p99_without_cpu_wait_ns", summary.cpu_wait->p99_without_ns);
    }
    if (summary.disk.duration_ns > 0) {
        json.field("duration_ns", summary.disk.duration_ns);
        json.field("slowest_write_ns", summary.disk.slowest_ns);
        json.field("dsync_writes_per_second", summary.disk.dsync_per_second);
        json.field("dsync_p50_ns", summary.disk.dsync_p50_ns);
    }
    add_pattern(json, "overwrites", summary.latency, summary.speed.overwrites);
    add_pattern(json, "appends", summary.disk.appends.latency, summary.speed.appends);
    json.field("power_loss_safe", answer_word(summary.power_loss_safe));
    if (summary.qualification) {
        json.field_bool("qualified", summary.qualification->qualified);
        json.field("qualified_reason", summary.qualification->reason);
    }
    json.end();
}

void add_verdict(JsonWriter& json, const gates::HostVerdict& verdict) {
    const gates::Assessment overall = verdict.overall();
    json.object("verdict");
    json.field_bool("qualified", overall.answer == gates::Fitness::yes);
    gates::write_assessment(json, overall);
    json.object("disk");
    gates::write_assessment(json, verdict.disk);
    json.end();
    json.object("network");
    gates::write_assessment(json, verdict.network);
    json.end();
    gates::write_checks(json, verdict);
    json.end();
}

Colour colour_of(gates::CheckResult result) {
    if (result == gates::CheckResult::pass) return Colour::green;
    if (result == gates::CheckResult::fail) return Colour::red;
    return result == gates::CheckResult::not_run ? Colour::grey : Colour::yellow;
}

constexpr std::size_t result_width = 9;

// The detail and the remedy go below their row, so that the table fits a terminal.
std::string rows_text(const std::vector<gates::Check>& checks, const gates::Diagnosis* diagnosis) {
    if (checks.empty()) return {};
    const auto cell = [](const std::string& text) { return text.empty() ? "-" : printable(text); };
    gates::TextTable table({"check", "value", "limit"});
    for (const gates::Check& check : checks)
        table.row({cell(check.title), cell(check.value), cell(check.limit)});
    std::istringstream lines(table.plain());
    std::string line;
    std::getline(lines, line);
    std::string text = "\n  " + padded("result", result_width) + line + "\n";
    for (const gates::Check& check : checks) {
        std::getline(lines, line);
        std::string word(to_string(check.result));
        if (check.result >= gates::CheckResult::warning) word = gates::upper_case(word);
        text += "  " +
                paint(colour_of(check.result), padded(word, result_width), wants_colour(stdout)) +
                line + "\n";
        if (check.result == gates::CheckResult::pass) continue;
        if (!check.detail.empty()) text += indented("", printable(check.detail));
        if (const std::string remedy = gates::remedy_beyond(diagnosis, check.remedy);
            !remedy.empty())
            text += indented(remedy == check.remedy ? "to do: " : "", printable(remedy));
    }
    return text;
}

// Without what the gates' own lines have already said.
gates::HostVerdict news_of(const gates::RunOutcome& outcome) {
    gates::HostVerdict verdict = outcome.verdict;
    std::erase_if(verdict.checks, [&](const gates::Check& row) {
        const bool gate_not_run = row.result == gates::CheckResult::not_run &&
                                  std::ranges::contains(outcome.records, row.id, &GateRecord::id);
        return row.id == gates::other_gates_row || gate_not_run;
    });
    return verdict;
}

std::string checklist_text(const gates::HostVerdict& verdict, bool verbose) {
    const auto rows_under = [&](const gates::Diagnosis* diagnosis) {
        std::vector<gates::Check> rows = verdict.checks;
        std::erase_if(rows, [&](const gates::Check& row) {
            return verdict.diagnosis_of(row) != diagnosis ||
                   (!verbose && row.result < gates::CheckResult::warning);
        });
        return rows_text(rows, diagnosis);
    };
    std::string text;
    for (const gates::Diagnosis& diagnosis : verdict.diagnoses) {
        text +=
            "\n" +
            paint(
                Colour::bold, "Diagnosis: " + printable(diagnosis.summary), wants_colour(stdout)) +
            "\n";
        for (const std::string& line : diagnosis.evidence)
            text += "  - " + printable(line) + "\n";
        if (!diagnosis.remedy.empty())
            text += "  to do: " + as_the_user_types(printable(diagnosis.remedy)) + "\n";
        text += rows_under(&diagnosis);
    }
    std::string rest = rows_under(nullptr);
    std::vector<std::string> not_run;
    for (const gates::Check& check : verdict.checks)
        if (check.result == gates::CheckResult::not_run) not_run.push_back(printable(check.title));
    if (!verbose && !not_run.empty()) rest += "\n  Not checked: " + joined(not_run) + "\n";
    return text + (text.empty() || rest.empty() ? "" : "\nOther checks") + rest;
}

std::string
section_text(const std::string& title, const std::vector<gates::NamedFact>& lines, bool verbose) {
    constexpr std::string_view minor[] = {
        "I/O path",     "with O_DSYNC", "slowest write", "trend",       "CPU wait",
        "overwrites",   "appends",      "WARNING",       "under load",  "longest outage",
        "TCP exchange", "TCP connect",  "path MTU",      "peer's clock"};
    std::string text = "\n" + printable(title) + "\n";
    for (const gates::NamedFact& line : lines) {
        if (verbose || std::ranges::count(minor, line.name) == 0)
            text += "  " + padded(line.name, 15) + printable(line.value) + "\n";
    }
    return text;
}

std::string measurements_text(const gates::RunOutcome& outcome, bool verbose) {
    std::string text;
    for (gates::StorageSummary& summary : gates::summarize_storage(outcome)) {
        const bool in_verdict = !verbose && summary.qualification;
        if (in_verdict && summary.power_loss_safe != true) summary.power_loss.clear();
        std::vector<gates::NamedFact> lines = summary.lines();
        if (in_verdict) lines.pop_back(); // whether the disk suits a consensus log
        for (const GateRecord& record : outcome.records) {
            const std::string user = gates::parameter_of(record, "gradual_load");
            if (summary.qualification && !user.empty()) lines.push_back({"may be shared", user});
        }
        text += section_text("Storage", lines, verbose);
    }
    for (const auto& section : gates::summarize_network(outcome).sections())
        text += section_text(section.title, section.lines, verbose);
    return text;
}

// One line for each check that needs attention.
std::string open_checks_text(const gates::RunOutcome& outcome) {
    const gates::HostVerdict& verdict = outcome.verdict;
    std::string text;
    std::set<std::string> waivable;
    for (const gates::Check& row : verdict.checks) {
        if (row.result < gates::CheckResult::warning) continue;
        text +=
            paint(colour_of(row.result), printable(check_text(row)), wants_colour(stdout)) + "\n";
        if (row.result == gates::CheckResult::fail && gates::can_be_waived(row.id))
            waivable.insert(row.id);
    }
    for (const std::string& id : outcome.settings.waived)
        waivable.erase(id); // it failed in an earlier run
    // No waiver passes a path that is not known to be intact.
    const bool doubtful = std::ranges::any_of(verdict.checks, [](const gates::Check& row) {
        return row.id == "peer_integrity" && row.result >= gates::CheckResult::unknown;
    });
    for (const gates::Check& row : verdict.checks)
        if (doubtful && row.id.starts_with("peer_")) waivable.erase(row.id);
    std::string flags;
    for (const std::string& id : waivable)
        flags += " --waive " + printable(id);
    if (!flags.empty() && environment_value("PROMTACT_MAKE_COMMAND"))
        flags = " WAIVE='" + printable(strings::joined(waivable, " ")) + "'";
    if (!flags.empty()) text += "to accept a failed check, run again with" + flags + "\n";
    if (!verdict.advice.empty())
        text += "note: " + with_built_program(printable(verdict.advice)) + "\n";
    return text;
}

std::string gates_not_run_text(const gates::RunOutcome& outcome, const SummaryOptions& options) {
    const bool root_helps =
        ::geteuid() != 0 &&
        std::ranges::count(outcome.records, gates::Verdict::denied, &GateRecord::verdict) > 0;
    std::vector<std::string> for_root;
    std::vector<std::string> others;
    std::string text;
    for (const GateRecord& record : outcome.records) {
        if (!gates::is_grey(record.verdict)) continue;
        if (root_helps && record.verdict != gates::Verdict::unsupported) {
            for_root.push_back(record.id);
        } else {
            others.push_back(record.id);
        }
    }
    if (!others.empty()) text += "not run: " + joined(others) + "\n";
    if (for_root.empty()) return text;
    return text + "not run without root: " + joined(for_root) + "\n  to run them" +
           (process::find_program("sudo") ? ": sudo " : " as root: ") +
           printable(environment_value("PROMTACT_MAKE_COMMAND").value_or(options.root_command)) +
           "\n";
}

// It begins with the answer that the probe and the server now give.
std::string last_line(const gates::RunOutcome& outcome, bool verbose) {
    const gates::HostVerdict& own = outcome.verdict;
    const gates::HostVerdict& current = outcome.current;
    const gates::Fitness answer = current.overall().answer;
    std::string text = verbose ? own.headline() : own.closing_line();
    if (answer == gates::Fitness::yes && own.overall().answer != answer) {
        text = format_text(
            "This host is qualified by the run in {}{}{}, but this run is {}: {}",
            current.source.string(), current.waived.empty() ? "" : "; ", current.waived_text(),
            gates::answer_text(own.overall().answer), own.deciding_rows());
    } else if (answer != own.overall().answer) {
        text = current.headline();
    }
    for (const GateRecord& record : outcome.records) {
        if (const std::string drives = gates::parameter_of(record, "unread_drives");
            !drives.empty()) {
            text += "; the health of " + drives +
                    " was not read: " + gates::parameter_of(record, "unread_drives_remedy");
        }
    }
    return printable(text) + "\n";
}

} // namespace

std::size_t longest_id(const std::vector<const gates::GateEntry*>& plan) {
    std::size_t longest = 0;
    for (const gates::GateEntry* entry : plan)
        longest = std::max(longest, entry->info->id.size());
    return longest;
}

std::string gate_line(const GateRecord& record, std::size_t id_width, bool coloured) {
    std::string line = printable(gates::result_line(record, id_width)) + "\n";
    const std::string word = line.substr(0, gates::verdict_width);
    line.replace(0, word.size(), paint(colour_of(record.verdict), word, coloured));
    if (record.verdict == gates::Verdict::pass) return line;
    const bool undecided =
        std::ranges::count(record.checks, gates::CheckResult::unknown, &gates::Check::result) > 0;
    if (undecided || gates::remedy_is_in_checklist(record)) return line;
    line += indented("", record.reason);
    if (!record.remedy.empty()) line += indented("remedy: ", record.remedy);
    return line;
}

std::string outcome_summary(const gates::RunOutcome& outcome, const SummaryOptions& options) {
    const bool verbose = options.verbose;
    const Counts counts = count(outcome.records);
    std::string text =
        checklist_text(news_of(outcome), verbose) + measurements_text(outcome, verbose);
    text += format_text("\ngates:   {} passed, {} failed", counts.passed, counts.failed);
    if (counts.errors > 0) text += format_text(", {} in error", counts.errors);
    if (counts.vacuous > 0) text += format_text(", {} vacuous", counts.vacuous);
    if (counts.grey > 0) text += format_text(", {} not run", counts.grey);
    text += format_text(
        "\nhost:    {0}\nprofile: {1}\nresults: {2}\nreport:  {2}/report.html\n", outcome.host,
        outcome.verdict.profile.text(), printable(outcome.campaign.string()));
    if (!verbose) text += "         it has every check and measurement; --verbose prints them\n";
    if (options.dirty) {
        text += "note: this build does not match a commit, so the results cannot be accepted as "
                "evidence\n";
    }
    return text + "\n" + open_checks_text(outcome) + gates_not_run_text(outcome, options) +
           last_line(outcome, verbose);
}

std::filesystem::path default_directory(std::string_view command) {
    std::filesystem::path directory = gates::default_storage_directory();
    std::error_code ignored;
    if (directory != std::filesystem::current_path(ignored)) {
        const std::string note =
            "promtact " + std::string(command) + ": the current directory is not writable, so " +
            printable(directory.string()) + " is examined; name another with --directory\n";
        std::fputs(note.c_str(), stderr);
    }
    return directory;
}

std::string outcome_json(const gates::RunOutcome& outcome, bool dirty, int exit_code) {
    const Counts counts = count(outcome.records);
    JsonWriter json;
    json.field("schema", "promtact.gates-run/1");
    json.field("host", outcome.host);
    add_verdict(json, outcome.verdict);
    json.field("campaign", outcome.campaign.string());
    json.field_bool("acceptable", !dirty);
    json.field("passed", counts.passed);
    json.field("failed", counts.failed);
    json.field("vacuous", counts.vacuous);
    json.field("errors", counts.errors);
    json.field("grey", counts.grey);
    json.field("exit_code", static_cast<std::uint64_t>(exit_code));
    json.field("report", (outcome.campaign / "report.html").string());
    json.array("storage");
    for (const gates::StorageSummary& summary : gates::summarize_storage(outcome))
        add_storage_summary(json, summary);
    json.end();
    gates::summarize_network(outcome).write(json);
    json.array("gates");
    for (const GateRecord& record : outcome.records) {
        json.object_item();
        json.field("id", record.id);
        json.field("verdict", to_string(record.verdict));
        json.field("reason", record.reason);
        json.field("remedy", record.remedy);
        json.field("summary", record.summary);
        json.field("control", record.control.has_value() ? record.control->observed : "not run");
        json.field("duration_ns", record.run.duration_ns);
        json.end();
    }
    json.end();
    return json.finish();
}

std::string catalog_table(std::span<const gates::GateEntry> catalog) {
    gates::TextTable table({"gate", "tier", "class", "budget", "requires", "needs", "asks"});
    for (const gates::GateEntry& entry : catalog) {
        const GateInfo& info = *entry.info;
        table.row(
            {std::string(info.id), std::string(to_string(info.tier)),
             std::string(to_string(info.gate_class)), format_duration(info.budget),
             joined(info.requires_gates), needs_text(info), std::string(info.title)});
    }
    return table.plain();
}

std::string catalog_json(std::span<const gates::GateEntry> catalog) {
    JsonWriter json;
    json.field("schema", "promtact.gate-catalog/1");
    json.array("gates");
    for (const gates::GateEntry& entry : catalog) {
        const GateInfo& info = *entry.info;
        json.object_item();
        json.field("id", info.id);
        json.field("revision", std::uint64_t{info.revision});
        json.field("tier", to_string(info.tier));
        json.field("class", to_string(info.gate_class));
        json.field("title", info.title);
        json.strings("qualifies", info.qualifies);
        json.strings("requires", info.requires_gates);
        json.field("needs", needs_text(info));
        json.field("budget_ms", static_cast<std::uint64_t>(info.budget.count()));
        json.field("establishes", info.establishes);
        json.field("does_not_establish", info.does_not_establish);
        json.field("control", info.control);
        json.field("control_breaks", info.control_breaks);
        json.field("remedy", info.remedy);
        json.end();
    }
    json.end();
    return json.finish();
}

std::string explanation(const GateInfo& info, const std::optional<SeenControl>& seen) {
    std::string text = std::string(info.id) + ": " + std::string(info.title) + "\n\n";
    const auto line = [&](std::string_view name, std::string_view value) {
        text += padded(std::string(name), 20) + std::string(value) + "\n";
    };
    line("tier", to_string(info.tier));
    line("class", to_string(info.gate_class));
    line("revision", std::to_string(info.revision));
    line("qualifies", joined(info.qualifies));
    line("requires", joined(info.requires_gates));
    for (const gates::Need& need : info.needs) {
        line(
            "needs", std::string(need.name) +
                         (need.remedy.empty() ? "" : " (" + std::string(need.remedy) + ")"));
    }
    line("budget", format_duration(info.budget) + " for the body, the same for its control");
    line("establishes", info.establishes);
    line("does not establish", info.does_not_establish);
    line("negative control", std::string(info.control) + ": " + std::string(info.control_breaks));
    line("when it fails", info.remedy);
    if (!seen.has_value()) {
        line(
            "control observed",
            "no result holds it yet: promtact gates run " + std::string(info.id));
        return text;
    }
    const gates::ControlRecord& control = *seen->record.control;
    line(
        "control observed", control.observed + " in " + seen->host + "/" + seen->campaign +
                                (control.reason.empty() ? "" : ": " + control.reason));
    line("gate observed", to_string(seen->record.verdict));
    return text;
}

} // namespace promtact::harness
