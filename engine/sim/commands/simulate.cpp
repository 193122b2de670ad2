// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// simulate: one run of a scenario.

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/sim/twin.hpp>
#include <promtact/sim/viewer.hpp>

#include "program_arguments_internal.hpp"
#include "report/suspects_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "shrink/small_case_internal.hpp"

namespace promtact::sim {
namespace {

struct SimulateFlags {
    std::string config{};
    std::string seed{};
    std::string protocol{};
    std::string record{};
    std::string html{};
    bool twin = false;
    bool json = false;
    bool verbose = false;
    std::uint64_t step_seconds = 60;
};

bool has_failed(const RunReport& report) {
    return !report.interrupted && is_failure(report.verdict);
}

/// That command with this run.
std::string
with_run(const Tool& tool, const SimulateFlags& flags, const Case& run, std::string_view command) {
    std::string text = format_text(
        "{} {} -c {} --seed {}", called(tool), command, shell_word(flags.config),
        format_seed(run.scenario.seed));
    if (tool.protocols.size() > 1) text += " --protocol " + shell_word(flags.protocol);
    return text;
}

std::string again(const Tool& tool, const SimulateFlags& flags, const Case& run) {
    std::string command = with_run(tool, flags, run, "simulate");
    if (flags.step_seconds != SimulateFlags{}.step_seconds)
        command += format_text(" --step-timeout {}s", flags.step_seconds);
    return command + (flags.twin ? " --twin" : "") + tool.command_suffix;
}

void print(
    const Tool& tool, const SimulateFlags& flags, const Protocol& protocol, const Case& run,
    const RunReport& report) {
    // An undecided history has nothing to explain, and checking it again would take as long.
    const bool explained = has_failed(report) && (flags.json || can_be_shrunk(report.verdict));
    Timeline timeline = explained ? timeline_of(protocol, run) : Timeline{};
    const std::string command = again(tool, flags, run);
    const std::string note = cluster_note(flags.config, protocol.name);
    if (flags.json) {
        JsonWriter json;
        json.field("schema", "promtact.run/1");
        write_report(json, protocol.name, run, report);
        if (!note.empty()) json.field("note", note);
        if (has_failed(report)) write_failure(json, report, timeline, command);
        std::fputs(json.finish().c_str(), stdout);
        return;
    }
    std::fputs(text_of(protocol.name, run, report, flags.verbose).c_str(), stdout);
    if (!note.empty()) std::fputs(("note      " + note + "\n").c_str(), stdout);
    if (!explained) return;
    add_suspects(timeline, protocol, run);
    std::fputs(failure_text(report, timeline, command, flags.verbose).c_str(), stdout);
    if (!program::why_not_shrunk(outcome_of(report)).empty()) return;
    const std::string shrink = with_run(tool, flags, run, "shrink") + tool.command_suffix;
    std::fputs(("shrink:   " + shrink + "\n").c_str(), stdout);
}

/// Says of an interrupted run which files are missing, and how to have them.
int not_kept(const Tool& tool, const SimulateFlags& flags, const RunReport& report) {
    for (const std::string& file : {flags.record, flags.html}) {
        if (file.empty()) continue;
        static_cast<void>(refuse(
            tool, format_text(
                      "{} was not written because the run was interrupted; set \"steps\": {} in {} "
                      "to end it here",
                      file, report.end.step.value(), flags.config)));
    }
    return exit_interrupted();
}

Result<int> simulate(const Tool& tool, SimulateFlags flags) {
    PROMTACT_TRY_ASSIGN(
        const Scenario scenario,
        scenario_for(tool, flags.protocol, flags.config, flags.seed, flags.step_seconds));
    const std::vector<std::filesystem::path> read{flags.config};
    PROMTACT_TRY(may_write({{flags.record, case_mark}, {flags.html, page_mark}}, read));
    const Protocol& protocol = *find_protocol(tool, flags.protocol);
    const Case run{.scenario = scenario};
    const RunReport report = [&] {
        const StepWatch watch(static_cast<unsigned>(flags.step_seconds));
        const InterruptGuard guard;
        if (!flags.twin) {
            RunReport once = run_case(protocol, run, {.interrupted = InterruptGuard::seen});
            if (!is_suspect(once)) return once;
        }
        return run_twice(protocol, run, InterruptGuard::seen).report;
    }();
    print(tool, flags, protocol, run, report);
    if (report.interrupted) return not_kept(tool, flags, report);
    if (!flags.record.empty()) {
        const std::string text = write_recording(record(protocol, run));
        if (const auto fits = check_recording_size(text); !fits)
            return refuse(tool, flags.record + ": " + fits.error().context);
        PROMTACT_TRY(harness::write_output(flags.record, text));
    }
    if (!flags.html.empty()) {
        PROMTACT_TRY(
            harness::write_output(flags.html, render_page(protocol, run, again(tool, flags, run))));
    }
    return exit_of(report.verdict);
}

} // namespace

int run_simulate(const Tool& tool, std::span<const std::string> arguments) {
    SimulateFlags flags;
    harness::FlagSet set(
        tool.program + " simulate", "Runs one seed of a scenario and checks every property.");
    set.text("c,config=FILE", flags.config, "the scenario file; see docs/reference/scenario.md");
    set.text("seed=SEED", flags.seed, "override the scenario's seed");
    add_protocol_flag(set, tool, flags.protocol);
    set.text("out=FILE", flags.record, "save the run to this file for replay, shrink and diff");
    set.text("html=FILE", flags.html, "write an HTML trace viewer to this file");
    add_step_seconds_flag(set, flags.step_seconds);
    set.flag("twin", flags.twin, "run twice and compare events to detect nondeterminism");
    set.flag("verbose", flags.verbose, "also print counters, all goals and more events");
    set.flag("json", flags.json, "print JSON");
    set.footer(footer(
        tool,
        {"simulate -c examples/scenarios/leader-partition.json",
         "simulate -c scenario.json --seed 0x4A2C --twin",
         "simulate -c scenario.json -- python3 node.py"},
        std::string(verdict_exits) +
            "  130  interrupted (128 + signal); the partial result is printed\n"));
    ProgramArguments nodes(arguments);
    nodes.define(set, true);
    if (const auto exit = set.parse(nodes.own())) return *exit;
    if (flags.config.empty()) return refuse(tool, "which scenario? give -c FILE");
    const Result<Tool> chosen = nodes.tool(tool, &flags.protocol);
    if (!chosen) return refuse(tool, chosen.error());
    return reporting_crashes(
        *chosen, [&](const Tool& one) { return exit_or_refuse(one, simulate(one, flags)); });
}

} // namespace promtact::sim
