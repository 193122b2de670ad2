// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include <promtact/base/build_info.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/terminal.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/gate.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/report_words.hpp>
#include <promtact/gates/result_links.hpp>
#include <promtact/gates/runner.hpp>
#include <promtact/gates/standing.hpp>
#include <promtact/uring/ring.hpp>

#include "gates_text.hpp"
#include "platform.hpp"
#include "probe/sources.hpp"
#include "profile.hpp"

namespace promtact::harness {

namespace {

constexpr std::string_view probe_footer =
    R"(Prints the platform, a line with PASS (or FAIL, on stderr) for io_uring, whether this host is
qualified, what to do next, and one line for each area of the kernel. --verbose lists each fact
with yes, no or unknown, the evidence, and what to do about it. Needs no privilege; what this user
cannot see is unknown. Its temporary files and namespaces disappear when it exits.

examples:
  promtact-probe
  promtact probe --directory /var/lib/promtact
  promtact probe --verbose
  promtact probe --json
  promtact-probe --entries 256 --report=false

exit codes:
  0  io_uring_setup(2) made a ring with the entries asked for
  1  it did not
  2  bad flag, or --directory is not a directory
)";

struct ProbeFlags {
    std::uint64_t entries = 8;
    bool report = true;
    bool verbose = false;
    bool json = false;
    std::string directory{};
    std::string results{};
    ProfileFlags profile{};
};

/// The question of the exit code: does a plain ring of that size come into being?
std::string setup_error(std::uint64_t entries) {
    const auto ring = uring::Ring::open(
        {.entries = static_cast<std::uint32_t>(entries),
         .only = uring::RingMode::plain,
         .register_ring = false});
    return ring ? "" : describe(ring.error());
}

/// What each gate would say before it starts.
void add_gates(probe::Report& report, const std::filesystem::path& directory) {
    probe::Section section(report, "gates");
    const gates::GateOptions options{.directory = directory, .duration = gates::disk_duration_min};
    std::vector<gates::GateRecord> earlier;
    for (const gates::GateEntry& gate : gates::catalog()) {
        if (gate.info->on_request) continue;
        const std::string id(gate.info->id);
        const auto obstacle = gates::find_obstacle(*gate.info, options, earlier);
        earlier.push_back(
            {.id = id, .verdict = obstacle ? obstacle->verdict : gates::Verdict::pass});
        if (obstacle) {
            section.no(
                id, format_text("{}, {}", to_string(obstacle->verdict), obstacle->reason),
                obstacle->remedy);
        } else {
            section.yes(id, "can start");
        }
    }
}

/// A reading of its own, because the hardware may have changed since the gates ran.
gates::GateReport ask_hardware(const gates::GateOptions& options) {
    const std::span<const gates::GateEntry> all = gates::catalog();
    const auto gate = std::ranges::find(
        all, "hardware_health", [](const gates::GateEntry& entry) { return entry.info->id; });
    PROMTACT_ASSERT(gate != all.end());
    return gate->body(gates::GateContext(options, false, {}))
        .value_or({.verdict = gates::Verdict::error});
}

struct Answer {
    gates::HostVerdict verdict{};
    std::vector<std::string> other_profiles{};
};

void add_qualification(probe::Report& report, const Answer& answer) {
    probe::Section section(report, "storage");
    const gates::Qualification overall = gates::qualification_of(answer.verdict);
    if (overall.qualified) {
        section.yes("qualified", overall.reason);
    } else {
        section.no("qualified", overall.reason);
    }
    if (const std::uint64_t bytes = answer.verdict.safe_snapshot_bytes)
        section.yes("safe_snapshot_size", format_size(Bytes{bytes}));
    if (const auto& load = answer.verdict.load; load && load->rate > 0)
        section.yes("carried_load", load->text());
    if (!answer.other_profiles.empty())
        section.yes("other_profiles", strings::joined(answer.other_profiles, "; "));
}

std::string answer_lines(const Answer& answer) {
    const gates::HostVerdict& verdict = answer.verdict;
    const gates::Assessment overall = verdict.overall();
    std::string text =
        printable("This host is " + gates::answer_text(overall.answer) + ": " + overall.reason);
    for (const gates::Check& row : verdict.checks) {
        if (row.result < gates::CheckResult::warning || row.value.empty()) continue;
        text += "\n  " + printable(gates::check_text(row));
        if (!row.remedy.empty()) text += "\n    to do: " + printable(row.remedy);
    }
    if (verdict.safe_snapshot_bytes > 0 && !verdict.qualified_for_safe_size) {
        text += "\nSnapshots of up to " + format_size(Bytes{verdict.safe_snapshot_bytes}) +
                " would be safe; test that with --snapshot-size";
    }
    for (const std::string& other : answer.other_profiles)
        text += "\nAnother run found it " + printable(other);
    return text;
}

void collect(
    probe::Report& report, const std::filesystem::path& directory, const Answer& answer,
    const gates::GateReport& hardware) {
    const probe::Roots roots;
    probe::add_kernel(report, roots);
    probe::add_privileges(report, roots);
    probe::add_io_uring(report, directory);
    probe::add_storage(report, roots, directory);
    add_qualification(report, answer);
    probe::add_hardware(report, hardware.checks);
    probe::add_network(report);
    probe::add_bpf(report);
    probe::add_devices(report, roots);
    probe::add_cgroups(report, roots);
    add_gates(report, directory);
}

/// `sudo make gates` links its results for root only, so the probe that it built also looks in its
/// own checkout.
std::vector<std::filesystem::path> searched_folders(const std::string& named) {
    std::vector<std::filesystem::path> folders = gates::result_folders(named);
    const std::filesystem::path bin = process::this_program().parent_path();
    if (named.empty() && environment_value("PROMTACT_RESULTS").value_or("").empty() &&
        bin.string().ends_with("/build/release/bin"))
        gates::add_result_folder(folders, (bin / "../../../results/hosts").lexically_normal());
    return folders;
}

void print_verdict(const probe::Report& report) {
    std::fputs(
        format_text(
            "platform={} toolchain={} entries={}\n", platform, report.toolchain, report.entries)
            .c_str(),
        stdout);
    if (report.setup_error.empty()) {
        std::fputs("PASS io_uring setup\n", stdout);
        return;
    }
    std::fflush(stdout); // the platform line comes first when both streams are one
    std::fputs(format_text("FAIL {}\n", report.setup_error).c_str(), stderr);
}

/// "g++ 12.2.0" as one word, so that the line splits at blanks.
std::string toolchain() {
    std::string text(build_info().compiler);
    std::ranges::replace(text, ' ', '-');
    return text;
}

} // namespace

