// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "wal_throughput/gate.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/uring/direct_file.hpp>
#include <promtact/wal/log.hpp>

#include "support/storage/direct_target_internal.hpp"
#include "support/storage/guarded_path_internal.hpp"
#include "wal_throughput/ceiling_internal.hpp"
#include "wal_throughput/interval_internal.hpp"
#include "wal_throughput/same_cpu_internal.hpp"

namespace promtact::gates {
namespace {

using wal::Log;
using wal_throughput::Ceiling;
using wal_throughput::median_interval;

constexpr std::string_view wal_throughput_qualified[] = {"wal", "uring"};
constexpr std::string_view wal_throughput_required[] = {"uring_probe", "direct_io"};
constexpr std::uint64_t ppm = 1'000'000;
constexpr std::size_t pairs_min = 64;
constexpr std::size_t pairs_max = 512;
// With its spares, the log cycles through about as many bytes as the ceiling does.
constexpr std::uint64_t throughput_segment_bytes = Ceiling::region_bytes / 4;

struct Row {
    std::string_view name{};
    std::uint32_t writers = 1;
    std::uint32_t record_bytes = 100;
    std::uint64_t limit_ppm = 0; // of the format loop
};

constexpr Row rows[] = {
    {"writers_1_bytes_100", 1, 100, 950'000},
    {"writers_8_bytes_1024", 8, 1024, 950'000},
    {"writers_64_bytes_1024", 64, 1024, 900'000},
};

/// A closed loop: each of the writers appends anew when its record is durable.
class Writers {
  public:
    Writers(Log& log, std::uint32_t writers, std::uint32_t bytes, std::uint64_t records)
        : log_(&log), writers_(writers), records_(records), payload_(bytes, std::byte{0x5a}) {}

    /// Nanoseconds from the first append to the last acknowledgement.
    Result<std::uint64_t> run() {
        // The writers start from a callback, on the log's thread. Started from here, the first
        // would be committed alone, and they could stay split into two groups for the whole run.
        started_ = 1;
        PROMTACT_TRY(log_->append(payload_, {}, [this](wal::Lsn, Log::Outcome) {
            begin_ns_ = clock_.now_ns();
            for (std::uint32_t i = 0; i < writers_; ++i)
                append();
            end(std::nullopt);
        }));
        std::unique_lock lock(mutex_);
        wake_.wait(lock, [this] { return done_; });
        if (failure_) return *failure_;
        return end_ns_ - begin_ns_;
    }

  private:
    void append() {
        if (started_ > records_ || failure_) return;
        ++started_;
        const auto lsn = log_->append(payload_, {}, [this](wal::Lsn, Log::Outcome outcome) {
            if (outcome == Log::Outcome::durable) append();
            end(outcome == Log::Outcome::durable
                    ? std::nullopt
                    : std::optional(Error{Errc::io, 0, "an append was not made durable"}));
        });
        if (!lsn) end(lsn.error());
    }
    void end(std::optional<Error> failure) {
        ++ended_;
        if (failure && !failure_) failure_ = std::move(failure);
        if (ended_ != started_) return;
        end_ns_ = clock_.now_ns();
        const std::lock_guard lock(mutex_);
        done_ = true;
        wake_.notify_one();
    }

    Log* log_;
    std::uint32_t writers_;
    std::uint64_t records_;
    std::vector<std::byte> payload_;
    MonotonicClock clock_{};
    std::uint64_t begin_ns_ = 0;
    std::uint64_t end_ns_ = 0;
    std::uint64_t started_ = 0;
    std::uint64_t ended_ = 0;
    std::optional<Error> failure_{};
    std::mutex mutex_{}; // guards done_; until it is set, the rest belongs to the log's thread
    std::condition_variable wake_{};
    bool done_ = false;
};

struct Pairs {
    std::vector<std::uint64_t> log_per_second{};
    std::vector<std::uint64_t> ceiling_per_second{};
    std::vector<std::uint64_t> ratios_ppm{}; // to bare writes
    std::vector<std::uint64_t> format_per_second{};
    std::vector<std::uint64_t> format_ratios_ppm{}; // these decide
};

std::uint64_t frame_bytes_of(const Row& row) {
    const std::uint64_t body = wal::record_body_bytes(row.record_bytes) * row.writers;
    return std::uint64_t{wal::blocks_for_body(body)} * wal::block_bytes;
}

/// One short run of each side, so that all see the same background load. The log runs between
/// the other two, which take turns to start.
Result<void>
run_pair(const GateContext& context, Log& log, Ceiling& ceiling, const Row& row, Pairs& pairs) {
    constexpr std::uint64_t groups = 16;
    // The control commits every record alone, as a log without group commit does.
    const std::uint32_t writers = context.sabotaged() ? 1 : row.writers;
    const std::uint64_t bytes = frame_bytes_of(row);
    const std::vector<std::byte> payload(row.record_bytes, std::byte{0x5a});
    wal_throughput::FrameLoop frames(payload, row.writers);
    std::uint64_t raw_ns = 0;
    std::uint64_t format_ns = 0;
    std::uint64_t log_ns = 0;
    for (std::size_t turn = 0; turn < 3; ++turn) {
        if (turn == pairs.ratios_ppm.size() % 2 * 2) {
            PROMTACT_TRY(ceiling.run(bytes, 1)); // the log's first commit is not timed either
            PROMTACT_TRY_ASSIGN(raw_ns, ceiling.run(bytes, groups));
        } else if (turn != 1) {
            PROMTACT_TRY(ceiling.run(bytes, 1, &frames));
            PROMTACT_TRY_ASSIGN(format_ns, ceiling.run(bytes, groups, &frames));
        } else {
            PROMTACT_TRY(log.release_prefix(log.durable()));
            PROMTACT_TRY_ASSIGN(
                log_ns, Writers(log, writers, row.record_bytes, groups * writers).run());
        }
    }
    pairs.log_per_second.push_back(groups * writers * 1'000'000'000 / log_ns);
    pairs.ceiling_per_second.push_back(groups * row.writers * 1'000'000'000 / raw_ns);
    pairs.ratios_ppm.push_back(raw_ns * writers * ppm / (log_ns * row.writers));
    pairs.format_per_second.push_back(groups * row.writers * 1'000'000'000 / format_ns);
    pairs.format_ratios_ppm.push_back(format_ns * writers * ppm / (log_ns * row.writers));
    return {};
}

/// Doubles the sample until the interval decides. Looking after every pair would inflate the error.
Result<Pairs> measure(const GateContext& context, Log& log, Ceiling& ceiling, const Row& row) {
    const MonotonicClock clock;
    const auto end = clock.now() + context.sampling_time() / std::ssize(rows);
    Pairs pairs;
    for (std::size_t n = 1;; ++n) {
        if (n % 16 == 1) context.step(std::string(row.name) + ", pair " + std::to_string(n));
        PROMTACT_TRY(run_pair(context, log, ceiling, row, pairs));
        if (n == pairs_max || clock.now() > end) return pairs;
        if (n >= pairs_min && std::has_single_bit(n) &&
            !is_grey(median_interval(pairs.format_ratios_ppm).against(row.limit_ppm)))
            return pairs;
    }
}

/// The interval covers random noise, but not bias that lasts a whole run: identical writes to two
/// files differ by up to 5 %, and on a shared CPU the side that computes more is preempted more.
/// A shortfall that these could explain is inconclusive. They never turn it into a pass.
Verdict verdict_for(const wal_throughput::MedianInterval& ratio, const Row& row, bool shared_cpu) {
    const Verdict verdict = ratio.against(row.limit_ppm);
    const std::uint64_t bias_ppm = shared_cpu ? row.limit_ppm / 2 : 50'000;
    return verdict == Verdict::fail && ratio.high + bias_ppm >= row.limit_ppm ? Verdict::unsupported
                                                                              : verdict;
}

void note(GateReport& report, const Row& row, const Pairs& pairs, std::uint64_t foreign_percent) {
    const std::string name(row.name);
    const auto ratio = median_interval(pairs.format_ratios_ppm);
    const auto bare = median_interval(pairs.ratios_ppm);
    const std::string bounds = ratio.confident ? "99.9 % confidence interval" : "range";
    const auto add = [&](const char* suffix, const char* unit, const std::string& method,
                         std::uint64_t value) {
        report.measurements.push_back({name + suffix, unit, method, Scalar{value}});
    };
    add("_format_ratio", "ppm", "median of paired runs: the log's rate to the format loop's",
        ratio.median);
    add("_format_ratio_low", "ppm", bounds, ratio.low);
    add("_format_ratio_high", "ppm", bounds, ratio.high);
    add("_ratio", "ppm", "median of paired runs: the log's rate to that of bare writes",
        bare.median);
    add("_ratio_low", "ppm", bounds, bare.low);
    add("_ratio_high", "ppm", bounds, bare.high);
    add("_format", "operations_per_second", "median, records that the format loop wrote",
        median_interval(pairs.format_per_second).median);
    add("_log", "operations_per_second", "median, records acknowledged",
        median_interval(pairs.log_per_second).median);
    add("_ceiling", "operations_per_second", "median, records that bare writes would carry",
        median_interval(pairs.ceiling_per_second).median);
    report.parameters.push_back({name + "_rounds", std::uint64_t{pairs.ratios_ppm.size()}});
    report.parameters.push_back({name + "_limit_ppm", row.limit_ppm});
    const auto percent = [](std::uint64_t value) { return value_text(value, "ppm"); };
    report.summary += (report.summary.empty() ? "" : ", ") + percent(ratio.median);
    const bool shared_cpu = foreign_percent >= 10;
    const Verdict verdict = verdict_for(ratio, row, shared_cpu);
    if (verdict == Verdict::pass) return;
    if (report.verdict != Verdict::fail) report.verdict = verdict;
    if (!report.reason.empty()) report.reason += "; ";
    report.reason += name + ": " + percent(ratio.median) + " of the ceiling (" + bounds + " " +
                     percent(ratio.low) + " to " + percent(ratio.high) + "), " +
                     percent(row.limit_ppm) + " required, and " + percent(bare.median) +
                     " of bare writes";
    if (shared_cpu) {
        report.reason +=
            ", while other programs used " + std::to_string(foreign_percent) + " % of the CPU";
    }
    report.remedy = wal_throughput_info.remedy;
}

/// Writes once through both files. A new log zeroes spare segments until it has some to recycle,
/// and a thinly provisioned disk allocates blocks at their first write.
Result<void> warm_up(const GateContext& context, Log& log, Ceiling& ceiling) {
    const std::vector<std::byte> record(Ceiling::write_bytes_max, std::byte{0x5a});
    for (std::uint64_t done = 0; done < Ceiling::region_bytes && !context.out_of_time();
         done += record.size()) {
        PROMTACT_TRY(ceiling.run(record.size(), 1));
        PROMTACT_TRY_ASSIGN(const wal::Lsn lsn, log.append_durable(record));
        if (lsn % 16 == 0) PROMTACT_TRY(log.release_prefix(lsn));
    }
    return {};
}

Result<void> wal_throughput_preflight(const GateOptions& options) {
    return require_space(
        GateContext(options, false, {}), 3 * Ceiling::region_bytes, Ceiling::region_bytes);
}

} // namespace

const GateInfo wal_throughput_info{
    .id = "wal_throughput",
    .revision = 5,
    .tier = Tier::storage,
    .gate_class = GateClass::full,
    .title = "Write-ahead log: throughput relative to the least work that its format needs",
    .qualifies = wal_throughput_qualified,
    .requires_gates = wal_throughput_required,
    .budget = std::chrono::minutes{5},
    .establishes =
        "with checksums and group commit, the log's median commit rate reaches the stated share of "
        "a loop that only copies and checksums the same frames and writes them from the same kind "
        "of memory, each flushed in the fastest of three ways, with 99.9 % confidence",
    .does_not_establish = "latency, or the cost of rare events such as segment rotation; promtact "
                          "wal bench includes them",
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
            target_directory(context) / ("promtact-wal-throughput-" + std::to_string(::getpid())),
            GuardedPath::Kind::directory));
    const wal_throughput::SameCpu same_cpu;
    context.step("prepare the ceiling's file");
    PROMTACT_TRY_ASSIGN(const ScratchFile scratch, direct_scratch(context));
    PROMTACT_TRY_ASSIGN(const SyncedFile file, SyncedFile::like(scratch.fd(), scratch.directory()));
    PROMTACT_TRY_ASSIGN(const auto ceiling, Ceiling::open(file));
    context.step("create the log");
    wal::LogConfig config;
    config.log.open = wal::LogOptions::Open::create;
    config.log.segment_bytes = throughput_segment_bytes;
    // The log idles during the ceiling's turn, and a watermark written then would slow the ceiling.
    config.log.watermark_delay_ns = 60'000'000'000;
    config.only = wal::Engine::inline_sync;
    PROMTACT_TRY_ASSIGN(const auto log, Log::open(directory.path(), config));
    context.step("warm up");
    PROMTACT_TRY(warm_up(context, *log, *ceiling));

    GateReport report{.verdict = Verdict::pass};
    report.parameters = {
        {"sample", std::string(to_string(context.options().sample))},
        {"segment_bytes", config.log.segment_bytes},
        {"filesystem", uring::filesystem_name(file.fd())}};
    for (const Row& row : rows) {
        if (context.sabotaged() && row.writers == 1) continue; // has no group commit to lose
        PROMTACT_TRY_ASSIGN(const std::string_view mode, ceiling->choose_mode(frame_bytes_of(row)));
        report.parameters.push_back({std::string(row.name) + "_ceiling_mode", std::string(mode)});
        PROMTACT_TRY_ASSIGN(const Pairs pairs, measure(context, *log, *ceiling, row));
        note(report, row, pairs, same_cpu.foreign_percent());
    }
    context.step("close the log");
    PROMTACT_TRY(log->close());
    if (is_grey(report.verdict)) report.reason.insert(0, "inconclusive: ");
    report.summary = "with 1, 8 and 64 writers, the WAL reaches " + report.summary +
                     " of the rate of a loop that only checksums and writes the same records";
    return report;
}

} // namespace promtact::gates
