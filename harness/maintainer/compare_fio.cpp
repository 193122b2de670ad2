// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact-maintainer compare-fio: the commit path beside fio.
#include <cstdio>

#include <promtact/base/text/format.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/gates/format.hpp>

#include "bench/report.hpp"
#include "commands/bench/bench_common.hpp"
#include "maintainer/commands.hpp"

namespace promtact::harness {
namespace {

using bench::SyncKind;

constexpr std::string_view fio_footer =
    R"(Promtact and fio's io_uring engine (registered buffer and file, O_DIRECT, 4 KiB, depth 1)
write the same blocks of the same file, in blocks of ABBA. pass: the geometric mean of the paired
ratios is at least 0.95 for operations per second and at most 1.05 for p50. fail: a 95 % interval
excludes its limit. While an interval contains its limit, rounds are added, up to --rounds. Every
verdict is of all pairs so far.

examples:
  promtact-maintainer compare-fio --sync fdatasync

exit codes:
  0   pass
  1   fail, or an error
  2   bad flag
  5   budget_exhausted: inconclusive after the last round
  77  unsupported: fio is not installed, or no direct I/O here
)";

struct FioOptions {
    BenchCommon common{};
    std::string sync = "both";
    std::string ring = "best";
    std::uint64_t operations = 4000;
    std::uint64_t blocks = 5;
    std::uint64_t rounds = 3;
};

Result<bench::PeerComparison> compare(
    const FioOptions& options, const gates::SyncedFile& file, SyncKind sync, std::string& text) {
    bench::PeerPlan plan;
    plan.blocks = static_cast<std::uint32_t>(options.blocks);
    plan.rounds_max = static_cast<std::uint32_t>(options.rounds);
    plan.seed = options.common.seed_value;
    using uring::RingMode;
    const auto ring =
        choice_named(options.ring, {RingMode::deferred, RingMode::cooperative, RingMode::plain});
    plan.ours = [&] { return bench::run_two_steps(file, options.operations, sync, ring); };
    plan.theirs = [&]() -> Result<bench::RunFigures> {
        PROMTACT_TRY_ASSIGN(
            const auto fio, bench::run_fio(file, {.operations = options.operations, .sync = sync}));
        return bench::RunFigures{fio.operations_per_second, fio.operation_p50()};
    };
    plan.after_round = [&](const bench::PeerComparison& round) {
        const std::string line = format_text(
            "{} round {}: {}; {}\n", to_string(sync), round.rounds, to_string(round.verdict),
            bench::round_text(round));
        text += line;
        std::fputs(line.c_str(), stderr);
    };
    return bench::compare_with_peer(plan);
}

// The verdict compares like with like, and io_uring with a separate sync is rarely the fastest way.
Result<void> add_fastest_mode(
    const FioOptions& options, const gates::SyncedFile& file, SyncKind sync,
    const bench::PeerComparison& comparison, gates::GateRecord& record, std::string& text) {
    PROMTACT_TRY_ASSIGN(
        const auto modes,
        bench::rank_fio_modes(file, {.operations = options.operations, .sync = sync}));
    const std::uint64_t best = modes.front().operations_per_second;
    record.notes.push_back(
        "fio's fastest durable mode here is " + bench::fio_mode(modes.front().job) + ", with " +
        gates::grouped(best) + " ops/s; this path reaches " +
        gates::ratio_text(bench::median_ops(comparison.ours), best) + " of that");
    text += record.notes.back() + "\n";
    return {};
}

Result<std::vector<gates::GateRecord>>
compare_all(const FioOptions& options, std::span<const std::string> words, std::string& text) {
    PROMTACT_TRY_ASSIGN(const std::string version, bench::fio_version());
    PROMTACT_TRY_ASSIGN(
        const gates::SyncedFile file,
        bench::prepare_file(
            options.common.directory, bench::Layout::overwritten, options.operations));
    std::vector<gates::GateRecord> records;
    for (const SyncKind sync : {SyncKind::fdatasync, SyncKind::fsync}) {
        if (options.sync != "both" && options.sync != to_string(sync)) continue;
        const Started started;
        PROMTACT_TRY_ASSIGN(
            const bench::PeerComparison comparison, compare(options, file, sync, text));
        records.push_back(
            bench::peer_record(
                comparison, {}, sync, version,
                {.run = maintainer_run(started, "compare-fio", words, options.common.seed_value),
                 .parameters = {
                     {"operations_per_run", options.operations}, {"ring", options.ring}}}));
        PROMTACT_TRY(add_fastest_mode(options, file, sync, comparison, records.back(), text));
        const bool open = comparison.verdict == bench::PeerVerdict::inconclusive;
        text += format_text(
            "{}: {}\n", records.back().id,
            open ? "budget_exhausted" : to_string(comparison.verdict));
    }
    return records;
}

} // namespace

int run_compare_fio(std::span<const std::string> words) {
    FioOptions options;
    FlagSet flags("promtact-maintainer compare-fio", "Runs the commit path and fio side by side.");
    add_bench_flags(flags, options.common);
    flags.choice(
        "sync", options.sync, {"both", "fdatasync", "fsync"}, "sync call after each write");
    flags.choice(
        "ring", options.ring, {"best", "deferred", "cooperative", "plain"},
        "io_uring setup mode; best: the first one that the kernel supports");
    flags.number("operations", options.operations, 100, 1'000'000, "writes per run");
    flags.number("blocks", options.blocks, 3, 100, "blocks of ABBA per round, two pairs each");
    flags.number("rounds", options.rounds, 1, 10, "maximum number of rounds");
    flags.footer(fio_footer);
    if (const auto exit = flags.parse(words)) return *exit;
    if (const auto wrong = bench_contradiction(options.common))
        return fail("compare-fio", *wrong, 2);
    const Started started;
    std::string text;
    auto records = compare_all(options, words, text);
    if (!records) return bench_fail("compare-fio", records.error());
    return bench_conclude(
        "compare-fio", options.common, std::move(*records), std::move(text), started);
}

} // namespace promtact::harness
