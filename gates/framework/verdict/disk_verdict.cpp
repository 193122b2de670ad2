// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string_view>

#include <promtact/base/assert.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/checklist.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/record.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::uint64_t slow_period_ns = 1'000'000'000;
constexpr std::uint64_t blocked_percent_max = 5;
constexpr std::uint64_t pattern_writes_min = 300; // so that 3 writes, not 1, decide p99
constexpr std::string_view longer_run = "; measure for longer with --duration";

std::uint64_t measured_number(const std::vector<Measurement>& list, const std::string& name) {
    const auto* scalar = measured_as<Scalar>(list, name);
    return scalar == nullptr ? 0 : scalar->value;
}

std::vector<std::uint64_t>
measured_series(const std::vector<SampleSeries>& samples, const std::string& name) {
    const auto found = std::ranges::find(samples, name, &SampleSeries::name);
    return found == samples.end() ? std::vector<std::uint64_t>{} : found->values;
}

// The measurements of overwrites that older results also have carry no prefix.
PatternLatency read_pattern(
    const std::vector<Measurement>& list, const std::vector<SampleSeries>& samples,
    const std::string& name, const std::string& wait_prefix) {
    PatternLatency pattern{
        .p99_last_third = measured_number(list, name + "_p99_last_third"),
        .p50s = measured_series(samples, name + "_p50"),
        .p99s = measured_series(samples, name + "_p99"),
        .maxima = measured_series(samples, name + "_max")};
    if (const auto* latency = measured_as<Histogram>(list, name + "_latency"))
        pattern.latency = *latency;
    const auto* wait = measured_as<Scalar>(list, wait_prefix + "cpu_wait_p99");
    const auto* rest = measured_as<Scalar>(list, wait_prefix + "p99_without_cpu_wait");
    if (wait != nullptr && rest != nullptr) pattern.cpu_wait = CpuWait{wait->value, rest->value};
    return pattern;
}

// The chance that a write which arrives at a random moment waits longer than the limit. A fast disk
// completes so many writes between its pauses that no percentile shows them.
std::uint64_t blocked_percent(const Histogram& latency, std::uint64_t limit_ns) {
    std::uint64_t total = 0;
    std::uint64_t beyond = 0;
    for (const Histogram::Bucket& bucket : latency.buckets()) {
        total += bucket.low * bucket.count;
        beyond += (bucket.low - std::min(bucket.low, limit_ns)) * bucket.count;
    }
    return total < 100 ? 0 : beyond / (total / 100);
}

// The rules for one write pattern. Each returns its objection, or an empty string. Causes are
// left to diagnoses.cpp.
struct PatternRules {
    const DiskMeasurement& disk;
    const PatternLatency& pattern;
    const LatencyLimit& limit;
    std::string name;

    [[nodiscard]] std::uint64_t stall_ns() const { return std::max(limit.stall_ns, limit.p99_ns); }

    [[nodiscard]] std::string p99_text(std::uint64_t p99) const {
        return "p99 " + duration_text(p99) + " of " + name;
    }

    // The p99 of a trial is one of its 2 slowest writes, which must not cost a host its pass.
    [[nodiscard]] bool slow_by_chance() const {
        const Histogram& latency = pattern.latency;
        if (disk.duration_ns == 0 || too_short().empty() || latency.count() >= pattern_writes_min)
            return false;
        const std::uint64_t third_slowest =
            latency.count() - std::min<std::uint64_t>(latency.count(), 2);
        const auto rank_ppm =
            static_cast<std::uint32_t>(third_slowest * 1'000'000 / latency.count());
        return std::max(latency.p50(), latency.percentile_ppm(rank_ppm)) <= limit.p99_ns;
    }

    [[nodiscard]] std::string percentile() const {
        if (pattern.latency.p99() <= limit.p99_ns || slow_by_chance()) return {};
        return p99_text(pattern.latency.p99()) + " " + limit.missed;
    }

    // A stall hits whichever pattern is writing, so it counts against both.
    [[nodiscard]] std::string stall() const {
        if (disk.slowest_ns < stall_ns()) return {};
        return "a write stalled for " + duration_text(disk.slowest_ns) + ", and the limit is " +
               duration_text(stall_ns());
    }

    [[nodiscard]] std::string slow_period() const {
        const auto slow = [&](std::uint64_t median) { return median > limit.p99_ns; };
        const std::uint64_t slow_ns =
            static_cast<std::uint64_t>(std::ranges::count_if(pattern.p50s, slow)) *
            disk.interval_ns;
        if (slow_ns < slow_period_ns) return {};
        const std::string how_long =
            "was over " + duration_text(limit.p99_ns) + " for " + duration_text(slow_ns);
        if (slow(pattern.first_median())) return "the median of " + name + " " + how_long;
        const auto first = std::ranges::find_if(pattern.p50s, slow);
        const auto before = static_cast<std::uint64_t>(first - pattern.p50s.begin());
        return "after " + duration_text(before * disk.interval_ns) + " the median of " + name +
               " rose to " + duration_text(*first) + ", and it " + how_long;
    }

