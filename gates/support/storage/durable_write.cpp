// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>

#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/origin.hpp>
#include <promtact/uring/block_writer.hpp>

#include "body_internal.hpp"
#include "direct_target_internal.hpp"
#include "durable_write_internal.hpp"
#include "flush_evidence_internal.hpp"
#include "framework/verdict/unseen_flushes_internal.hpp"
#include "sync_writer_internal.hpp"
#include "timed_writes_internal.hpp"
#include "watch/gate_trace_internal.hpp"

namespace promtact::gates {
namespace {

using Clock = std::chrono::steady_clock;
using uring::WriteMode;

constexpr std::uint32_t written_bytes = uring::block_bytes;

// What the operations of all segments added up to.
struct Tally {
    WriteTally writes{};
    std::vector<FlushSegment> segments{};
    DiskTraffic traffic{};
    std::uint64_t cached_writes = 0; // those of the traffic that went to a volatile cache
};

// The counters of the disks below the target, or why there are none.
using Watch = Result<DiskWatch>;

Watch watch_below(const DurableTarget& target) {
    if (target.device) return DiskWatch::below(*target.device);
    return Error{Errc::unsupported, 0, "no block device is visible below " + target.filesystem};
}

Result<DiskTraffic> traffic_of(const Watch& watch) {
    if (!watch) return DiskTraffic{};
    return watch->read();
}

// Others are watched as long as the last stretch of ours took, within bounds that keep a slow disk
// inside the budget and a fast one measurable.
Result<void> watch_idle(const DiskWatch& watch, std::uint64_t like_ns, FlushSegment& segment) {
    const std::uint64_t ns = std::clamp<std::uint64_t>(like_ns, 2'000'000, 200'000'000);
    PROMTACT_TRY_ASSIGN(const DiskTraffic before, watch.read());
    const auto start = Clock::now();
    std::this_thread::sleep_for(std::chrono::nanoseconds(ns));
    segment.idle_ns = ns_since(start);
    PROMTACT_TRY_ASSIGN(const DiskTraffic after, watch.read());
    segment.idle_flushes = (after - before).flushes;
    return {};
}

// A slow disk should spend its time in the timed part.
std::chrono::nanoseconds counting_time(const GateContext& context) {
    if (!context.quick()) return context.sampling_time();
    return std::min<std::chrono::nanoseconds>(context.sampling_time(), std::chrono::seconds{5});
}

// On a slow disk, a segment ends when its share of the sampling time is over.
Result<void> write_segment(
    const GateContext& context, SyncWriter& writer, const Watch& watch, std::uint64_t first_byte,
    FlushSegment& segment, Tally& tally) {
    const DurablePlan plan = durable_plan(context);
    PROMTACT_TRY_ASSIGN(const DiskTraffic before, traffic_of(watch));
    const auto start = Clock::now();
    const auto end = start + counting_time(context) / static_cast<std::int64_t>(plan.segments);
    WriteTimer timer;
    timer.find_threads();
    do {
        const std::uint64_t number = tally.writes.latency.count();
        fill_pattern(writer.block(), context.options().seed, number);
        timer.start();
        PROMTACT_TRY(writer.write(first_byte + number * written_bytes));
        tally.writes.record(timer.stop());
    } while (++segment.operations < plan.operations_per_segment && Clock::now() < end);
    segment.active_ns = ns_since(start);
    PROMTACT_TRY_ASSIGN(const DiskTraffic after, traffic_of(watch));
    segment.active_flushes = (after - before).flushes;
    tally.traffic += after - before;
    return {};
}

Result<Tally> write_blocks(
    const GateContext& context, SyncWriter& writer, const Watch& watch,
    const DurableTarget& target) {
    const DurablePlan plan = durable_plan(context);
    Tally tally;
    const Watch cached = watch ? watch->cached() : watch;
    PROMTACT_TRY_ASSIGN(const DiskTraffic cached_before, traffic_of(cached));
    std::uint64_t like_ns = 0;
    for (std::uint64_t s = 0; s < plan.segments; ++s) {
        const std::string of = std::to_string(s + 1) + "/" + std::to_string(plan.segments);
        FlushSegment segment;
        context.step("count background flushes " + of);
        if (watch) PROMTACT_TRY(watch_idle(*watch, like_ns, segment));
        context.step("durable writes " + of);
        PROMTACT_TRY(write_segment(context, writer, watch, target.first_byte, segment, tally));
        like_ns = segment.active_ns;
        tally.segments.push_back(segment);
        if (context.out_of_time()) break;
    }
    PROMTACT_TRY_ASSIGN(const DiskTraffic cached_after, traffic_of(cached));
    tally.cached_writes = (cached_after - cached_before).writes;
    return tally;
}

std::vector<Parameter> parameters_of(
    const DurableTarget& target, const Watch& watch, const SyncWriter& writer, const Tally& tally) {
    const BlockDeviceFacts disk = watch ? watch->disks().front() : BlockDeviceFacts{};
    return {
        {"operations", tally.writes.latency.count()},
        {"segments", std::uint64_t{tally.segments.size()}},
        {"block_bytes", std::uint64_t{written_bytes}},
        {"queue_depth", std::uint64_t{1}},
        {"io_path", writer.io_path()},
        {"ring_mode", writer.ring_mode()},
        {"target", target.kind},
        {"filesystem", target.filesystem},
        {"device", target.device ? target.device->name : "unknown"},
        {"disks", watch ? watch->names() : "unknown"},
        {"write_cache", disk.write_cache.empty() ? "unknown" : disk.write_cache},
        {"fua", disk.fua ? (*disk.fua ? "yes" : "no") : std::string("unknown")},
        {"logical_sector_bytes", std::uint64_t{disk.logical_sector_bytes}},
        {"physical_sector_bytes", std::uint64_t{disk.physical_sector_bytes}},
        {"scheduler", disk.scheduler.empty() ? "unknown" : disk.scheduler}};
}

// overwrites: those of the timed part if there was one, else those of the tally.
void add_measurements(
    const WriteTally& overwrites, const Tally& tally, bool counted, GateReport& report) {
    const std::uint64_t operations = tally.writes.latency.count();
    std::vector<Measurement> list{
        {"durable_write_latency", "ns",
         "steady clock around each write and its flush, nearest-rank percentiles",
         overwrites.latency},
        {"throughput", "operations_per_second", "operations divided by the sum of their latencies",
         Scalar{overwrites.per_second()}},
        {"flushes_per_operation", "count", "flush counter of /sys/block/*/stat while writing",
         Ratio{tally.traffic.flushes, operations}},
        {"device_bytes_per_operation", "bytes", "write sectors of /sys/block/*/stat while writing",
         Ratio{tally.traffic.write_bytes, operations}}};
    if (!counted) list.resize(2);
    overwrites.add_cpu_wait("", list);
    report.measurements.insert(report.measurements.begin(), list.begin(), list.end());
}

GateReport unverified(const std::string& why, std::string remedy) {
    return {
        .verdict = Verdict::unsupported,
        .reason = "flushes cannot be counted: " + why,
        .remedy = std::move(remedy),
        .summary = "not verified"};
}

// No other run of this gate would see them.
GateReport unseen(const std::string& why) {
    GateReport report = unverified(
        why, "run promtact gates plug-pull in this directory, since its pass answers this check; "
             "in a container, test a volume");
    report.parameters.push_back({unseen_flushes_parameter, true});
    return report;
}

GateReport dropped(std::string why, std::string remedy = {}) {
    return {
        .verdict = Verdict::fail,
        .reason = std::move(why),
        .remedy = std::move(remedy),
        .summary = "DO NOT reach stable storage"};
}

// Only a power cut shows whether a battery or a capacitor protects that cache.
GateReport withheld(const HiddenCache& hidden) {
    return dropped(
        "the write cache of " + hidden.drive + " is on, but " + hidden.queue +
            " is set to write through, so the kernel sends it no flush",
        "write \"write back\" to /sys/block/" + hidden.queue +
            "/queue/write_cache, and remove the script or udev rule that changed it; if a battery "
            "protects the cache, pass promtact gates plug-pull with this setting instead");
}

// A disk with a volatile cache must have counted our flushes; one without gets none from the
// kernel, so there the completed syncs are the evidence. The summary continues "flushes ...".
GateReport check_flushes(
    const DurableTarget& target, const Watch& watch, const Tally& tally, std::uint64_t syncs) {
    if (!target.not_durable.empty()) return dropped(target.not_durable);
    if (!watch) return unseen(watch.error().context);
    const std::string disks = watch->names();
    const std::string writes = grouped(tally.writes.latency.count()) + " writes reported durable";
    if (!watch->expects_flushes()) {
        if (syncs < tally.writes.latency.count())
            return dropped(grouped(syncs) + " syncs completed for " + writes);
        return {
            .verdict = Verdict::pass,
            .summary = "not needed: " + disks + " reports no volatile cache"};
    }
    const FlushJudgement judgement = judge_flushes(tally.segments);
    if (judgement.evidence == FlushEvidence::undeterminable) {
        return unverified(
            "other programs flush " + disks + " too often", "run it again when the disk is idle");
    }
    if (judgement.evidence == FlushEvidence::missing) {
        // A cache device may have taken the writes, or the disk may hold only a pool's metadata.
        // That excuses no write without a sync.
        if (20 * tally.cached_writes < tally.traffic.writes &&
            syncs >= tally.writes.latency.count())
            return unseen("the writes went past " + watch->cached().names() + " to another disk");
        return dropped(
            disks + " has a write-back cache, but only " + grouped(tally.traffic.flushes) +
            " flushes reached it for " + writes);
    }
    GateReport report{.verdict = Verdict::pass, .summary = "reach " + disks};
    if (judgement.background > 0) {
        report.notes.push_back(
            grouped(judgement.background) +
            " flushes per segment came from other programs and were subtracted");
    }
    return report;
}

void check_latency(
    const DiskMeasurement& disk, std::chrono::nanoseconds max_p99, const Profile& profile,
    GateReport& report) {
    const auto limit = static_cast<std::uint64_t>(max_p99.count());
    if (limit == 0) return;
    report.parameters.push_back({"max_p99_ns", limit});
    if (report.verdict == Verdict::fail) return;
    const std::string flag = "--max-p99 " + duration_text(limit);
    const DiskFinding found =
        judge_disk(disk, {limit, "exceeds " + flag, "meets " + flag, profile.stall_ns()}).both;
    if (found.suitable == false) {
        report.parameters.push_back({"max_p99_missed", true});
        report.verdict = Verdict::fail;
        report.reason = found.reason;
        report.remedy =
            !found.cpu_contention
                ? "use a faster disk, or one that other programs do not write to"
                : "reduce the CPU load or raise the cgroup's CPU quota, then measure again";
    } else if (!found.suitable && disk.duration_ns > 0 && report.verdict == Verdict::pass) {
        report.verdict = Verdict::unsupported;
        report.reason = found.reason;
    }
}

// A plug-pull test answers for the withheld flushes, but not for --max-p99.
void leave_to_power_cut(
    const DiskMeasurement& disk, std::chrono::nanoseconds max_p99, const Profile& profile,
    GateReport& report) {
    GateReport speed{.verdict = Verdict::pass};
    check_latency(disk, max_p99, profile, speed);
    if (speed.verdict != Verdict::pass) {
        report.reason += "; also, " + speed.reason;
        return;
    }
    report.parameters.push_back({unseen_flushes_parameter, true});
    report.parameters.push_back({withheld_flushes_parameter, true});
}

stalls::Rows traced_rows(const DiskMeasurement& disk, std::uint64_t limit_ns) {
    const auto keeps_up = [&](const PatternLatency& pattern) {
        return pattern.cpu_wait && pattern.cpu_wait->p99_without_ns < limit_ns;
    };
    stalls::Rows rows{.frequent = {"overwrite_p99", "append_p99", "write_steadiness"}};
    rows.device_keeps_up =
        keeps_up(disk.overwrites) && keeps_up(disk.appends) &&
        std::max(disk.overwrites.latency.p99(), disk.appends.latency.p99()) > limit_ns;
    rows.add_stall("write_stall", disk.slowest_pause_ns > disk.slowest_ns / 2);
    return rows;
}

std::string speed_summary(const DiskMeasurement& disk) {
    const Histogram& overwrites = disk.overwrites.latency;
    std::string text =
        grouped(overwrites.count()) + " writes, p99 " + duration_text(overwrites.p99());
    if (disk.appends.latency.count() > 0)
        text += ", appends p99 " + duration_text(disk.appends.latency.p99());
    if (disk.duration_ns > 0) text += ", slowest " + duration_text(disk.slowest_ns);
    return text;
}

} // namespace

DurablePlan durable_plan(const GateContext& context) noexcept {
    // Write-back or a discard of the full sample's 40 MB could stall another user of the disk.
    const bool few = context.quick() || !context.options().disk_user.empty();
    return {.segments = 10, .operations_per_segment = few ? 40U : 1000U};
}

Result<void> require_durable_space(const GateContext& context) {
    const std::uint64_t bytes = durable_plan(context).operations() * written_bytes + (2U << 20);
    // The blocks of an emptied log are not free until the next journal commit.
    const std::uint64_t log = context.options().duration.count() > 0 ? append_file_bytes : 0;
    return require_space(context, bytes + 2 * log, std::max(bytes, log));
}

Result<GateReport>
run_durable_writes(const GateContext& context, DurableTarget target, WriteMode mode) {
    const Watch watch = watch_below(target);
    const std::uint64_t blocks = durable_plan(context).operations();
    TimedTarget timed{
        .file = UniqueFd{::fcntl(target.writer.get(), F_DUPFD_CLOEXEC, 0)},
        .first_byte = target.first_byte,
        .blocks = blocks,
        .appends = target.kind == "file"};
    if (!timed.file) return Error::from_errno(errno, "duplicate a descriptor");
    std::optional<stalls::GateTrace> trace;
    if (timed.appends) {
        trace.emplace(context, target_directory(context), stalls::GateTrace::Timed::all_threads);
        timed.every_second = [&] { trace->poll(); };
    }
    context.step("open the writer");
    PROMTACT_TRY_ASSIGN(
        SyncWriter writer, SyncWriter::open(std::exchange(target.writer, {}), mode));
    PROMTACT_TRY_ASSIGN(const Tally tally, write_blocks(context, writer, watch, target));
    const auto hidden =
        watch && target.not_durable.empty() ? find_hidden_cache(*watch) : std::nullopt;
    GateReport report =
        hidden ? withheld(*hidden) : check_flushes(target, watch, tally, writer.syncs());
    report.parameters.append_range(parameters_of(target, watch, writer, tally));
    report.parameters.push_back(sample_parameter(context));
    report.parameters.push_back({"write_mode", std::string(to_string(mode))});
    report.parameters.push_back({"flushes", report.summary});
    context.step("close the writer");
    PROMTACT_TRY(writer.close());
    context.step("read back through a second descriptor");
    PROMTACT_TRY_ASSIGN(
        const auto difference, first_difference(
                                   target.reader.get(), target.first_byte,
                                   tally.writes.latency.count(), context.options().seed));
    if (difference) {
        report.verdict = Verdict::fail;
        report.reason = "block " + std::to_string(*difference) +
                        " reads back differently from what was reported durable";
        report.remedy = "check the kernel log and the health of the device";
        report.parameters.push_back({damaged_block_parameter, std::uint64_t{*difference}});
    }
    const bool answerable = hidden && !difference;
    WriteTally overwrites = tally.writes;
    // The speed of a disk that loses data, or of a scratch loop device, is of no use.
    const bool may_qualify = report.verdict != Verdict::fail || answerable;
    if (context.options().duration.count() > 0 && !context.sabotaged() && may_qualify &&
        target.kind != "loop device") {
        // The writes so far had rests between them, so only a stall among them counts.
        overwrites = {.slowest = tally.writes.slowest};
        PROMTACT_TRY(run_timed_writes(context, std::move(timed), overwrites, report));
    }
    add_measurements(overwrites, tally, watch.has_value(), report);
    const DiskMeasurement disk = read_disk_measurement(report.measurements, report.samples);
    if (trace) trace->record(report, traced_rows(disk, context.options().profile.sync_p99_ns));
    report.summary = difference ? "" : speed_summary(disk) + ", flushes " + report.summary;
    // The control must fail for its missing flushes, not for its speed.
    if (context.sabotaged()) return report;
    check_latency(disk, target.max_p99, context.options().profile, report);
    if (answerable) leave_to_power_cut(disk, target.max_p99, context.options().profile, report);
    return report;
}

} // namespace promtact::gates
