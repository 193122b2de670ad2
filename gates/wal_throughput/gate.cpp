// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/comparison/wal_bare.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/uring/direct_file.hpp>
#include <promtact/uring/fua.hpp>
#include <promtact/wal/log.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "support/storage/guarded_path_internal.hpp"
#include "wal_throughput/same_cpu_internal.hpp"

namespace promtact::gates {
namespace {

namespace bench = harness::bench;
using bench::BareLog;
using bench::WalJob;
using wal::Log;

constexpr std::string_view wal_throughput_qualified[] = {"wal", "uring"};
constexpr std::string_view wal_throughput_required[] = {"uring_probe", "direct_io"};
constexpr std::uint64_t bare_region_bytes = std::uint64_t{32} << 20;
// With its 2 spares and a released segment, the log takes twice the bare program's region.
constexpr std::uint64_t throughput_segment_bytes = bare_region_bytes / 2;
// The log's first commit of a turn may hold only some of the writers, which costs it under 1 %.
constexpr std::uint64_t commits_per_turn = 128;
constexpr std::size_t confident_pairs = 12; // a bootstrap over fewer gives too narrow an interval

constexpr WalJob throughput_jobs[] = {
    {.writers = 1, .record_bytes = 100, .records = commits_per_turn},
    {.writers = 8, .record_bytes = 1024, .records = 8 * commits_per_turn},
    {.writers = 64, .record_bytes = 1024, .records = 64 * commits_per_turn},
};

std::string row_name(const WalJob& job) {
    return format_text("writers_{}_bytes_{}", job.writers, job.record_bytes);
}

Result<bench::RunFigures> run_log_turn(Log& log, const WalJob& job) {
    PROMTACT_TRY_ASSIGN(const bench::WalRun run, bench::run_wal(log, job));
    PROMTACT_TRY(log.release_prefix(log.durable()));
    return run.figures();
}

Result<bench::PeerComparison> compare_row(
    const GateContext& context, Log& log, BareLog& bare, BareLog::Sync sync, const WalJob& job) {
    WalJob ours = job;
    if (context.sabotaged()) { // every record is committed alone, as without group commit
        ours.writers = 1;
        ours.records = commits_per_turn;
    }
    const MonotonicClock clock;
    const auto end = clock.now() + context.sampling_time() / std::ssize(throughput_jobs);
    bench::PeerPlan plan{.blocks = 12, .rounds_max = 4, .limits = bench::limits_of(job)};
    plan.limits.p50_ratio_ppm_max = ~std::uint64_t{0};
    plan.ours = [&] { return run_log_turn(log, ours); };
    plan.theirs = [&]() -> Result<bench::RunFigures> {
        context.step(row_name(job));
        PROMTACT_TRY_ASSIGN(const bench::WalRun run, bare.run(job, sync));
        return run.figures();
    };
    plan.out_of_time = [&] { return clock.now() > end; };
    return bench::compare_with_peer(plan);
}

/// On a shared CPU the side that computes more is preempted more. Then, and with few pairs, only a
/// ratio below half the limit fails.
Verdict row_verdict(const bench::PeerComparison& row, std::uint64_t limit_ppm, bool shared_cpu) {
    const bool few = row.ours.size() < confident_pairs;
    if (row.verdict == bench::PeerVerdict::pass && !few) return Verdict::pass;
    const bool missed = row.operations.high_ppm < (shared_cpu || few ? limit_ppm / 2 : limit_ppm);
    return missed ? Verdict::fail : Verdict::unsupported;
}

void note_row(
    GateReport& report, const WalJob& job, const bench::PeerComparison& row,
    std::uint64_t foreign_percent) {
    const std::string name = row_name(job);
    const bench::RatioInterval& ratio = row.operations;
    const std::uint64_t limit_ppm = bench::limits_of(job).operations_ratio_ppm_min;
    const auto add = [&](const char* suffix, const char* unit, const char* method,
                         std::uint64_t value) {
        report.measurements.push_back({name + suffix, unit, method, Scalar{value}});
    };
    add("_ratio", "ppm", "geometric mean of paired runs: the log's rate to the bare program's",
        ratio.point_ppm);
    add("_ratio_low", "ppm", "95 % bootstrap interval", ratio.low_ppm);
    add("_ratio_high", "ppm", "95 % bootstrap interval", ratio.high_ppm);
    add("_log", "operations_per_second", "median, records acknowledged",
        bench::median_ops(row.ours));
    add("_ceiling", "operations_per_second", "median, records that the bare program wrote",
        bench::median_ops(row.theirs));
    report.parameters.push_back({name + "_rounds", std::uint64_t{row.ours.size()}});
    report.parameters.push_back({name + "_limit_ppm", limit_ppm});
    const auto percent = [](std::uint64_t value) { return value_text(value, "ppm"); };
    report.summary += (report.summary.empty() ? "" : ", ") + percent(ratio.point_ppm);
    const bool shared_cpu = foreign_percent >= 10;
    const Verdict verdict = row_verdict(row, limit_ppm, shared_cpu);
    if (verdict == Verdict::pass) return;
    if (report.verdict != Verdict::fail) report.verdict = verdict;
    report.reason += format_text(
        "{}{}: {} of the bare program (95 % interval {} to {}, {} pairs), {} required",
        report.reason.empty() ? "" : "; ", name, percent(ratio.point_ppm), percent(ratio.low_ppm),
        percent(ratio.high_ppm), row.ours.size(), percent(limit_ppm));
    if (shared_cpu) {
        report.reason +=
            format_text(", while other programs used {} % of the CPU", foreign_percent);
    }
    report.remedy = wal_throughput_info.remedy;
}

/// Writes through both files twice. A new log zeroes spare segments until it has some to recycle,
/// and a thinly provisioned disk allocates blocks at their first write.
Result<void> warm_up(const GateContext& context, Log& log, BareLog& bare) {
    constexpr WalJob job{.writers = 8, .record_bytes = 16'384, .records = 128};
    for (std::uint64_t done = 0; done < 2 * bare_region_bytes && !context.out_of_time();
         done += job.records * job.record_bytes) {
        PROMTACT_TRY(bare.run(job, BareLog::Sync::separate));
        PROMTACT_TRY(run_log_turn(log, job));
    }
    return {};
}

Result<void> wal_throughput_preflight(const GateOptions& options) {
    return require_space(GateContext(options, false, {}), 3 * bare_region_bytes, bare_region_bytes);
}

} // namespace

const GateInfo wal_throughput_info{
    .id = "wal_throughput",
    .revision = 6,
    .tier = Tier::storage,
    .gate_class = GateClass::full,
    .title = "Write-ahead log: throughput relative to a bare log program",
    .qualifies = wal_throughput_qualified,
    .requires_gates = wal_throughput_required,
    .budget = std::chrono::minutes{5},
    .establishes =
        "with checksums, group commit and segment rotation, the log's commit rate reaches the "
        "stated share of a bare program that only copies and checksums the same records and makes "
        "one flushed write for each group",
    .does_not_establish = "latency, or blocking and event-loop appends; promtact wal bench "
                          "includes them",
    .control = "commit_alone",
    .control_breaks =
        "every record is committed alone, as by a log without group commit; the share "
        "at many writers must be missed",
    .remedy =
        "run it on an idle machine; if the ratio stays low, run promtact wal bench and report "
        "both",
    .preflight = &wal_throughput_preflight,
    .loads_disk = [](const GateOptions&) { return true; }};

Result<GateReport> run_wal_throughput(const GateContext& context) {
    if (const std::string& user = context.options().disk_user; !user.empty()) {
        return GateReport{
            .verdict = Verdict::unsupported,
            .reason = "skipped: " + user,
            .remedy = "stop the disk's other users (seeing them takes root, outside a container), "
                      "or pass --bulk-io force"};
    }
    context.step("guard the log's directory");
    PROMTACT_TRY_ASSIGN(
        const GuardedPath directory,
        GuardedPath::watch(
            target_directory(context) / format_text("promtact-wal-throughput-{}", ::getpid())));
    const wal_throughput::SameCpu same_cpu;
    context.step("prepare the bare program's file");
    PROMTACT_TRY_ASSIGN(const ScratchFile scratch, direct_scratch(context));
    PROMTACT_TRY_ASSIGN(const SyncedFile file, SyncedFile::like(scratch.fd(), scratch.directory()));
    PROMTACT_TRY(fill_with_zeros(file.fd(), bare_region_bytes, "the bare program's file"));
    PROMTACT_TRY_ASSIGN(BareLog bare, BareLog::open(file, bare_region_bytes));
    context.step("create the log");
    wal::LogConfig config;
    config.log.open = wal::LogOptions::Open::create;
    config.log.segment_bytes = throughput_segment_bytes;
    // The log idles during the bare program's turn, which a watermark written then would slow.
    config.log.watermark_delay_ns = 60'000'000'000;
    config.only = wal::Engine::inline_sync;
    PROMTACT_TRY_ASSIGN(const auto log, Log::open(directory.path(), config));
    context.step("warm up");
    PROMTACT_TRY(warm_up(context, *log, bare));

    GateReport report{.verdict = Verdict::pass};
    report.parameters = {
        sample_parameter(context),
        {"segment_bytes", config.log.segment_bytes},
        {"filesystem", uring::filesystem_name(file.fd())}};
    for (const WalJob& job : throughput_jobs) {
        if (context.sabotaged() && job.writers == 1) continue; // has no group commit to lose
        // With FUA, RWF_DSYNC sends no flush, and the gates qualify only flushes.
        BareLog::Sync sync = BareLog::Sync::separate;
        if (uring::lacks_fua(file.directory()) && !context.out_of_time()) {
            PROMTACT_TRY_ASSIGN(sync, bare.faster_sync(job));
        }
        const bool separate = sync == BareLog::Sync::separate;
        report.parameters.push_back(
            {row_name(job) + "_ceiling_mode",
             std::string(separate ? "pwrite+fdatasync" : "pwrite+RWF_DSYNC")});
        PROMTACT_TRY_ASSIGN(const auto row, compare_row(context, *log, bare, sync, job));
        note_row(report, job, row, same_cpu.foreign_percent());
    }
    context.step("close the log");
    PROMTACT_TRY(log->close());
    if (is_grey(report.verdict)) report.reason.insert(0, "inconclusive: ");
    report.summary = "with 1, 8 and 64 writers, the WAL reaches " + report.summary +
                     " of the rate of a program that only checksums and writes the same records";
    return report;
}

} // namespace promtact::gates
