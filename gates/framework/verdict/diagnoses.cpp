// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One diagnosis for each cause, from those that the gates recorded or else from the rows.
#include <algorithm>
#include <array>
#include <map>

#include <promtact/gates/format.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace diagnosis_rules {
namespace {

constexpr std::uint64_t second_cause_ppm = 250'000;
constexpr const char* short_of_cpu = "The host is short of CPU";
constexpr const char* short_of_memory = "The host is short of memory";
constexpr const char* host_pauses = "The host pauses its processes";
constexpr std::array timing_rows{"overwrite_p99",    "append_p99",       "write_stall",
                                 "write_steadiness", "snapshot_stall",   "write_bandwidth",
                                 "read_bandwidth",   "light_load_stall", load_row};

// A row that shows a cause directly. It joins any diagnosis of that cause.
struct Sign {
    std::string_view row{};
    Cause cause = Cause::unexplained;
    const char* summary = nullptr;        // if the row is enough for a diagnosis...
    CheckResult from = CheckResult::fail; // ...with this result
    bool slows_the_disk = false;
};

constexpr Sign signs[] = {
    {"cpu_throttling", Cause::cpu, "The cgroup's CPU quota throttles its processes",
     CheckResult::warning},
    {"cpu_steal", Cause::cpu, short_of_cpu},
    {"cpu_share", Cause::cpu, short_of_cpu},
    {"cpu_limit", Cause::cpu},
    {"swapping", Cause::memory, short_of_memory},
    {"free_memory", Cause::memory, short_of_memory},
    {"memory_pressure", Cause::memory},
    {"memory_limit", Cause::memory},
    {"host_pause", Cause::cpu},
    {"host_pause", Cause::pause, host_pauses},
    {"io_limit", Cause::throttle, "The cgroup's I/O limit may be what slows the disk",
     CheckResult::warning, true},
    {"disk_in_use", Cause::neighbour, "Another user of the disk may be what slows it",
     CheckResult::warning, true}};

struct Candidate {
    Diagnosis diagnosis{};
    const Finding* from = nullptr;
    bool recorded = false;
};

// An undecided row keeps its own remedy, which says how to decide it.
bool needs_a_cause(const Check& row) {
    return row.result == CheckResult::fail || row.result == CheckResult::warning;
}

bool is_negligible(const CpuWait& wait) {
    constexpr std::uint64_t idle_wakeup_ns = 200'000; // an idle host stays below this
    return wait.p99_ns < idle_wakeup_ns || wait.p99_ns < wait.p99_without_ns / 5;
}

Diagnosis cpu_wait_of(const DiskMeasurement& disk, const Profile& profile) {
    Diagnosis cpu{Cause::cpu, short_of_cpu, {}, "reduce the CPU load or raise the CPU quota"};
    const std::uint64_t limit = profile.sync_p99_ns;
    bool decisive = false;
    const auto take = [&](const PatternLatency& pattern, const char* row, const std::string& name) {
        const auto& wait = pattern.cpu_wait;
        if (!wait || is_negligible(*wait)) return;
        decisive = decisive || wait->p99_without_ns < limit;
        cpu.checks.emplace_back(row);
        cpu.evidence.push_back(
            "p99 of " + name + " is " + duration_text(pattern.latency.p99()) + ", and " +
            duration_text(wait->p99_without_ns) + " without the wait for a CPU");
    };
    take(disk.overwrites, "overwrite_p99", "overwrites");
    take(disk.appends, "append_p99", "appends");
    if (!decisive) cpu.checks.clear();
    if (judge_disk(disk, latency_limit(profile)).both.cpu_contention)
        cpu.checks.emplace_back("write_steadiness");
    if (disk.slowest_cpu_wait_ns > disk.slowest_ns / 2) {
        cpu.checks.emplace_back("write_stall");
        cpu.evidence.push_back(
            "the slowest write waited " + duration_text(disk.slowest_cpu_wait_ns) + " for a CPU");
    }
    return cpu;
}

void add_measured(const Finding& finding, const Profile& profile, std::vector<Candidate>& all) {
    const GateRecord& record = *finding.record;
    const DiskMeasurement disk = read_disk_measurement(record.measurements, record.samples);
    all.push_back({cpu_wait_of(disk, profile), &finding});
    if (disk.slowest_pause_ns <= disk.slowest_ns / 2) return;
    all.push_back(
        {{Cause::pause,
          host_pauses,
          {"a thread without I/O stood still for " + duration_text(disk.slowest_pause_ns) +
           " of the slowest write"},
          "look for VM snapshots, migration or swapping",
          {"write_stall", "host_pause"}},
         &finding});
}

// A block device has one row for all its measurements.
void add_device(const Finding& finding, const Profile& profile, std::vector<Candidate>& all) {
    const GateRecord& record = *finding.record;
    if (record.verdict == Verdict::fail && parameter_of(record, "max_p99_missed").empty()) return;
    Diagnosis cpu =
        cpu_wait_of(read_disk_measurement(record.measurements, record.samples), profile);
    if (std::ranges::count(cpu.checks, "overwrite_p99") == 0) return;
    cpu.checks = {record.id};
    all.push_back({std::move(cpu), &finding});
}

void add_signs(const Finding& finding, std::vector<Candidate>& all) {
    for (const Sign& sign : signs) {
        const auto row = std::ranges::find(finding.rows, sign.row, &Check::id);
        if (row == finding.rows.end() || sign.summary == nullptr || !needs_a_cause(*row) ||
            row->result < sign.from)
            continue;
        Diagnosis one{
            sign.cause, sign.summary, {row->title + ": " + row->value}, row->remedy, {row->id}};
        if (sign.cause == Cause::cpu) one.checks.emplace_back("host_pause");
        if (sign.slows_the_disk) {
            one.checks.assign(timing_rows.begin(), timing_rows.end());
            one.evidence.emplace_back("its share of the delay was not measured");
        }
        all.push_back({std::move(one), &finding});
    }
}

// A trace ends at a loop device, so it blames that device for other users of its backing disk.
void blame_backing_disk(const Finding& in_use, std::vector<Candidate>& all) {
    const std::string disk = parameter_of(*in_use.record, "backing_disk");
    if (disk.empty()) return;
    for (Candidate& one : all) {
        if (one.diagnosis.cause != Cause::device || one.from->role.part != GateRole::Part::disk)
            continue;
        one.diagnosis.cause = Cause::neighbour;
        one.diagnosis.summary = "Another user of " + disk + " may be what slows its loop device";
        one.diagnosis.remedy = "repeat the run when " + disk + " is idle";
    }
}

// The recorded ones come first: in the order of the gates, and within a gate by their share.
std::vector<Candidate> candidates_of(std::span<const Finding> findings, const Profile& profile) {
    std::vector<Candidate> all;
    for (const Finding& finding : findings) {
        if (!finding.record) continue;
        std::vector<Diagnosis> recorded = finding.record->diagnoses;
        std::ranges::stable_sort(recorded, std::greater{}, &Diagnosis::share_ppm);
        for (Diagnosis& one : recorded)
            all.push_back({std::move(one), &finding, true});
    }
    for (const Finding& finding : findings) {
        if (finding.role.kind == GateRole::Kind::latency && finding.record)
            add_measured(finding, profile, all);
        if (finding.role.kind == GateRole::Kind::device_latency && finding.record)
            add_device(finding, profile, all);
        if (finding.record) blame_backing_disk(finding, all);
        add_signs(finding, all);
    }
    return all;
}

// What the row's own gate found, unless that is nothing and the same run shows more.
const Candidate*
cause_of(const Check& row, const Finding& finding, std::span<const Candidate> all) {
    const auto load = finding.record ? finding.record->load : std::nullopt;
    if (load && load->limit == LoadLimit::cpu) return nullptr; // the disk was not tried
    const auto names = [&](const Candidate& one) {
        return std::ranges::count(one.diagnosis.checks, row.id) > 0;
    };
    const auto is_own = [&](const Candidate& one) {
        return one.recorded && one.from == &finding && names(one);
    };
    const auto own = std::ranges::find_if(all, is_own);
    if (own != all.end() && own->diagnosis.cause != Cause::unexplained) return &*own;
    for (const Candidate& one : all) {
        if (names(one) && !is_own(one) && one.diagnosis.cause != Cause::unexplained) return &one;
    }
    return own == all.end() ? nullptr : &*own;
}

class Shown {
  public:
    Diagnosis* find(Cause cause) {
        const auto found = std::ranges::find(all_, cause, &Diagnosis::cause);
        return found == all_.end() ? nullptr : &*found;
    }
    // The first of a cause speaks for the others.
    Diagnosis& add(const Diagnosis& diagnosis) {
        if (Diagnosis* known = find(diagnosis.cause)) return *known;
        all_.emplace_back(diagnosis).checks.clear();
        return all_.back();
    }
    void explain(Check& row, Diagnosis& diagnosis) {
        if (!causes_.emplace(&row, diagnosis.cause).second) return;
        diagnosis.checks.push_back(row.id);
        if (!diagnosis.remedy.empty()) row.remedy = diagnosis.remedy;
    }
    [[nodiscard]] std::optional<Cause> cause(const Check& row) const {
        const auto found = causes_.find(&row);
        return found == causes_.end() ? std::nullopt : std::optional(found->second);
    }
    std::vector<Diagnosis> take() { return std::move(all_); }