    [[nodiscard]] std::string last_third() const {
        if (pattern.p99_last_third <= limit.p99_ns) return {};
        return p99_text(pattern.p99_last_third) + " in the last third of the run " + limit.missed;
    }

    [[nodiscard]] std::string pauses() const {
        const std::uint64_t percent = blocked_percent(pattern.latency, limit.p99_ns);
        if (percent < blocked_percent_max) return {};
        return format_text(
            "pauses of up to {} would delay {} % of evenly spaced {} by over {}",
            duration_text(pattern.latency.max()), percent, name, duration_text(limit.p99_ns));
    }

    [[nodiscard]] std::string too_short() const {
        const auto needed = std::chrono::nanoseconds(disk_duration_min);
        if (disk.duration_ns == 0 || pattern.p50s.empty())
            return "the result has no timed measurement, so stalls and slowdowns would be missed";
        if (disk.duration_ns >= static_cast<std::uint64_t>(needed.count())) return {};
        return duration_text(disk.duration_ns) + " is too short to judge; use a --duration of " +
               format_duration(needed) + " or more";
    }

    [[nodiscard]] std::string too_few() const {
        if (pattern.latency.count() >= pattern_writes_min) return {};
        return grouped(pattern.latency.count()) + " " + name + " are too few to judge" +
               std::string(longer_run);
    }

    [[nodiscard]] std::string disturbed() const {
        if (disk.unobserved_ns <= disk.duration_ns / 10 && disk.longest_gap_ns < stall_ns())
            return {};
        return "the measurement was interrupted for " + duration_text(disk.unobserved_ns) + " of " +
               duration_text(disk.duration_ns) + "; run it again on an idle host";
    }

    // The latency is within the limit so far, but the run did not see where it settles.
    [[nodiscard]] std::string unsettled() const {
        const bool ends_slow = pattern.last_median() > limit.p99_ns;
        const std::uint64_t start = pattern.median_in_tenth(0);
        const std::uint64_t middle = pattern.median_in_tenth(5);
        const std::uint64_t end = pattern.median_in_tenth(9);
        const bool rising =
            end > limit.p99_ns / 5 && end > start + start / 2 && end > middle + middle / 8;
        if (!ends_slow && !rising) return {};
        return "the median of " + name + " was still rising, from " + duration_text(start) +
               " to " + duration_text(ends_slow ? pattern.last_median() : end) +
               std::string(longer_run);
    }

    [[nodiscard]] DiskFinding
    objection(std::optional<bool> suitable, const std::string& reason) const {
        return {suitable, reason, waited_for_cpu(disk, pattern, limit.p99_ns)};
    }

    [[nodiscard]] DiskFinding finding() const {
        if (pattern.latency.count() == 0) return {std::nullopt, name + " were not measured"};
        std::string found;
        for (const std::string& reason : {percentile(), stall(), slow_period()})
            found += (found.empty() || reason.empty() ? "" : "; ") + reason;
        if (!found.empty()) return objection(false, found);
        // In a short run, a single slow write would trip the next two rules.
        if (const std::string reason = too_short(); !reason.empty()) return {std::nullopt, reason};
        for (const std::string& reason : {last_third(), pauses()})
            if (!reason.empty()) return objection(false, reason);
        for (const std::string& reason : {disturbed(), too_few(), unsettled()})
            if (!reason.empty()) return objection(std::nullopt, reason);
        return {true, p99_text(pattern.latency.p99()) + " " + limit.met};
    }
};

} // namespace

std::uint64_t PatternLatency::first_median() const {
    const auto found = std::ranges::find_if(p50s, [](std::uint64_t p50) { return p50 > 0; });
    return found == p50s.end() ? 0 : *found;
}

std::uint64_t PatternLatency::last_median() const {
    const auto found =
        std::find_if(p50s.rbegin(), p50s.rend(), [](std::uint64_t p50) { return p50 > 0; });
    return found == p50s.rend() ? 0 : *found;
}

std::uint64_t PatternLatency::median_in_tenth(std::size_t tenth) const {
    PROMTACT_ASSERT(tenth < 10);
    std::vector<std::uint64_t> medians;
    for (std::size_t i = p50s.size() * tenth / 10; i < (p50s.size() * (tenth + 1) + 9) / 10; ++i)
        if (p50s[i] > 0) medians.push_back(p50s[i]);
    std::ranges::sort(medians);
    return medians.empty() ? 0 : medians[medians.size() / 2];
}

