// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <span>

#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/powercut/runner.hpp>

#include "explain/findings_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::powercut {
namespace {

// Of 40. The command adds the first find, the next steps and the result.
constexpr std::uint64_t screen_lines = 35;
constexpr std::size_t shown_changes_max = 8;
constexpr std::size_t saved_changes_max = 500;

constexpr std::array<ReportName, 5> moment_names{{
    {"load", "under load"},
    {"flush", "inside a flush"},
    {"write_back", "during write-back"},
    {"recovery", "during recovery"},
    {"idle", "while idle"},
}};

constexpr std::array<ReportName, 4> situation_names{{
    {"ordinary", ""},
    {"journal_commit", "after a journal commit"},
    {"first_start", "in the first start"},
    {"after_sigkill", "after SIGKILL and a restart"},
}};

const ReportName& name_of(Situation situation) {
    return situation_names[static_cast<std::size_t>(situation)];
}

const ReportName& name_of(Moment moment) {
    return moment_names[static_cast<std::size_t>(moment)];
}

std::string coverage(const Report& report) {
    std::vector<std::string> moments;
    for (std::size_t i = 0; i < moment_names.size(); ++i) {
        if (report.by_moment[i] > 0 || static_cast<Moment>(i) != Moment::idle)
            moments.push_back(format_text("{} {}", report.by_moment[i], moment_names[i].phrase));
    }
    std::vector<std::string> kinds;
    for (std::size_t i = 0; i < report.by_file_system.size(); ++i) {
        const std::string_view kind = to_string(static_cast<block::FileSystem>(i));
        if (report.by_file_system[i] > 0)
            kinds.push_back(format_text("{} on {}", report.by_file_system[i], kind));
    }
    std::vector<std::string> situations;
    for (std::size_t i = 1; i < situation_names.size(); ++i) {
        situations.push_back(
            format_text("{} {}", report.by_situation[i], situation_names[i].phrase));
    }
    const std::string completed = format_text(
        "              {} left an operation half done without a journal; Promtact completed it\n",
        report.completed_cuts);
    return format_text(
        "cuts          {}\n              {}\n              {}\n"
        "              {} lost writes in the disk's cache, {} tore a write\n{}"
        "acknowledged  {} lines\ncontrol       {}\n",
        strings::joined(kinds), strings::joined(moments), strings::joined(situations),
        report.lossy_cuts, report.torn_cuts, report.completed_cuts > 0 ? completed : "",
        report.acknowledged,
        report.control_caught ? "the checker caught a disk that ignores flushes"
                              : "the checker did NOT catch a disk that ignores flushes");
}

std::string describe_cut(const Failure& cut) {
    const std::string_view situation = name_of(cut.situation).phrase;
    return format_text(
        "cut {} on {}, {}{}{}: {} had been acknowledged on this disk\n", cut.cut,
        to_string(cut.file_system), name_of(cut.moment).phrase, situation.empty() ? "" : ", ",
        situation, strings::counted(cut.acknowledged, "line"));
}

std::string list_changes(const Failure& cut) {
    if (!cut.changes) return "";
    if (cut.changes->empty()) return "  the files are as the program saw them at this cut\n";
    std::vector<std::string> changes;
    for (std::size_t i = 0; i < cut.changes->size(); ++i) {
        if (i >= cut.change_kinds.size() ||
            cut.change_kinds[i] != block::FileChange::Kind::partly_compared)
            changes.push_back((*cut.changes)[i]);
    }
    const std::size_t partly = cut.changes->size() - changes.size();
    if (partly > 0) {
        changes.push_back(format_text(
            "{} compared only in part",
            partly == 1 ? "1 large file was" : format_text("{} large files were", partly)));
    }
    const std::size_t count = changes.size();
    std::string text;
    for (std::size_t i = 0; i < std::min(count, shown_changes_max); ++i)
        text += "  " + changes[i] + "\n";
    if (count <= shown_changes_max) return text;
    return text + format_text(
                      "  and {} more; report.json lists {}\n", count - shown_changes_max,
                      count <= saved_changes_max ? "all" : std::to_string(saved_changes_max));
}

std::string describe_cuts(const Failure& last, const std::optional<Failure>& earlier) {
    if (last.cut == 0) return "";
    if (!earlier) return describe_cut(last) + list_changes(last);
    const bool writer = last.command == "writer";
    if (last.harmful_cut == earlier->cut) {
        return describe_cut(*earlier) + list_changes(*earlier) + describe_cut(last) +
               format_text(
                   "cut {} did the harm: the {} the disk as that cut left it\n", earlier->cut,
                   writer ? "writer also fails on" : "checker also rejects");
    }
    if (last.harmful_cut == last.cut) {
        return describe_cut(*earlier) + describe_cut(last) + list_changes(last) +
               format_text(
                   "cut {} did the harm: the {} the disk as cut {} left it\n", last.cut,
                   writer ? "writer runs on" : "checker accepts", earlier->cut);
    }
    return describe_cut(*earlier) + list_changes(*earlier) + describe_cut(last) +
           list_changes(last) +
           format_text(
               "cut {} was not checked, so either cut may have done the harm\n", earlier->cut);
}

std::string describe_output(const Failure& failure) {
    std::string text;
    if (failure.output_shortened) {
        const std::string log = (failure.directory / (failure.command + ".log")).string();
        text = format_text(
            "the start of the {}'s output is omitted; {}\n", failure.command,
            failure.directory.empty() ? "redirect it to a file in --share to keep it"
                                      : "see " + log);
    }
    return text + quoted_output(failure.output);
}

std::string describe_failure(const Report& report) {
    const Failure& failure = *report.failure;
    const bool without_cut = failure.replayed && !report.causes.empty() &&
                             report.causes[0].kind == to_string(crash_model::CauseKind::io_error);
    std::string text = (without_cut ? "" : describe_cuts(failure, report.unchecked_cut)) +
                       describe_output(failure);
    if (failure.directory.empty()) return text;
    return text + "disk image, acknowledged lines and logs: " + failure.directory.string() +
           "\ncheck it again: " + replay_command(failure.directory) + "\n";
}

void write_cut(JsonWriter& json, const Failure& cut) {
    json.field("cut", cut.cut);
    json.field("run", cut.run);
    json.field("fs", to_string(cut.file_system));
    if (cut.cut > 0) {
        json.field("moment", name_of(cut.moment).key);
        json.field("situation", name_of(cut.situation).key);
        json.field("keep", to_string(cut.keep));
        json.field("unflushed_bytes", cut.effect.unflushed_bytes);
        json.field("kept_bytes", cut.effect.kept_bytes);
    }
    json.field("acknowledged", cut.acknowledged);
    if (!cut.changes) return;
    const std::span<const std::string> changes = *cut.changes;
    json.field("changes_total", changes.size());
    json.strings("changes", changes.first(std::min(changes.size(), saved_changes_max)));
}

void write_failure(JsonWriter& json, const Report& report) {
    const Failure& failure = *report.failure;
    json.object("failure");
    write_cut(json, failure);
    if (failure.harmful_cut > 0) json.field("harmful_cut", failure.harmful_cut);
    if (report.unchecked_cut) {
        json.object("unchecked_cut");
        write_cut(json, *report.unchecked_cut);
        json.end();
    }
    json.field("command", failure.command);
    json.field_bool("checked", failure.checked);
    json.field("output", failure.output);
    json.field_bool("output_shortened", failure.output_shortened);
    if (!failure.directory.empty()) {
        json.field("directory", failure.directory.string());
        json.field("recheck", replay_command(failure.directory));
    }
    json.end();
}

std::string describe_run(const Report& report) {
    std::string text = (report.states ? states_text(*report.states, !report.causes.empty()) : "");
    if (report.recorder == Recorder::ptrace) text += "recorder      ptrace\n";
    if (report.replayed_cuts > 0) {
        text +=
            format_text("replayed      {} cuts just after rare operations\n", report.replayed_cuts);
    }
    // A failure that a replay finds ends the run before the cuts that are counted here.
    if (report.cuts > 0 && !(report.failure && report.failure->replayed)) text += coverage(report);
    if (report.verdict == Verdict::pass) {
        const std::string skipped = skipped_text(report);
        text += skipped.empty() ? gaps_text(report) : "quick         " + skipped + "\n";
    }
    for (const Finding& known : report.accepted)
        text += "accepted      " + known.signature + "\n";
    for (const Untested& one : report.untested)
        if (one.reason != report.reason) text += "untested      " + one.reason + "\n";
    if (report.verdict == Verdict::pass && !report.left_out.empty())
        text += "left out      " + strings::joined(report.left_out) + "\n";
    if (!report.checker_files.empty())
        text += "checker       its files are in " + report.checker_files.string() + "\n";
    for (const std::string& warning : report.warnings)
        text += "warning: " + warning + "\n";
    return text;
}

} // namespace

