// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact wal bench: the log beside the most this disk can do.
#include <cstdio>
#include <string>
#include <vector>

#include <promtact/base/numbers.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>

#include "bench/fio.hpp"
#include "bench/wal_comparison.hpp"
#include "commands/bench/bench_common.hpp"
#include "wal_verbs.hpp"

namespace promtact::harness {
namespace {

using bench::AppendStyle;

constexpr const char* command = "wal bench";

constexpr std::string_view wal_bench_footer =
    R"(The baseline is a bare program that only copies and checksums the records, makes one durable
write per group and wakes its writers. The target is 0.90 of it, and 0.85 with 64 writers. The two
alternate on the same filesystem; the ratio is the geometric mean over the pairs. A target is
missed if it lies outside the ratio's 95 % interval.
The log has rotation, checksums and durability hints on, and releases its prefix every 32 MiB, as
after a snapshot. While a row's interval contains its target, more pairs are added, up to four
rounds; all of them count.

The ratio to the fastest of fio's durable modes is shown without a target: psync, io_uring or
libaio, with O_DSYNC or fdatasync, writing one record of every writer at once.

RocksDB (also with a recycled log), LevelDB and SQLite are compared with blocking appends if their
libraries are installed (librocksdb7.8, libleveldb1d, libsqlite3-0); each makes every put durable.

examples:
  promtact wal bench --directory /var/lib/data
  promtact wal bench --appends callback --pairs 10 --out results/hosts

exit codes:
  0   no row misses its target
  1   a row failed, or an error
  2   bad flag
  77  unsupported: fio is not installed, or no direct I/O here
)";

struct WalBenchOptions {
    BenchCommon common{};
    std::string engine = "best";
    std::string appends = "all";
    std::string writers = "all";
    std::uint64_t pairs = 6;
    std::uint64_t scale = 100;
    bool stores = true;
};

void show_progress(const bench::WalRow& row) {
    std::fprintf(
        stderr, "%s, %u writers, %u bytes: %s of the bare program, %s of %s\n",
        std::string(to_string(row.job.style)).c_str(), row.job.writers, row.job.record_bytes,
        bench::ppm_text(row.comparison.operations.point_ppm).c_str(),
        bench::ppm_text(row.fio.comparison.operations.point_ppm).c_str(), row.fio.mode.c_str());
}

void show_store(const bench::StoreRow& row) {
    std::fprintf(
        stderr, "beside %s, %u threads: ratio %s\n", std::string(row.store->name).c_str(),
        row.writers, bench::ppm_text(row.comparison.operations.point_ppm).c_str());
}

int run(const WalBenchOptions& options, std::span<const std::string> words) {
    using wal::Engine;
    const Started started;
    const auto version = bench::fio_version();
    if (!version) return bench_fail(command, version.error());
    const auto comparison = bench::compare_wal(
        {.directory = options.common.directory,
         .engine =
             choice_named(options.engine, {Engine::inline_sync, Engine::ring_sync, Engine::pwrite}),
         .only = choice_named(
             options.appends, {AppendStyle::callback, AppendStyle::blocking, AppendStyle::loop}),
         .writers = static_cast<std::uint32_t>(parse_u64(options.writers).value_or(0)),
         .pairs = options.pairs,
         .scale = options.scale,
         .seed = options.common.seed_value,
         .stores = options.stores,
         .after_row = show_progress,
         .after_store = show_store});
    if (!comparison) return bench_fail(command, comparison.error());
    std::vector<std::string> typed{"bench"};
    typed.insert(typed.end(), words.begin(), words.end());
    std::vector<gates::GateRecord> records{bench::wal_record(
        *comparison, *version,
        {.run = started.finish("wal", typed, options.common.seed_value),
         .parameters = {{"pairs", options.pairs}, {"scale", options.scale}}})};
    return bench_conclude(
        command, options.common, std::move(records), bench::wal_text(*comparison), started);
}

} // namespace

int wal_bench(std::span<const std::string> words) {
    WalBenchOptions options;
    FlagSet flags("promtact wal bench", "Compares append throughput with a bare program and fio.");
    add_bench_flags(flags, options.common);
    flags.choice(
        "engine", options.engine, {"best", "inline_sync", "ring_sync", "pwrite"},
        "I/O engine of the threaded log");
    flags.choice(
        "appends", options.appends, {"all", "callback", "blocking", "loop"},
        "only the rows of this kind");
    flags.choice(
        "writers", options.writers, {"all", "1", "8", "64"},
        "only the rows with this many writers");
    flags.number("pairs", options.pairs, 2, 100, "runs of each side per row, two at a time");
    flags.number("scale", options.scale, 1, 10'000, "length of a run");
    flags.flag("stores", options.stores, "also compare with other stores");
    flags.footer(wal_bench_footer);
    if (const auto exit = flags.parse(words)) return *exit;
    if (const auto wrong = bench_contradiction(options.common)) return fail(command, *wrong, 2);
    return run(options, words);
}

} // namespace promtact::harness
