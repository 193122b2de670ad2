// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sweep --strategy exhaustive, and replay of what it found.
#include <cstdio>
#include <filesystem>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/os/progress.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/outputs.hpp>

#include "command_common_internal.hpp"
#include "exhaustive_internal.hpp"

namespace promtact::sim {
namespace {

bool has_path(const SearchReport& report) {
    return report.found.verdict == engine::Verdict::fail ||
           report.found.verdict == engine::Verdict::error;
}

/// The search, until its bounds, its time or an interrupt.
Result<SearchReport> carry_out(
    const Protocol& protocol, const Scenario& scenario, const engine::ExploreBounds& bounds,
    std::chrono::nanoseconds time) {
    MonotonicClock clock;
    const std::chrono::nanoseconds begin = clock.now();
    const Progress::Options shown = Progress::for_stderr();
    Progress progress("states", bounds.states, clock, shown);
    bool late = false;
    const InterruptGuard guard;
    Result<SearchReport> report =
        search(protocol, scenario, bounds, [&](const engine::ExploreReport& so_far) {
            // Where lines are not redrawn, other words would be another line each time.
            progress.update(
                so_far.distinct,
                shown.redraw
                    ? format_text("depth {}, {} in the frontier", so_far.depth, so_far.frontier)
                    : std::string());
            late = time.count() > 0 && clock.now() - begin >= time;
            return !late && !InterruptGuard::seen();
        });
    if (report && late && report->found.verdict == engine::Verdict::budget_exhausted)
        report->found.text = "the time limit was reached";
    return report;
}

std::string same_search(const Tool& tool, const SweepFlags& flags) {
    std::string command = format_text(
        "{} sweep -c {} --strategy {}", called(tool), shell_word(flags.config), exhaustive_name);
    if (tool.protocols.size() > 1) command += " --protocol " + shell_word(flags.protocol);
    return flags.bounds.empty() ? command : command + " --bounds " + shell_word(flags.bounds);
}

/// Where the path is kept for replay. Named by its last state: the same violation, the same name.
Result<std::string> keep(const SweepFlags& flags, const SearchReport& report) {
    const auto& places = report.story.places;
    const Digest128 last = places.empty() ? Digest128{} : places.back().state;
    const std::filesystem::path path =
        std::filesystem::path(flags.corpus) /
        format_text("{}-path-{}.json", report.protocol, to_hex(last).substr(0, 12));
    PROMTACT_TRY(
        harness::replace_output({path, harness::marked_with(search_mark)}, write_search(report)));
    return path.string();
}

} // namespace

Result<int> run_exhaustive(const Tool& tool, SweepFlags flags, harness::Conclusion& conclusion) {
    std::chrono::nanoseconds time{};
    if (!flags.time.empty()) {
        PROMTACT_TRY_ASSIGN(time, parse_duration(flags.time));
    }
    PROMTACT_TRY_ASSIGN(
        Scenario scenario,
        scenario_for(tool, flags.protocol, flags.config, "", 60, LookedFor::by_search));
    conclusion.name = scenario.name;
    const Protocol& protocol = *find_protocol(tool, flags.protocol);
    const Result<SearchBounds> bounds = parse_bounds(flags.bounds, protocol.search);
    if (!bounds) return refuse(tool, "--bounds: " + bounds.error().context);
    if (bounds->nodes > 0) scenario.nodes = bounds->nodes;
    const std::vector<std::filesystem::path> read{flags.config};
    PROMTACT_TRY(may_write({{flags.out, search_mark}}, read));
    PROMTACT_TRY(make_corpus(flags.corpus));
    const Result<SearchReport> report = carry_out(protocol, scenario, bounds->explore, time);
    if (!report) {
        conclusion.verdict = harness::verdict_of(report.error());
        conclusion.reasons = {report.error().context};
        return refuse(tool, report.error());
    }
    std::string again = same_search(tool, flags);
    if (has_path(*report) && !flags.corpus.empty()) {
        PROMTACT_TRY_ASSIGN(const std::string kept, keep(flags, *report));
        again = format_text("{} replay {}", called(tool), shell_word(kept));
    }
    if (!flags.out.empty()) PROMTACT_TRY(harness::write_output(flags.out, write_search(*report)));
    std::string text = text_of(*report);
    if (has_path(*report)) text += path_text(*report) + "\nagain:    " + again + "\n";
    conclusion.verdict = to_string(report->found.verdict);
    conclusion.reasons = {report->found.text};
    conclusion.output = text;
    std::fputs((flags.json ? write_search(*report) : text).c_str(), stdout);
    if (flags.json && has_path(*report)) std::fputs(("again:    " + again + "\n").c_str(), stderr);
    return InterruptGuard::seen() ? exit_interrupted() : exit_of(report->found.verdict);
}

Result<int>
replay_search(const Tool& tool, const std::string& path, const std::string& text, bool json) {
    PROMTACT_TRY_ASSIGN(const SearchReport kept, read_search(text, path));
    const Protocol* protocol = find_protocol(tool, kept.protocol);
    if (protocol == nullptr) {
        return refuse(
            tool,
            format_text("{}: this program does not know the protocol \"{}\"", path, kept.protocol));
    }
    if (!has_path(kept)) {
        return refuse(
            tool, format_text(
                      "{}: this search is {}: there is no path to take", path,
                      to_string(kept.found.verdict)));
    }
    PROMTACT_TRY_ASSIGN(const engine::Retrace now, retrace(*protocol, kept));
    const auto difference = first_difference(kept.story, now);
    SearchReport shown = kept;
    shown.story = now;
    if (json) {
        JsonWriter out;
        out.field("schema", "promtact.replay/1");
        out.field_bool("same", !difference.has_value());
        out.field("difference", difference.value_or(""));
        write_search(out, shown);
        std::fputs(out.finish().c_str(), stdout);
    } else {
        const std::string last =
            difference ? "differs at " + *difference : "the same, action by action";
        std::fputs((text_of(kept) + path_text(shown) + "replay    " + last + "\n").c_str(), stdout);
    }
    return difference ? 1 : 0;
}

} // namespace promtact::sim
