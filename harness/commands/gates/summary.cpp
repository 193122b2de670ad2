// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <vector>

#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/fleet/fleet.hpp>

#include "full_verbs.hpp"
#include "profile.hpp"

namespace promtact::harness {
namespace gates_summary {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t folders_max = 1'000'000;
constexpr std::uint64_t age_hours_max = 100'000;

constexpr std::string_view footer =
    R"(A host is a folder of campaigns, at any depth below DIR, and is named by its path from there.
Its newest run that passed or failed counts. DIR/hosts.txt is read like a file given to --expect.

examples:
  promtact gates summary fleet --html fleet.html
  promtact gates summary rack1 rack2 --expect hosts.txt --json
  promtact gates summary fleet --prometheus /var/lib/prometheus/node-exporter/fleet.prom

exit codes:
  0    every host is qualified
  1    a host is not qualified or is missing, or its results are damaged
  2    bad flag, directory or host list, or there are no hosts
  7    an output could not be written
  77   the results of a host are inconclusive, and the others are qualified
)";

struct Outputs {
    std::string html{};
    std::string csv{};
    std::string paths_csv{};
    std::string prometheus{};
    std::string json_file{};
    bool json = false;
};

// One output that cannot be written does not stop the others.
bool write_outputs(
    const Outputs& outputs, const gates::Fleet& fleet, const OutputContext& context) {
    bool written = true;
    std::vector<Output> accepted;
    const auto save = [&](const Output& output, const auto& render) {
        if (output.path.empty()) return;
        accepted.push_back(output);
        Result<void> saved = check_outputs(accepted, context);
        if (saved) saved = write_output(output.path, render(fleet));
        if (saved) return;
        accepted.pop_back();
        written = fail("gates summary", describe(saved.error()), 7) == 0;
    };
    save({outputs.html, is_report_page}, [&](const gates::Fleet& all) {
        return gates::fleet_html(all, fs::path(outputs.html).parent_path());
    });
    save({outputs.csv, starting_with("host,status,reason,outliers,")}, gates::fleet_csv);
    save(
        {outputs.paths_csv, starting_with("from,to,address,answer,reason,")},
        gates::fleet_paths_csv);
    save({outputs.prometheus, starting_with("# HELP promtact_")}, gates::fleet_prometheus);
    save({outputs.json_file, marked_with("\"promtact.gates-summary/")}, gates::fleet_json);
    const std::string text = outputs.json ? gates::fleet_json(fleet) : gates::fleet_text(fleet);
    if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0)
        written = fail("gates summary", "cannot write to stdout", 7) == 0;
    return written;
}

} // namespace
} // namespace gates_summary

int run_gates_summary(std::span<const std::string> arguments) {
    gates_summary::Outputs outputs;
    std::vector<std::string> folders;
    std::vector<std::string> lists;
    std::uint64_t age_hours = 0;
    ProfileFlags question;
    FlagSet flags("promtact gates summary", "Compares the results of many hosts, worst first.");
    flags.texts("expect=FILE", lists, "hosts that must have a result: NAME [ADDRESS] on each line");
    flags.duration(
        "max-age", age_hours, std::chrono::hours{1}, 0, gates_summary::age_hours_max,
        "an older pass, or one from the future, leaves its host undecided; 0 for no limit");
    question.add_to(flags);
    flags.text("html=FILE", outputs.html, "write one page with the hosts and the network");
    flags.text("csv=FILE", outputs.csv, "write one row for each host");
    flags.text("paths-csv=FILE", outputs.paths_csv, "write one row for each network path");
    flags.text("prometheus=FILE", outputs.prometheus, "write metrics for the textfile collector");
    flags.text("json-file=FILE", outputs.json_file, "write what --json prints");
    flags.flag("json", outputs.json, "print one JSON object instead of tables");
    flags.positionals(
        "DIR", folders, 1, gates_summary::folders_max, "results of one or more hosts");
    flags.footer(gates_summary::footer);
    if (const std::optional<int> code = flags.parse(arguments)) return *code;
    const Result<gates::Profile> profile = question.profile();
    if (!profile) return fail("gates summary", profile.error().context, 2);

    using Paths = std::vector<std::filesystem::path>;
    Result<std::vector<gates::FleetHost>> hosts =
        gates::find_hosts(Paths(folders.begin(), folders.end()), Paths(lists.begin(), lists.end()));
    if (!hosts) return fail("gates summary", printable(describe(hosts.error())), 2);
    if (hosts->empty())
        return fail("gates summary", "there are no results in " + strings::joined(folders), 2);
    gates::read_hosts(
        *hosts, {.now_s = unix_seconds_now(), .max_s = static_cast<std::int64_t>(age_hours) * 3600},
        *profile);
    const gates::Fleet fleet = gates::compare_hosts(std::move(*hosts));
    OutputContext context{.read = Paths(lists.begin(), lists.end())};
    for (const std::string& folder : folders)
        context.read.emplace_back(folder + "/hosts.txt");
    if (!gates_summary::write_outputs(outputs, fleet, context)) return 7;
    const gates::Fitness answer = fleet.overall().answer;
    return answer == gates::Fitness::yes ? 0 : answer == gates::Fitness::no ? 1 : 77;
}

} // namespace promtact::harness