int run_probe(std::span<const std::string> arguments) {
    ProbeFlags options;
    FlagSet flags("promtact probe", "report this host's kernel features and privileges");
    flags.number("entries", options.entries, 1, 32768, "size of the test ring");
    flags.text(
        "directory=DIR", options.directory,
        "where storage gates would put their files; default: the current directory");
    flags.text("results=DIRS", options.results, "folders with gate results, separated by colons");
    options.profile.add_to(flags);
    options.profile.add_layout_to(flags);
    flags.flag("report", options.report, "print the report after the verdict");
    flags.flag("verbose", options.verbose, "print every fact instead of one line for each area");
    flags.flag("json", options.json, "print one JSON document instead of text");
    flags.common({"directory", "for", "load", "verbose", "json"});
    flags.footer(probe_footer);
    if (const auto exit = flags.parse(arguments)) return *exit;
    const Result<gates::Profile> profile = options.profile.profile();
    if (!profile) return fail("probe", profile.error().context, 2);

    if (options.directory.empty()) options.directory = default_directory("probe");
    std::error_code error;
    const std::filesystem::path directory = std::filesystem::canonical(options.directory, error);
    if (error || !std::filesystem::is_directory(directory, error)) {
        const std::string why = error ? error.message() : "not a directory";
        std::fputs(
            format_text("promtact probe: --directory {}: {}\n", options.directory, why).c_str(),
            stderr);
        return 2;
    }
    probe::Report report{
        .toolchain = toolchain(),
        .entries = options.entries,
        .setup_error = setup_error(options.entries)};
    const gates::GateReport hardware = ask_hardware({.directory = directory, .profile = *profile});
    Answer answer;
    answer.verdict = gates::present_verdict(
        *profile, directory, searched_folders(options.results), &answer.other_profiles,
        hardware.checks);
    if (options.report || options.json) collect(report, directory, answer, hardware);
    if (options.json) {
        std::fputs(probe::as_json(report).c_str(), stdout);
    } else {
        print_verdict(report);
        std::string text = answer_lines(answer) + "\n";
        const auto facts = options.verbose ? probe::as_text : probe::as_overview;
        if (options.report) text += "\n" + facts(report, wants_colour(stdout));
        std::fputs(text.c_str(), stdout);
    }
    return report.setup_error.empty() ? 0 : 1;
}

} // namespace promtact::harness