  private:
    std::vector<Diagnosis> all_{};
    std::map<const Check*, Cause> causes_{};
};

void join_signs(Finding& finding, Shown& shown) {
    for (const Sign& sign : signs) {
        const auto row = std::ranges::find(finding.rows, sign.row, &Check::id);
        Diagnosis* diagnosis = shown.find(sign.cause);
        if (row != finding.rows.end() && needs_a_cause(*row) && diagnosis != nullptr)
            shown.explain(*row, *diagnosis);
    }
}

// With --max-p99 the gate itself fails for the latency that its other rows show.
void join_missed_limit(Finding& finding, Shown& shown) {
    if (!finding.record || parameter_of(*finding.record, "max_p99_missed").empty()) return;
    const auto gate = std::ranges::find(finding.rows, finding.gate, &Check::id);
    for (const Check& row : finding.rows) {
        if (const auto cause = shown.cause(row); cause && gate != finding.rows.end())
            shown.explain(*gate, *shown.find(*cause));
    }
}

// A shortage of CPU is other programs' doing only if host_health saw neither a quota nor steal.
bool is_others_load(std::optional<Cause> cause, const HostFindings& findings) {
    if (cause != Cause::cpu) return cause == Cause::neighbour;
    const Finding& health = findings.of(GateRole::Kind::health);
    const auto limits_the_cpu = [](const Check& row) {
        return (row.id == "cpu_throttling" || row.id == "cpu_steal") && needs_a_cause(row);
    };
    return health.record && std::ranges::none_of(health.rows, limits_the_cpu);
}

void leave_undecided(HostFindings& findings, const Shown& shown) {
    for (Finding& finding : findings.all) {
        for (Check& row : finding.rows) {
            if (row.result != CheckResult::fail || !is_others_load(shown.cause(row), findings))
                continue;
            row.result = CheckResult::unknown;
            findings.disturbed = true;
        }
    }
}

} // namespace
} // namespace diagnosis_rules

