// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact bench: the storage ladder.
#include <cstdio>
#include <filesystem>
#include <optional>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/progress.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/gates/host_facts.hpp>

#include "bench/ladder.hpp"
#include "bench/report.hpp"
#include "bench_common.hpp"
#include "commands/evidence/started.hpp"

namespace promtact::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view bench_usage =
    R"(Measures what durable writes cost on this host.

examples:
  promtact bench storage --directory /var/lib/data --html ladder.html

usage:
  promtact bench storage [flags]       layouts, flush methods, queue depths, group sizes

`promtact bench storage -h` lists the flags. The comparisons with fio and etcd are in
promtact-maintainer, which `make maintainer` builds in the source tree.

exit codes:
  0   measured
  1   failed
  2   bad flag
  77  unsupported or denied
)";

constexpr std::string_view storage_footer =
    R"(Each configuration runs once per round, on a temporary file. Compare rows within a section
only. The command measures and gives no verdict.

examples:
  promtact bench storage --directory /var/lib/data --html ladder.html

exit codes:
  0   measured
  1   failed: no direct I/O or no space in --directory, an I/O error, unwritable output
  2   bad flag
  77  unsupported or denied
)";

struct StorageOptions {
    BenchCommon common{};
    std::uint64_t rounds = 3;
    std::string duration = "200ms";
    std::string picture{};
};

std::vector<gates::Parameter>
storage_parameters(const StorageOptions& options, const Result<FileLocation>& location) {
    std::vector<gates::Parameter> parameters{
        {"rounds", options.rounds}, {"duration_per_point", options.duration}};
    if (!location) return parameters;
    parameters.push_back({"filesystem", location->mount.filesystem});
    parameters.push_back({"mount_options", location->mount.options});
    parameters.push_back({"device", location->device.name});
    parameters.push_back({"write_cache", location->device.write_cache});
    parameters.push_back({"scheduler", location->device.scheduler});
    return parameters;
}

// Without counters the ladder still measures; the columns stay empty.
std::optional<DiskWatch> watch_below(const Result<FileLocation>& location) {
    if (!location) return std::nullopt;
    auto watch = DiskWatch::below(location->device);
    if (!watch) return std::nullopt;
    return std::move(*watch);
}

int run_storage(
    const StorageOptions& options, std::chrono::nanoseconds duration,
    std::span<const std::string> words) {
    const Started started;
    const auto location = locate(fs::path(options.common.directory));
    const std::optional<DiskWatch> watch = watch_below(location);
    Progress progress("bench storage", 0, started.clock(), Progress::for_stderr());
    bench::LadderOptions ladder;
    ladder.directory = options.common.directory;
    ladder.rounds = static_cast<std::uint32_t>(options.rounds);
    ladder.limits.duration = duration;
    ladder.watch = watch ? &*watch : nullptr;
    ladder.progress = [&](std::uint64_t done, std::uint64_t total, const std::string& what) {
        progress.update(done, std::to_string(total) + " runs: " + what);
    };
    const auto results = bench::run_ladder(bench::storage_ladder(), ladder);
    progress.clear();
    if (!results) {
        return fail("bench storage", describe(results.error()), bench_exit_of(results.error()));
    }
    const bench::Circumstances circumstances{
        .run = started.finish("bench", words, options.common.seed_value),
        .parameters = storage_parameters(options, location)};
    if (!options.picture.empty()) {
        const gates::RunRecord& run = circumstances.run;
        const std::string subtitle = "Measured " + run.started_at + ", commit " + run.commit;
        const auto written = write_output(options.picture, bench::ladder_page(*results, subtitle));
        if (!written) return fail("bench storage", describe(written.error()), 1);
    }
    return bench_conclude(
        "bench storage", options.common, {bench::ladder_record(*results, circumstances)},
        bench::ladder_text(*results), started);
}

int storage_command(std::span<const std::string> words) {
    StorageOptions options;
    FlagSet flags("promtact bench storage", "Compares ways to write durably.");
    add_bench_flags(flags, options.common);
    flags.number("rounds", options.rounds, 1, 100, "number of rounds");
    flags.text("duration=DURATION", options.duration, "time per row and round, 1ms to 1m");
    flags.text("html=FILE", options.picture, "also write an HTML page with charts to this file");
    flags.footer(storage_footer);
    if (const auto exit = flags.parse(words.subspan(1))) return *exit;
    if (const auto wrong = bench_contradiction(options.common))
        return fail("bench storage", *wrong, 2);
    const auto duration = parse_duration(options.duration);
    if (!duration) return fail("bench storage", "--duration: " + duration.error().context, 2);
    if (*duration < std::chrono::milliseconds(1) || *duration > std::chrono::minutes(1)) {
        return fail(
            "bench storage", "--duration: " + options.duration + " is not within 1ms and 1m", 2);
    }
    if (const auto may = check_outputs({{options.picture, is_report_page}}); !may)
        return fail("bench storage", "--html: " + describe(may.error()), 2);
    return run_storage(options, *duration, words);
}

} // namespace

int run_bench(std::span<const std::string> arguments) {
    const std::string first = arguments.empty() ? "" : arguments.front();
    if (first == "storage") return storage_command(arguments);
    const bool help = first == "-h" || first == "-help" || first == "--help" || first == "help";
    std::fputs(std::string(bench_usage).c_str(), help ? stdout : stderr);
    if (help) return 0;
    if (first.empty()) return 2;
    const char* const what = first.starts_with("-") ? "unknown flag" : "unknown benchmark";
    std::fprintf(stderr, "promtact bench: %s \"%s\"\n", what, first.c_str());
    return 2;
}

} // namespace promtact::harness
