// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// replay: a recorded case, or a path of a search, again and compared with what it was. diff: two
// recorded cases compared.

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/consistency/operators.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/event_log.hpp>
#include <promtact/sim/shrink.hpp>

#include "breakpoint_internal.hpp"
#include "command_common_internal.hpp"
#include "exhaustive_internal.hpp"
#include "program_arguments_internal.hpp"
#include "report/suspects_internal.hpp"
#include "report/viewer_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "sweep/coverage_internal.hpp"

namespace promtact::sim {
namespace {

struct ReplayFlags {
    std::vector<std::string> paths{};
    std::string html{};
    std::string stop_at{};
    bool story = false;
    bool json = false;
    bool verbose = false;
    std::uint64_t step_seconds = 60;
};

/// What a search found is a path, not a run; nothing when the file holds a run.
std::optional<std::string> search_text(const std::string& path) {
    constexpr Bytes file_max{std::uint64_t{16} << 20}; // as much as read_search() takes
    const auto text = read_text_file(path, file_max);
    return text && is_search(*text) ? std::optional(*text) : std::nullopt;
}

/// How the run differs from its recording, if it does.
std::optional<std::string>
difference_of(const Recording& kept, Recording now, const RunReport& report) {
    // What a run covers is not one of its events: it is the same run, shown with today's verdict.
    const bool was_vacuous = kept.outcome.verdict == engine::Verdict::vacuous &&
                             kept.outcome.text.starts_with(unchecked_prefix);
    if ((kept.outcome.verdict == engine::Verdict::pass || was_vacuous) &&
        now.outcome.verdict == engine::Verdict::vacuous &&
        (now.outcome.text.starts_with(unchecked_prefix) ||
         now.outcome.text == report.clients.history.text)) {
        now.outcome.verdict = kept.outcome.verdict;
        now.outcome.text = kept.outcome.text;
    }
    // A program's stderr has paths and addresses that differ from run to run.
    if (now.outcome.property == program::failure_property &&
        same_failure(now.outcome, kept.outcome))
        now.outcome.text = kept.outcome.text;
    if (program::is_hang(now.outcome) && program::is_hang(kept.outcome))
        now.outcome.text = kept.outcome.text;
    // A case of an earlier release may name only the stall that two configurations led to.
    if (now.outcome.property == consistency::configuration_property &&
        kept.outcome.verdict == engine::Verdict::stuck && report.end.trace == kept.outcome.trace)
        now.outcome = kept.outcome;
    return first_difference(kept, now);
}

/// One run serves the comparison, the report and the page, so a debugger sees each handler once.
int replay_case(const Tool& tool, const ReplayFlags& flags, const Recording& kept) {
    const std::string& path = flags.paths.front();
    const Protocol& protocol = *find_protocol(tool, kept.protocol);
    const bool debugs = !flags.stop_at.empty();
    const StepWatch watch(debugs ? 0 : static_cast<unsigned>(flags.step_seconds));
    const std::string problems = case_problems(protocol, kept.run, path);
    if (!problems.empty()) return refuse(tool, problems);
    Result<Breakpoint> stop =
        debugs ? Breakpoint::at(flags.stop_at, protocol, kept.run) : Breakpoint();
    if (!stop) return refuse(tool, stop.error());

    // A sweep that was interrupted has saved only the hash of the events.
    const bool only_hash = kept.events.empty() && kept.outcome.events > 0;
    EventLog log(only_hash ? 0 : recording_events_max);
    ViewerPage page;
    const auto after_step = [&](const Session& session) {
        if (!flags.html.empty()) page.look_at(session);
        if (!session.stop()) stop->after_step(session.place().step.value());
    };
    stop->after_step(0);
    Timeline timeline = timeline_of(protocol, kept.run, after_step, &log);
    stop->finish();
    const RunReport& report = timeline.report;
    const auto difference = difference_of(
        kept, {.outcome = outcome_of(report), .events = std::move(log.events())}, report);
    const std::string command =
        format_text("{} replay {}{}", called(tool), shell_word(path), tool.command_suffix);
    if (flags.json) {
        JsonWriter out;
        out.field("schema", "promtact.replay/1");
        out.field_bool("same", !difference.has_value());
        out.field("difference", difference.value_or(""));
        write_report(out, protocol.name, kept.run, report);
        if (report.stop) write_failure(out, report, timeline, command);
        std::fputs(out.finish().c_str(), stdout);
    } else {
        std::string text = text_of(protocol.name, kept.run, report, flags.verbose);
        if (!debugs) add_suspects(timeline, protocol, kept.run);
        if (flags.story) {
            text += "\n" + story_of(timeline, flags.verbose);
        } else if (report.stop) {
            text += failure_text(report, timeline, command, flags.verbose);
        }
        const char* same =
            only_hash ? "replay    the same trace hash\n" : "replay    the same, event by event\n";
        text += difference ? "replay    differs at " + *difference + "\n" : same;
        std::fputs(text.c_str(), stdout);
    }
    if (!flags.html.empty()) {
        std::string divergence;
        if (difference) {
            divergence = format_text(
                "The recording's verdict is {}, and this run's is {}. Recording | replay differ at "
                "{}",
                to_string(kept.outcome.verdict), to_string(report.verdict), *difference);
        }
        const auto saved = harness::write_output(
            flags.html, page.render(protocol.name, kept.run, timeline, command, divergence));
        if (!saved) return refuse(tool, saved.error());
    }
    return difference ? 1 : 0;
}

} // namespace

int run_replay(const Tool& built_in, std::span<const std::string> arguments) {
    ReplayFlags flags;
    harness::FlagSet set(
        built_in.program + " replay",
        "Replays a saved case and compares every event with the recording.");
    set.positionals("file", flags.paths, 1, 1, "written by simulate --out, sweep or shrink");
    add_step_seconds_flag(set, flags.step_seconds);
    set.flag("story", flags.story, "print the trace");
    set.text("html=FILE", flags.html, "write an HTML trace viewer to this file");
    set.text(
        "break=STEP|failure", flags.stop_at,
        "under a debugger, stop before that step, or at the failure");
    set.flag("verbose", flags.verbose, "also print counters, all goals and more events");
    set.flag("json", flags.json, "print JSON");
    set.footer(footer(
        built_in,
        {"replay found/paxos-0x1.json --story", "replay shrunk.json --html failure.html",
         "replay shrunk.json --break failure", "replay shrunk.json -- python3 node.py"},
        "  0  the run matches the recording, whatever its verdict\n  1  the run diverged\n"
        "  2  usage or a bad file\n"));
    ProgramArguments nodes(arguments);
    nodes.define(set, true);
    if (const auto exit = set.parse(nodes.own())) return *exit;
    const Result<Tool> chosen = nodes.tool(built_in);
    if (!chosen) return refuse(built_in, chosen.error());
    const Tool& tool = *chosen;
    if (flags.story && flags.json) return refuse(tool, "--story and --json exclude each other");
    if (!flags.stop_at.empty() && nodes.given())
        return refuse(tool, "--break stops this process, and a node program runs in another");
    const std::string& path = flags.paths.front();
    const std::vector<std::filesystem::path> read{path};
    if (const auto may = may_write({{flags.html, page_mark}}, read); !may)
        return refuse(tool, may.error());
    if (const auto found = search_text(path)) {
        if (!flags.html.empty()) return refuse(tool, "--html: a path of a search has no page");
        if (!flags.stop_at.empty()) return refuse(tool, "--break: a path of a search has no steps");
        const StepWatch watch(static_cast<unsigned>(flags.step_seconds));
        return exit_or_refuse(tool, replay_search(tool, path, *found, flags.json));
    }
    const Result<Recording> kept = load_recording(path);
    if (!kept) return refuse(tool, kept.error());
    const Protocol* protocol = find_protocol(tool, kept->protocol);
    if (protocol == nullptr)
        return refuse(tool, path + ": " + unknown_protocol(tool, kept->protocol));
    // The crash handler would take SIGTRAP for a crash.
    if (!flags.stop_at.empty()) return replay_case(tool, flags, *kept);
    // A plain replay crashes in this process, for debuggers and sanitizers. A sanitizer exits
    // without a signal, though, and would leave no report or page.
    if (is_crash(kept->outcome) && (flags.story || flags.json || !flags.html.empty())) {
        return replay_case(
            {tool.program, {isolated(*protocol)}, tool.command_suffix}, flags, *kept);
    }
    return reporting_crashes(tool, [&](const Tool& one) { return replay_case(one, flags, *kept); });
}

int run_diff(const Tool& tool, std::span<const std::string> arguments) {
    std::vector<std::string> paths;
    harness::FlagSet set(
        tool.program + " diff", "Prints the first event in which two recorded runs differ.");
    set.positionals("file", paths, 2, 2, "written by simulate --out, sweep or shrink");
    set.footer(footer(
        tool, {"diff before.json after.json"},
        "  0  they are the same\n  1  they differ\n  2  usage or a bad file\n"));
    if (const auto exit = set.parse(arguments)) return *exit;
    const Result<Recording> a = load_recording(paths[0]);
    if (!a) return refuse(tool, a.error());
    const Result<Recording> b = load_recording(paths[1]);
    if (!b) return refuse(tool, b.error());
    const auto difference = first_difference(*a, *b);
    std::puts(difference.value_or("the same, event by event").c_str());
    return difference ? 1 : 0;
}

} // namespace promtact::sim