bool waited_for_cpu(
    const DiskMeasurement& disk, const PatternLatency& pattern, std::uint64_t limit_ns) {
    const CpuWait wait = pattern.cpu_wait.value_or(CpuWait{});
    return wait.p99_ns > std::max(limit_ns, wait.p99_without_ns) / 5 ||
           disk.slowest_cpu_wait_ns > std::max(limit_ns, disk.slowest_ns / 2);
}

void diagnose_rows(HostFindings& found, const Profile& profile) {
    namespace rules = diagnosis_rules;
    const std::span<Finding> findings = found.all;
    const std::vector<rules::Candidate> candidates = rules::candidates_of(findings, profile);
    rules::Shown shown;
    for (const CheckResult result : {CheckResult::fail, CheckResult::warning}) {
        for (Finding& finding : findings) {
            for (Check& row : finding.rows) {
                if (row.result != result) continue;
                if (const rules::Candidate* cause = rules::cause_of(row, finding, candidates))
                    shown.explain(row, shown.add(cause->diagnosis));
            }
        }
    }
    for (const rules::Candidate& one : candidates) {
        const auto failed = [&](const Check& row) {
            return row.result == CheckResult::fail &&
                   std::ranges::count(one.diagnosis.checks, row.id) > 0;
        };
        if (one.diagnosis.share_ppm >= rules::second_cause_ppm &&
            std::ranges::any_of(one.from->rows, failed))
            shown.add(one.diagnosis);
    }
    for (Finding& finding : findings) {
        rules::join_signs(finding, shown);
        rules::join_missed_limit(finding, shown);
    }
    rules::leave_undecided(found, shown);
    for (Finding& finding : findings) {
        finding.by_the_host =
            finding.worst() == CheckResult::fail &&
            std::ranges::all_of(finding.rows, [&](const Check& row) {
                return row.result != CheckResult::fail ||
                       clears_the_disk(shown.cause(row).value_or(Cause::unexplained));
            });
    }
    found.diagnoses = shown.take();
}

} // namespace promtact::gates
