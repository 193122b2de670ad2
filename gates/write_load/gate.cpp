// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <thread>

#include <promtact/base/clock.hpp>
#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/cores.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "declarations_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "watch/gate_trace_internal.hpp"
#include "write_load/workload_internal.hpp"

namespace promtact::gates {
namespace load_gate {
namespace {

constexpr std::string_view qualified[] = {"wal"};
// The gate may take 15 s. The rest is for the probes, the control and the end of the trace.
constexpr std::uint64_t steps_ns_max = 13 * second_ns;
// A miss ends its step at once, so without a rest one hiccup could spoil the second step too.
constexpr std::uint64_t rest_ns = second_ns;

Result<void> preflight(const GateOptions& options) {
    const GateContext context(options, false, {});
    for (const auto& directory : {target_directory(context), snapshot_directory(context)}) {
        const StorageStack stack = inspect_storage(directory);
        if (!stack.device && !stack.not_durable.empty())
            return Error{Errc::unsupported, 0, stack.not_durable};
        PROMTACT_TRY(ScratchFile::create(directory));
    }
    return {};
}

bool loads_disk(const GateOptions& options) {
    return options.bulk_io != BulkIo::skip && judges_load(options);
}

std::uint64_t usable_cpus_ppm() {
    const auto quota = ControlGroups::read().value_or({}).cpu_quota_ppm();
    const std::uint64_t cores = usable_cores(std::thread::hardware_concurrency());
    return std::min(cores * 1'000'000, quota.value_or(UINT64_MAX));
}

// Runs the steps, and keeps what they measured.
class Trials {
  public:
    Trials(const GateContext& context, Workload workload)
        : context_(context), workload_(std::move(workload)) {}

    Result<LoadLimit> try_rate(std::uint64_t rate) {
        if (rate > default_load_rate && options_.bulk_io == BulkIo::skip)
            return untried("--bulk-io skip was given");
        if (rate > default_load_rate && !options_.disk_user.empty())
            return untried("it could stall another program: " + options_.disk_user);
        const Step step = step_at(rate, options_);
        std::uint64_t needed_ns = step.length_ns;
        for (const std::uint64_t wait_ns : {std::uint64_t{0}, rest_ns}) {
            const std::uint64_t from_ns = elapsed_ns() + wait_ns;
            if (from_ns + needed_ns > steps_ns_max) return untried("the gate ran out of time");
            clock_.sleep(std::chrono::nanoseconds(wait_ns));
            PROMTACT_TRY_ASSIGN(const LoadLimit limit, run(step));
            if (!judges_load(options_)) return untried("--duration is too short to judge a load");
            if (limit <= LoadLimit::untried) return limit;
            // A disk that prolongs a step does the same to the control and each of the probes.
            needed_ns += 4 * (std::max(elapsed_ns() - from_ns, step.length_ns) - step.length_ns);
        }
        if (!options_.disk_user.empty() && !options_.disk_rests)
            return untried("the disk is busy: " + options_.disk_user);
        context_.step("find what limits the load");
        PROMTACT_TRY_ASSIGN(probes_, workload_.probe(step));
        return bottleneck_of(*probes_);
    }

    // Does not wait out a long election timeout.
    Result<LoadLimit> try_with_slow_syncs(std::uint64_t rate) {
        Step step = step_at(rate, {});
        step.injected_ns = 2 * step.p99_ns;
        return run(step);
    }

    LoadLimit untried(std::string why) {
        why_untried_ = std::move(why);
        return LoadLimit::untried;
    }

    [[nodiscard]] GateReport report(const CarriedLoad& load, const Profile& profile) const {
        Check check = load_check(load, profile);
        if (load.limit == LoadLimit::untried) check.detail += ": " + why_untried_;
        GateReport made = checklist_report({&check, 1});
        made.load = load;
        made.summary = check.detail;
        for (const auto& [rate, latency] : latencies_) {
            made.measurements.push_back(
                {format_text("write_at_{}_per_second", rate), "ns",
                 "from when a write was due until the log held it and no commit was in flight",
                 latency});
        }
        made.measurements.push_back(
            {"bytes_written", "bytes", "to the log and the backend", Scalar{workload_.written()}});
        if (!probes_) return made;
        const auto add = [&](const char* name, const char* method, std::uint64_t ns) {
            made.measurements.push_back({name, "ns", method, Scalar{ns}});
        };
        add("probe_least", "one synced page in each file", probes_->least_ns);
        add("probe_scattered", "and the scattered pages of a commit", probes_->scattered_ns);
        add("probe_sequence", "and the bytes of a commit in sequence", probes_->sequence_ns);
        return made;
    }

