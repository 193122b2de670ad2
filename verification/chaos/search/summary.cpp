// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <span>

#include <promtact/base/counted.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/search/search.hpp>

#include "chaos/measure/outage_internal.hpp"
#include "chaos/plan/node_names_internal.hpp"
#include "chaos/verdict/report_internal.hpp"
#include "checklist_internal.hpp"

namespace promtact::chaos {
namespace {

using strings::counted;

std::string_view strategy_name(SearchStrategy strategy) {
    if (strategy == SearchStrategy::drawn) return "drawn";
    if (strategy == SearchStrategy::checklist) return "checklist";
    return strategy == SearchStrategy::aimed ? "aimed" : "calm";
}

struct AimedRuns {
    std::uint64_t runs = 0;
    std::uint64_t never_fired = 0;
    std::uint64_t at_startup = 0; // of those that fired

    explicit AimedRuns(const SearchReport& report) {
        for (const SearchRun& run : report.runs) {
            if (run.strategy != SearchStrategy::aimed) continue;
            ++runs;
            if (!run.target_fired) ++never_fired;
            if (run.target_fired && run.target_at_startup) ++at_startup;
        }
    }
};

// Log lines and file calls that are still new near the end suggest a longer search.
std::string behaviours_text(const SearchReport& report) {
    std::uint64_t last_ns = 0;
    for (const SearchRun& run : report.runs)
        if (run.new_behaviours > 0) last_ns = run.end_ns;
    if (last_ns == 0 || report.failure) return {};
    return format_text(
        "  the last new log line or file call came after {} of {} s\n", last_ns / 1'000'000'000,
        report.duration_ns / 1'000'000'000);
}

std::string load_text(const SearchReport& report) {
    if (report.failure || report.loopback || report.kinds.empty()) return {};
    std::string text;
    if (report.largest_value > 0) {
        text = format_text(
            "  values had up to {} bytes, and a run sent up to {} KiB of them\n",
            report.largest_value, report.padded_bytes >> 10);
    }
    if (report.rotated.empty() && report.replaced.empty() && report.removed.empty())
        return text + "  no file was rotated, replaced or removed, so no such work was tested\n";
    const auto some = [](std::span<const std::string> names) -> std::string {
        constexpr std::size_t shown = 3;
        if (names.size() <= shown) return names.empty() ? "none" : strings::joined(names);
        return format_text(
            "{} and {} more", strings::joined(names.first(shown)), names.size() - shown);
    };
    return text + format_text(
                      "  files rotated: {}; replaced: {}; removed: {}\n", some(report.rotated),
                      some(report.replaced), some(report.removed));
}

void write_variation(JsonWriter& json, const std::map<std::string, std::string>& variation) {
    json.object("variation");
    for (const auto& [name, value] : variation)
        json.field(name, value);
    json.end();
}

// After a failure, the rows that the search did not reach say nothing.
std::string checklist_text(const SearchReport& report) {
    std::string text = report.checklist.empty() ? "" : "checklist:\n";
    for (const ChecklistRow& row : report.checklist) {
        if (row.verdict || !report.failure)
            text += "  " + with_names(row_text(row), report.node_names) + "\n";
    }
    return text;
}

void write_checklist(JsonWriter& json, const SearchReport& report) {
    json.array("checklist");
    for (const ChecklistRow& row : report.checklist) {
        json.object_item();
        json.field("name", row.name);
        row.verdict ? json.field("verdict", to_string(*row.verdict)) : json.field_null("verdict");
        if (row.verdict) json.field("run", row.run);
        if (!row.reason.empty()) json.field("reason", row.reason);
        if (row.test_ns) json.field("test_ns", *row.test_ns);
        write_outage(json, row.outage, row.gap);
        if (row.gap) json.field_bool("gap_open", row.gap->open);
        json.end();
    }
    json.end();
}

std::string covered_text(const SearchReport& report) {
    std::map<Verdict, std::uint64_t> verdicts;
    for (const SearchRun& run : report.runs)
        ++verdicts[run.verdict];
    const auto count_of = [](const auto& one) {
        return format_text("{} {}", one.second, to_string(one.first));
    };
    std::vector<std::string> fired;
    std::vector<std::string> missing;
    for (const ChecklistRow& row : report.checklist)
        if (row.verdict.value_or(Verdict::vacuous) == Verdict::vacuous) missing.push_back(row.name);
    for (const KindCoverage& kind : report.kinds) {
        if (kind.fired == 0 && std::ranges::count(missing, kind.kind) == 0)
            missing.push_back(kind.kind);
        if (kind.fired > 0) fired.push_back(format_text("{} {}", kind.fired, kind.kind));
    }
    std::string text = format_text(
        "covered: {} ({}), {}\n", counted(report.runs.size(), "run"),
        verdicts.empty() ? "none finished" : strings::joined(verdicts, ", ", count_of),
        report.test.empty() ? counted(report.operations, "completed operation")
                            : "by the test's exit code; no history was checked");
    if (report.kinds.empty() && !report.loopback)
        text += "  no random faults were added; see --faults\n";
    if (!fired.empty() && !report.loopback)
        text += "  faults injected: " + strings::joined(fired) + "\n";
    if (!missing.empty() && !report.failure)
        text += "  not covered: " + strings::joined(missing) + "\n";
    for (const std::string& limit : report.limits)
        if (!report.failure) text += "  " + limit + "\n";
    if (report.cuts > 0 && !report.failure) {
        text += format_text(
            "  power cuts: {}, of which {} met unsynced writes\n", report.cuts,
            report.harmful_cuts);
    }
    if (const std::uint64_t ms = report.reaction_ns / 1'000'000; ms > 0 && !report.failure)
        text += format_text("  the cluster replaces a node in {} ms\n", ms);
    for (const auto& [node, count] : report.restarts) {
        text += with_names(
                    format_text(
                        "  node {} exited and restarted by its policy {}", node,
                        counted(count, "time")),
                    report.node_names) +
                "\n";
    }
    return text + load_text(report) + behaviours_text(report);
}

using RunPeriod = std::optional<Outage> SearchRun::*;

// Null if no run has measured one.
const SearchRun* run_with_longest(const SearchReport& report, RunPeriod period) {
    const auto run = std::ranges::max_element(report.runs, {}, [period](const SearchRun& one) {
        return (one.*period).value_or(Outage{}).length_ns();
    });
    return run != report.runs.end() && (*run).*period ? &*run : nullptr;
}

std::string outage_text(const SearchReport& report) {
    if (!report.test.empty()) {
        return (report.loopback
                    ? "the test's output: logs/command.log in "
                    : "the test's output and files: logs/command.log and command-tmp in ") +
               (report.test_outputs / "N").string() + "\n";
    }
    std::string text;
    if (const SearchRun* run = run_with_longest(report, &SearchRun::gap))
        text = format_text("longest gap: {}, in run {}\n", describe_outage(run->gap), run->number);
    const SearchRun* run = run_with_longest(report, &SearchRun::outage);
    if (run == nullptr) return "longest outage: " + describe_outage({}) + "\n" + text;
    return format_text(
        "longest outage: {}\n  in run {}, with {}\n{}", describe_outage(run->outage), run->number,
        run->faults.empty() ? "no fault" : strings::joined(run->faults, "; "), text);
}

std::optional<Outage> longest_of(const SearchReport& report, RunPeriod period) {
    const SearchRun* run = run_with_longest(report, period);
    return run != nullptr ? run->*period : std::nullopt;
}

std::string failure_text(const SearchFailure& failure, const SearchReport& report) {
    std::string text = format_text(
        "found: {}{}, in run {} after {} s\n", failure.violation,
        failure.file_system.empty() ? "" : " on " + failure.file_system, failure.run,
        failure.found_ns / 1'000'000'000);
    if (&failure == &*report.failure) text += output_text(failure.test_output);
    text += format_text(
        "shrinking: {} of {} left after {}{}\n", failure.faults.size() + failure.actions.size(),
        counted(failure.original_faults, "fault"), counted(failure.shrink_runs, "run"),
        failure.shrink_complete ? "" : "; it was cut short");
    for (const std::string& fault : failure.faults)
        text += "  " + fault + "\n";
    for (const std::string& action : failure.actions)
        text += "  " + action + "\n";
    for (const auto& [name, value] : failure.variation) {
        const bool needed = std::ranges::contains(failure.needed, name);
        text += format_text(
            "  {} = {}{}\n", name, value, needed ? "; it did not fail without that" : "");
    }
    if (!failure.not_needed.empty())
        text += "  it also fails without the drawn " + strings::joined(failure.not_needed) + "\n";
    const auto share = [](const Reruns& reruns) {
        if (reruns.count == 0) return std::string("not measured");
        return format_text("in {} of {}", reruns.reproduced, counted(reruns.count, "rerun"));
    };
    text += "reproduced: " + share(failure.reruns) + "\n";
    if (const auto& other = failure.alternative) {
        text += format_text(
            "  another schedule, with {}: {}\n", counted(other->faults, "fault"), share(*other));
    }
    if (2 * failure.reruns.reproduced < failure.reruns.count) {
        text +=
            report.loopback
                ? "  the test itself may be flaky, or depend on what earlier runs left behind\n"
                : "  a pass does not show a fix; another --seed may find a more reliable failure\n";
    }
    if (failure.cuts_power)
        text += "  if the servers need not survive a power cut, search with --weights power=0\n";
    if (const auto& real = failure.on_ext4) {
        text += "on ext4: " + share(*real);
        text += real->reproduced > 0 ? "\n" : "; so far only the POSIX model shows it\n";
    }
    const std::string flags =
        failure.accept_file.empty()
            ? ""
            : " --runs 1 --shrink-time 0 --reruns 0 --out chaos-rerun --accept " +
                  shell_word(failure.accept_file.string());
    return text + format_text(
                      "rerun: promtact chaos -c {} --yes-really{}\nreport: {}\n",
                      shell_word(failure.scenario.string()),
                      (report.sudo ? " --sudo" : "") + flags + after_dashes(report.test),
                      (failure.report / "report.html").string());
}

void write_failure(JsonWriter& json, const SearchFailure& failure) {
    json.field("accept", failure.accept);
    json.field("seed", format_seed(failure.seed));
    json.field("violation", failure.violation);
    if (!failure.file_system.empty()) json.field("file_system", failure.file_system);
    json.field("found_ns", failure.found_ns);
    json.field("original", failure.original.string());
    json.field("original_faults", failure.original_faults);
    json.field("scenario", failure.scenario.string());
    json.literals("faults", failure.faults);
    json.literals("actions", failure.actions);
    write_variation(json, failure.variation);
    json.strings("needed", failure.needed);
    json.strings("not_needed", failure.not_needed);
    json.field("run", failure.run);
    json.field("strategy", strategy_name(failure.strategy));
    json.field("report", failure.report.string());
    json.field("shrink_runs", failure.shrink_runs);
    json.field_bool("shrink_complete", failure.shrink_complete);
    json.field("reruns", failure.reruns.count);
    json.field("reproduced", failure.reruns.reproduced);
    json.strings("causes", failure.causes);
    if (!failure.test_output.empty()) json.strings("test_output", failure.test_output);
    for (const auto& [name, other] :
         {std::pair("on_ext4", failure.on_ext4), {"alternative", failure.alternative}}) {
        if (!other) continue;
        json.object(name);
        json.field("faults", other->faults);
        json.field("reruns", other->count);
        json.field("reproduced", other->reproduced);
        json.end();
    }
    json.end();
}

void write_findings(JsonWriter& json, const SearchReport& report) {
    for (const bool accepted : {false, true}) {
        json.array(accepted ? "accepted" : "symptoms");
        for (const SymptomGroup& group : report.symptoms) {
            if (group.accepted != accepted) continue;
            json.object_item();
            json.field("accept", group.accept);
            json.field("violation", group.violation);
            json.numbers("runs", group.runs);
            json.end();
        }
        json.end();
    }
    if (!report.test.empty()) json.strings("test", report.test);
    if (!report.test_output.empty()) json.strings("test_output", report.test_output);
    write_checklist(json, report);
    json.array("restarts");
    for (const auto& [node, count] : report.restarts) {
        json.object_item();
        json.field("node", node);
        json.field("count", count);
        json.end();
    }
    json.end();
    json.strings("stale_entries", report.stale_entries);
    json.array("other_failures");
    for (const SearchFailure& failure : report.other_failures) {
        json.object_item();
        write_failure(json, failure);
    }
    json.end();
    if (!report.failure) return json.field_null("failure");
    json.object("failure");
    write_failure(json, *report.failure);
}

void write_runs(JsonWriter& json, const SearchReport& report) {
    json.array("runs");
    for (const SearchRun& run : report.runs) {
        json.object_item();
        json.field("seed", format_seed(run.seed));
        json.field("verdict", to_string(run.verdict));
        if (!run.reason.empty()) json.field("reason", run.reason);
        json.strings("faults", run.faults);
        write_outage(json, run.outage, run.gap);
        json.literals("schedule", run.schedule);
        if (!run.kept.empty()) json.field("kept", run.kept.string());
        json.field("number", run.number);
        json.field("end_ns", run.end_ns);
        json.field("new_behaviours", run.new_behaviours);
        if (!run.origin.empty()) json.field("origin", run.origin);
        json.literals("actions", run.actions);
        json.field("strategy", strategy_name(run.strategy));
        json.field("steps", run.steps);
        write_variation(json, run.variation);
        if (run.await_requests > 0) json.field("await_requests", run.await_requests);
        json.strings("symptoms", run.symptoms);
        write_phases(json, run.phases);
        if (!run.target.empty()) {
            json.strings("targets", run.targets);
            json.field("target", run.target);
            json.field_bool("target_fired", run.target_fired);
            json.field_bool("target_at_startup", run.target_at_startup);
        }
        json.end();
    }
    json.end();
}

} // namespace

std::string to_text(const SearchReport& report) {
    std::string text = verdict_text(
        report, report.failure ? report.failure->causes : std::vector<std::string>{},
        report.node_names);
    if (!report.node_names.empty()) text += "nodes: " + names_legend(report.node_names) + "\n";
    text += output_text(report.test_output);
    if (report.failure) text += failure_text(*report.failure, report);
    for (const SearchFailure& failure : report.other_failures)
        text += failure_text(failure, report);
    if (!report.symptoms.empty()) text += "symptoms:\n";
    for (const SymptomGroup& group : report.symptoms) {
        text += format_text(
            "  accept {}  # {}in {}, first in run {}\n", group.accept,
            group.accepted ? "accepted; " : "", counted(group.runs.size(), "run"),
            group.runs.at(0));
    }
    text +=
        covered_text(report) + (report.failure ? "" : outage_text(report)) + checklist_text(report);
    for (const std::string& warning : report.warnings)
        text += "warning: " + with_names(warning, report.node_names) + "\n";
    return text;
}

std::string to_json(const SearchReport& report, const SearchOptions& options) {
    JsonWriter json;
    json.field("schema", "promtact.chaos-search/1");
    write_decision(json, report);
    json.strings("warnings", report.warnings);
    json.strings("limits", report.limits);
    json.field("name", report.name);
    json.strings("node_names", report.node_names);
    write_outage(json, longest_of(report, &SearchRun::outage), longest_of(report, &SearchRun::gap));
    json.field("command", options.run.command_line);
    json.field("shard", options.shard);
    json.field("shards", options.shards);
    json.field("duration_ns", report.duration_ns);
    json.field("workload_ns", report.workload_ns);
    json.field(
        "workload_share_ppm",
        report.workload_ns / (1 + report.jobs * report.duration_ns / 1'000'000));
    json.field("reaction_ns", report.reaction_ns);
    json.field("operations", report.operations);
    json.field("jobs", report.jobs);
    json.field_bool("feedback", options.feedback && options.kinds != "uniform");
    json.field("cuts", report.cuts);
    json.field("cuts_with_unsynced_writes", report.harmful_cuts);
    json.field("largest_value", report.largest_value);
    json.field("padded_bytes", report.padded_bytes);
    json.strings("rotated", report.rotated);
    json.strings("replaced", report.replaced);
    json.strings("removed", report.removed);
    const AimedRuns aimed(report);
    json.object("aimed");
    json.field("runs", aimed.runs);
    json.field("never_fired", aimed.never_fired);
    json.field("at_startup", aimed.at_startup);
    json.end();
    json.array("kinds");
    for (const KindCoverage& kind : report.kinds) {
        json.object_item();
        json.field("kind", kind.kind);
        json.field("drawn", kind.drawn);
        json.field("fired", kind.fired);
        json.end();
    }
    json.end();
    write_runs(json, report);
    write_findings(json, report);
    return json.finish();
}

} // namespace promtact::chaos
