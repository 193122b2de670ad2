// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// shrink: reduces a failing run, prints its trace and saves it.

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/outputs.hpp>

#include "program_arguments_internal.hpp"
#include "shrink/small_case_internal.hpp"

namespace promtact::sim {
namespace {

struct ShrinkFlags {
    std::vector<std::string> paths{};
    std::string config{};
    std::string seed{};
    std::string protocol{};
    std::string out{};
    std::uint64_t runs = 20'000;
    std::uint64_t run_seconds = 60;
};

/// The case to make small: of a file, or a scenario with a seed.
struct Given {
    const Protocol* protocol = nullptr;
    Case run{};
};

Result<Given> given(const Tool& tool, const ShrinkFlags& flags) {
    Given given;
    if (!flags.paths.empty()) {
        PROMTACT_TRY_ASSIGN(Recording kept, load_recording(flags.paths.front()));
        given.protocol = find_protocol(tool, kept.protocol);
        if (given.protocol == nullptr) return usage_error(unknown_protocol(tool, kept.protocol));
        given.run = std::move(kept.run);
        return given;
    }
    std::string name = flags.protocol;
    PROMTACT_TRY_ASSIGN(given.run.scenario, scenario_for(tool, name, flags.config, flags.seed));
    given.protocol = find_protocol(tool, name);
    return given;
}

Result<int> shrink_given(const Tool& tool, const ShrinkFlags& flags) {
    PROMTACT_TRY_ASSIGN(const Given start, given(tool, flags));
    const std::vector<std::filesystem::path> read{
        flags.paths.empty() ? flags.config : flags.paths.front()};
    PROMTACT_TRY(may_write({{flags.out, case_mark}}, read));
    const InterruptGuard guard;
    const auto small = make_small(
        *start.protocol, false, flags.run_seconds,
        [&](const Protocol& protocol, const SmallCases::Pass& pass) {
            limit_run(flags.run_seconds);
            const Outcome outcome = outcome_of(run_case(protocol, start.run));
            if (!can_be_shrunk(outcome.verdict)) return;
            if (const auto why = program::why_not_shrunk(outcome); !why.empty())
                return pass({.words = format_text("{}\nnot shrunk: {}\n", outcome.text, why)});
            const MonotonicClock clock;
            SmallCases cases(protocol, clock, pass);
            ShrinkOptions options{.runs_max = flags.runs};
            options.give_up = [&flags](unsigned) {
                limit_run(flags.run_seconds);
                return InterruptGuard::seen();
            };
            options.progress = [&cases](const ShrinkState& state) { cases.hear(state); };
            cases.pass(shrink(protocol, start.run, options));
        });
    if (!small) return small.error();
    if (!*small) {
        static_cast<void>(refuse(tool, "this run does not fail: there is no failure to shrink"));
        return 1;
    }
    const SmallCase& found = **small;
    std::fputs(found.words.c_str(), stdout);
    if (found.file.empty()) return 1;
    PROMTACT_TRY(check_recording_size(found.file));
    PROMTACT_TRY(harness::write_output(flags.out, found.file));
    const std::string replay = called(tool) + " replay " + shell_word(flags.out);
    std::fputs(commands_text(replay + tool.command_suffix).c_str(), stdout);
    std::fputs(shrink_command_text(tool, found, flags.out).c_str(), stdout);
    return InterruptGuard::seen() ? exit_interrupted() : 0;
}

int shrink_command(const Tool& tool, std::span<const std::string> arguments) {
    ShrinkFlags flags;
    harness::FlagSet set(
        tool.program + " shrink", "Reduces a failing run to a small case with the same failure.");
    set.positionals("file", flags.paths, 0, 1, "a recorded case; or give -c and --seed");
    set.text("c,config=FILE", flags.config, "the scenario file");
    set.text("seed=SEED", flags.seed, "override the scenario's seed");
    add_protocol_flag(set, tool, flags.protocol);
    set.text("out=FILE", flags.out, "output file (default shrunk.json)");
    set.number("runs", flags.runs, 1, 10'000'000, "maximum number of candidate runs");
    set.duration(
        "timeout", flags.run_seconds, std::chrono::seconds{1}, 0, 86'400,
        "time limit per run; 0: none");
    set.footer(footer(
        tool, {"shrink -c scenario.json --seed 0x4A2C --out small.json", "shrink case.json"},
        "  0  the case was shrunk\n  1  the run does not fail\n  2  usage or a bad file\n"
        "  130  interrupted (128 + signal); the smallest case so far is saved\n"));
    ProgramArguments nodes(arguments);
    nodes.define(set);
    if (const auto exit = set.parse(nodes.own())) return *exit;
    if (flags.paths.empty() && flags.config.empty())
        return refuse(tool, "give a recorded case, or -c FILE");
    const auto other =
        set.given_besides({"out", "runs", "timeout", "event-timeout", "fresh-processes"});
    if (!flags.paths.empty() && other) {
        return set.suggest_correction(refuse(
            tool, format_text(
                      "{} has no meaning with {}: a recorded case defines the whole run", *other,
                      flags.paths.front())));
    }
    if (flags.out.empty()) flags.out = "shrunk.json";
    const Result<Tool> chosen = nodes.tool(tool, &flags.protocol);
    if (!chosen) return refuse(tool, chosen.error());
    return set.suggest_correction(exit_or_refuse(tool, shrink_given(*chosen, flags)));
}

} // namespace

int run_shrink(const Tool& tool, std::span<const std::string> arguments) {
    // Checking the scenario and resolving its roles already run the protocol.
    return reporting_crashes(tool, [&](const Tool& one) { return shrink_command(one, arguments); });
}

} // namespace promtact::sim