  private:
    [[nodiscard]] std::uint64_t elapsed_ns() const { return clock_.now_ns() - began_ns_; }

    // Reports any miss as one of the flush time.
    Result<LoadLimit> run(const Step& step) {
        context_.step("try " + load_text(step.rate));
        PROMTACT_TRY_ASSIGN(const bool fits, workload_.prepare(step));
        if (!fits) return untried("free space, memory or the limit on file size is too small");
        PROMTACT_TRY_ASSIGN(const Answers answers, workload_.run(step));
        latencies_[step.rate] = answers.latency();
        return answers.missed() ? LoadLimit::flush_time : LoadLimit::none;
    }

    const GateContext& context_;
    const GateOptions& options_ = context_.options();
    Workload workload_;
    MonotonicClock clock_{};
    std::uint64_t began_ns_ = clock_.now_ns();
    std::map<std::uint64_t, Histogram> latencies_{}; // of the last step at each rate
    std::optional<Probes> probes_{};
    std::string why_untried_{};
};

Result<GateReport> run_control(Trials& trials) {
    PROMTACT_TRY_ASSIGN(const LoadLimit limit, trials.try_with_slow_syncs(default_load_rate));
    if (limit == LoadLimit::untried)
        return Error{Errc::unsupported, 0, "needs more free space, memory or RLIMIT_FSIZE"};
    const CarriedLoad load = limit == LoadLimit::none ? CarriedLoad{.rate = default_load_rate}
                                                      : CarriedLoad{0, default_load_rate, limit};
    return trials.report(load, {});
}

} // namespace
} // namespace load_gate

const GateInfo write_load_info{
    .id = "write_load",
    .tier = Tier::storage,
    .title = "The host carries a rate of writes",
    .qualifies = load_gate::qualified,
    .budget = std::chrono::seconds{30},
    .establishes = "the largest class of load for which the host has the CPUs, and at which a log "
                   "and a backend like etcd's answered 99 % of their writes in time",
    .does_not_establish = "the same with other members, reads, larger values or compaction, or "
                          "after a volume's burst credit ends",
    .control = "slow_syncs",
    .control_breaks = "each sync of the log is held for twice the limit",
    .remedy = "use a faster volume or more CPUs, or ask for less with --load",
    .preflight = &load_gate::preflight,
    .loads_disk = &load_gate::loads_disk};

Result<GateReport> run_write_load(const GateContext& context) {
    const Profile& profile = context.options().profile;
    PROMTACT_TRY(load_gate::preflight(context.options()));
    PROMTACT_TRY_ASSIGN(auto workload, load_gate::Workload::open(context));
    load_gate::Trials trials(context, std::move(workload));
    if (context.sabotaged()) return load_gate::run_control(trials);

    stalls::GateTrace trace(
        context, target_directory(context), stalls::GateTrace::Timed::all_threads);
    const std::uint64_t cpus_ppm = load_gate::usable_cpus_ppm();
    const auto try_rate = [&](std::uint64_t rate) {
        trace.poll();
        return trials.try_rate(rate);
    };
    PROMTACT_TRY_ASSIGN(CarriedLoad load, load_gate::climb(profile, cpus_ppm, try_rate));
    const bool by_disk = load.limit > LoadLimit::untried && load.limit != LoadLimit::cpu;
    GateReport traced;
    trace.record(traced, by_disk ? stalls::Rows{.frequent = {load_row}} : stalls::Rows{});
    // The verdict weighs the cause of a failed row, but would take any other miss for the host's.
    if (!load.misses(profile.load_rate) && load_gate::blames_others(traced.diagnoses))
        load.limit = trials.untried("other programs used the disk or the CPUs");

    GateReport report = trials.report(load, profile);
    report.parameters = std::move(traced.parameters);
    report.parameters.push_back({"usable_cpus_ppm", cpus_ppm});
    for (Diagnosis& one : traced.diagnoses) {
        if (one.cause == Cause::device) one.remedy.clear(); // the row names what the device lacks
        add_diagnosis(report, one);
    }
    return report;
}

} // namespace promtact::gates