DiskMeasurement read_disk_measurement(
    const std::vector<Measurement>& measurements, const std::vector<SampleSeries>& samples) {
    DiskMeasurement disk{
        .overwrites = read_pattern(measurements, samples, "durable_write", ""),
        .appends = read_pattern(measurements, samples, "append", "append_"),
        .duration_ns = measured_number(measurements, "timed_duration"),
        .interval_ns = measured_number(measurements, "timed_interval"),
        .slowest_ns = measured_number(measurements, "slowest_write"),
        .slowest_cpu_wait_ns = measured_number(measurements, "slowest_write_cpu_wait"),
        .unobserved_ns = measured_number(measurements, "unobserved_time"),
        .longest_gap_ns = measured_number(measurements, "longest_gap"),
        .dsync_p50_ns = measured_number(measurements, "dsync_p50"),
        .dsync_per_second = measured_number(measurements, "dsync_throughput"),
        .slowest_pause_ns = measured_number(measurements, "slowest_write_pause")};
    disk.slowest_ns =
        std::max({disk.slowest_ns, disk.overwrites.latency.max(), disk.appends.latency.max()});
    return disk;
}

LatencyLimit latency_limit(const Profile& profile) {
    LatencyLimit limit{.p99_ns = profile.sync_p99_ns, .stall_ns = profile.stall_ns()};
    if (profile.name == Profile{}.name && limit.p99_ns == consensus_p99_ns) return limit;
    limit.missed = "is over the limit of " + duration_text(limit.p99_ns);
    limit.met = "is under the limit of " + duration_text(limit.p99_ns);
    return limit;
}

std::vector<Check> disk_checks_for(const Profile& profile, const DiskMeasurement& disk) {
    std::vector<Check> checks;
    if (disk.overwrites.latency.count() == 0) return checks;
    const LatencyLimit limit = latency_limit(profile);
    const bool usual = profile.name == Profile{}.name;
    const std::string p99_max =
        limit.p99_ns == consensus_p99_ns ? "10 ms" : duration_text(limit.p99_ns);
    const DiskFinding both = judge_disk(disk, limit).both;
    const auto add = [&](Check check, bool fails, const char* remedy) {
        check.result = fails ? CheckResult::fail : CheckResult::pass;
        check.remedy = remedy;
        checks.push_back(std::move(check));
    };
    const auto add_p99 = [&](const char* id, const char* title, const PatternLatency& pattern) {
        if (pattern.latency.count() == 0) return;
        const std::uint64_t p99 = pattern.latency.p99();
        add({id, title, duration_text(p99), "at most " + p99_max}, p99 > limit.p99_ns,
            "use a faster disk, or one that other programs do not write to");
        if (p99 <= limit.p99_ns || !PatternRules{disk, pattern, limit, id}.slow_by_chance()) return;
        checks.back().result = CheckResult::unknown;
        checks.back().remedy = "measure for longer, on an idle host";
    };
    add_p99(
        "overwrite_p99", usual ? "Synced overwrite p99 (promtactd)" : "Synced overwrite p99",
        disk.overwrites);
    add_p99("append_p99", usual ? "Synced append p99 (etcd)" : "Synced append p99", disk.appends);
    add({"write_stall", "Slowest synced write", duration_text(disk.slowest_ns),
         "under " + duration_text(limit.stall_ns)},
        disk.slowest_ns >= std::max(limit.stall_ns, limit.p99_ns),
        "look for snapshots, backups, TRIM or path failovers on this volume");
    if (std::ranges::count(checks, CheckResult::fail, &Check::result) > 0) return checks;
    const std::string value = !both.suitable ? "undecided" : *both.suitable ? "steady" : "uneven";
    add({"write_steadiness", "Latency over time", value + " in " + duration_text(disk.duration_ns),
         "no slow period"},
        both.suitable == false,
        "use a volume with provisioned IOPS, without burst credit or a throttle");
    if (both.suitable != true) checks.back().detail = both.reason;
    if (!both.suitable) {
        checks.back().result = CheckResult::unknown;
        checks.back().remedy = "measure for longer, on an idle host";
    }
    return checks;
}

DiskVerdict judge_disk(const DiskMeasurement& disk, const LatencyLimit& limit) {
    DiskVerdict verdict{
        .overwrites = PatternRules{disk, disk.overwrites, limit, "overwrites"}.finding(),
        .appends = PatternRules{disk, disk.appends, limit, "appends"}.finding()};
    verdict.both = verdict.overwrites;
    if (disk.appends.latency.count() > 0 && verdict.overwrites.suitable != false) {
        const bool slower = disk.appends.latency.p99() > disk.overwrites.latency.p99();
        const bool decides = verdict.appends.suitable == false ||
                             (verdict.overwrites.suitable == true &&
                              (slower || !verdict.appends.suitable.has_value()));
        if (decides) verdict.both = verdict.appends;
    }
    if (verdict.both.suitable == true)
        verdict.both.reason += ", with no stall in " + duration_text(disk.duration_ns);
    return verdict;
}

} // namespace promtact::gates