std::string to_text(const Report& report) {
    const std::string run = describe_run(report);
    const std::string verdict = format_text(
        "{}: {}\n{}", to_string(report.verdict), report.reason, quoted_output(report.output));
    if (report.causes.empty() && !report.failure) {
        const bool tested = std::ranges::any_of(report.hazards, [](const HazardRow& row) {
            return row.checks > 0 || row.status != HazardRow::Status::not_tested;
        });
        return verdict + (tested ? "\n" + hazards_text(report) : "") + run;
    }
    const std::string cut =
        report.failure ? (report.causes.empty() ? "" : "\n") + describe_failure(report) : "";
    const std::string rest =
        renamed_text(report.renamed_entries) + cut + "\n" + hazards_text(report) + run;
    const std::uint64_t used = std::min(count_lines(verdict + rest), screen_lines);
    return verdict + causes_text(report, screen_lines - used) + rest;
}

std::string to_json(const Report& report) {
    JsonWriter json;
    json.field("schema", "promtact.powercut/1");
    json.field("verdict", to_string(report.verdict));
    json.field("reason", report.reason);
    if (report.recorder)
        json.field("recorder", report.recorder == Recorder::fuse ? "fuse" : "ptrace");
    if (report.quick) json.field_bool("quick", true);
    write_hazards(json, report);
    json.field_bool("control_caught", report.control_caught);
    json.field("cuts", report.cuts);
    json.object("cuts_by_moment");
    for (std::size_t i = 0; i < moment_names.size(); ++i)
        json.field(moment_names[i].key, report.by_moment[i]);
    json.end();
    json.object("cuts_by_situation");
    for (std::size_t i = 0; i < situation_names.size(); ++i)
        json.field(situation_names[i].key, report.by_situation[i]);
    json.end();
    json.object("cuts_by_fs");
    for (std::size_t i = 0; i < report.by_file_system.size(); ++i)
        json.field(to_string(static_cast<block::FileSystem>(i)), report.by_file_system[i]);
    json.end();
    json.field("lossy_cuts", report.lossy_cuts);
    json.field("torn_cuts", report.torn_cuts);
    json.field("completed_cuts", report.completed_cuts);
    json.field("acknowledged", report.acknowledged);
    json.field("cut_p50_ns", report.cut_p50_ns);
    json.field("memory_peak_bytes", report.memory_peak_bytes);
    json.array("untested");
    for (const Untested& one : report.untested) {
        json.object_item();
        json.field("item", one.item);
        json.field("reason", one.reason);
        json.end();
    }
    json.end();
    json.strings("left_out", report.left_out);
    json.strings("warnings", report.warnings);
    const std::span<const std::string> outside = report.outside_files;
    json.field("outside_files_total", outside.size());
    json.strings("outside_files", outside.first(std::min(outside.size(), saved_changes_max)));
    if (!report.checker_files.empty()) json.field("checker_files", report.checker_files.string());
    if (!report.output.empty()) json.field("output", report.output);
    write_search(json, report);
    if (report.failure) write_failure(json, report);
    return json.finish();
}

} // namespace promtact::powercut
