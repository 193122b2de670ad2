// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <functional>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>

#include "direct_target_internal.hpp"
#include "latency_timeline_internal.hpp"
#include "pause_watch_internal.hpp"
#include "sync_writer_internal.hpp"
#include "timed_writes_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::uint64_t turn_ns_max = 100'000'000;
constexpr std::uint64_t bookkeeping_ns_max = 1'000'000; // a longer gap between writes is a pause

struct WritePattern {
    WriteTally* tally = nullptr;
    std::function<void(std::uint64_t began_ns, std::uint64_t took_ns)> plot{};
    std::uint64_t turn_ns = 0;
    std::function<Result<void>()> write{};
    std::function<Result<void>()> prepare{}; // optional; not part of the latency
};

// Gives the patterns their turns and accounts for the time between writes.
class TimedRun {
  public:
    TimedRun(const GateContext& context, std::span<std::byte> block)
        : context_(context), block_(block) {}

    Result<void>
    run(const std::vector<WritePattern>& patterns, std::uint64_t duration_ns,
        const std::function<void()>& every_second) {
        const std::string total = format_duration(context_.options().duration);
        std::uint64_t announced = UINT64_MAX;
        do {
            if (const std::uint64_t second = now() / 1'000'000'000; second != announced) {
                context_.step("timed writes, " + std::to_string(second) + "s of " + total);
                announced = second;
                every_second();
            }
            for (const WritePattern& pattern : patterns)
                PROMTACT_TRY(take_turn(pattern, std::min(now() + pattern.turn_ns, duration_ns)));
        } while (now() < duration_ns);
        context_.step("judge the timed writes"); // tells the runner when this watch ended
        return {};
    }

    void add_measurements(GateReport& report) const {
        report.measurements.push_back(
            {"unobserved_time", "ns", "sum of the gaps of over 1 ms between two writes",
             Scalar{unobserved_ns_}});
        report.measurements.push_back(
            {"longest_gap", "ns", "between two writes", Scalar{longest_gap_ns_}});
    }

  private:
    [[nodiscard]] std::uint64_t now() const { return clock_.now_ns() - started_ns_; }

    Result<void> take_turn(const WritePattern& pattern, std::uint64_t end_ns) {
        timer_.find_threads(watch_.thread_id());
        do {
            if (pattern.prepare) PROMTACT_TRY(pattern.prepare());
            fill_pattern(block_, context_.options().seed, writes_++);
            const std::uint64_t began = now();
            timer_.start();
            PROMTACT_TRY(pattern.write());
            TimedWrite write = timer_.stop();
            if (write.took_ns > pattern.tally->slowest.took_ns) {
                const std::uint64_t from = started_ns_ + began;
                write.paused_ns = watch_.paused_in({from, from + write.took_ns});
            }
            pattern.tally->record(write);
            pattern.plot(began, write.took_ns);
            const std::uint64_t gap = began - std::min(began, idle_since_ns_);
            if (gap > bookkeeping_ns_max) unobserved_ns_ += gap;
            longest_gap_ns_ = std::max(longest_gap_ns_, gap);
            idle_since_ns_ = began + write.took_ns;
        } while (idle_since_ns_ < end_ns);
        return {};
    }

    const GateContext& context_;
    std::span<std::byte> block_;
    PauseWatch watch_{};
    WriteTimer timer_{};
    MonotonicClock clock_{};
    std::uint64_t started_ns_ = clock_.now_ns();
    std::uint64_t writes_ = 0;
    std::uint64_t idle_since_ns_ = 0;
    std::uint64_t unobserved_ns_ = 0;
    std::uint64_t longest_gap_ns_ = 0;
};

void add_timed_totals(
    const WriteTally& overwrites, const WriteTally& appends, const WriteTally& dsync,
    std::vector<Measurement>& list) {
    const TimedWrite slowest = std::max(
        {overwrites.slowest, appends.slowest, dsync.slowest},
        [](TimedWrite a, TimedWrite b) { return a.took_ns < b.took_ns; });
    const auto add = [&](const char* name, const char* method, std::uint64_t ns) {
        list.push_back({name, "ns", method, Scalar{ns}});
    };
    add("slowest_write", "of any pattern", slowest.took_ns);
    add("slowest_write_cpu_wait", "run-queue time during that write", slowest.cpu_wait_ns);
    add("slowest_write_pause", "lateness of a sleeping thread during that write",
        slowest.paused_ns);
    add("dsync_p50", "4 KiB overwrites by pwrite with O_DSYNC", dsync.latency.p50());
    list.push_back(
        {"dsync_throughput", "operations_per_second",
         "those writes divided by the sum of their latencies", Scalar{dsync.per_second()}});
    if (appends.latency.count() == 0) return;
    list.push_back(
        {"append_latency", "ns",
         "steady clock around a buffered 2,300-byte write to an allocated file and its fdatasync",
         appends.latency});
    appends.add_cpu_wait("append_", list);
}

} // namespace

Result<void> run_timed_writes(
    const GateContext& context, TimedTarget target, WriteTally& overwrites, GateReport& report) {
    const auto duration_ns = static_cast<std::uint64_t>(context.options().duration.count());
    const int direct = ::fcntl(target.file.get(), F_GETFL) & O_DIRECT;
    PROMTACT_TRY_ASSIGN(
        const UniqueFd dsync_file, reopen_descriptor(target.file.get(), O_RDWR | O_DSYNC | direct));
    PROMTACT_TRY_ASSIGN(
        SyncWriter writer, SyncWriter::open(std::move(target.file), uring::WriteMode::separate));
    std::uint64_t written = 0;
    const auto next_block = [&] {
        return target.first_byte + written++ % target.blocks * uring::block_bytes;
    };
    WriteTally appends;
    WriteTally dsync;
    LatencyTimeline overwrite_timeline(duration_ns);
    LatencyTimeline append_timeline(duration_ns);
    const std::uint64_t turn = std::min(turn_ns_max, duration_ns / 4);
    std::vector<WritePattern> patterns{
        {&overwrites, std::bind_front(&LatencyTimeline::record, &overwrite_timeline), turn,
         [&] { return writer.write(next_block()); }},
        {&dsync, std::bind_front(&LatencyTimeline::record_maximum, &overwrite_timeline), turn / 5,
         [&] { return write_whole(dsync_file.get(), writer.block(), next_block()); }}};
    std::optional<AppendLog> log;
    if (target.appends) {
        PROMTACT_TRY_ASSIGN(SyncedFile file, SyncedFile::create(target_directory(context)));
        PROMTACT_TRY(log.emplace(std::move(file)).make_room());
        patterns.push_back(
            {&appends, std::bind_front(&LatencyTimeline::record, &append_timeline), turn,
             [&] { return log->append(writer.block().first(append_bytes)); },
             [&] { return log->make_room(); }});
    }
    TimedRun run(context, writer.block());
    PROMTACT_TRY(run.run(patterns, duration_ns, target.every_second));

    report.measurements.push_back(
        {"timed_duration", "ns", "for which the patterns took turns", Scalar{duration_ns}});
    report.measurements.push_back(
        {"timed_interval", "ns", "covered by each value of the sample series",
         Scalar{overwrite_timeline.interval_ns()}});
    run.add_measurements(report);
    add_timed_totals(overwrites, appends, dsync, report.measurements);
    overwrite_timeline.finish("durable_write", report);
    if (log) append_timeline.finish("append", report);
    return writer.close();
}

} // namespace promtact::gates
