// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/error_text.hpp>
#include <promtact/base/storage/held_disks.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/temp_directory.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "power_cut/subjects_internal.hpp"
#include "support/storage/node_storage_internal.hpp"

namespace promtact::gates {
namespace power_cut {
namespace {

using block::FileSystem;

constexpr std::string_view qualified[] = {"base", "uring", "wal", "raft", "verification"};
constexpr std::string_view required[] = {"uring_probe"};
// Without a journal a missing sync shows soonest.
constexpr std::array file_systems{
    FileSystem::ext4_nojournal, FileSystem::ext4, FileSystem::xfs, FileSystem::btrfs};

struct Subject {
    std::string name{};
    std::function<Result<void>(Rig&)> cut{};
    bool every_file_system = false; // even in the quick sample
    Tally tally{};
};

std::vector<Subject> subjects_of(const GateContext& context, NodeOperations& node) {
    const bool quick = context.quick();
    const bool omit_syncs = context.sabotaged();
    std::vector<Subject> subjects{
        {"log", [=](Rig& rig) { return cut_log(rig, quick ? 8 : 120, omit_syncs); }, true},
        {"large_groups", [=](Rig& rig) { return cut_large_groups(rig, quick ? 5 : 30); }},
        {"store", [=](Rig& rig) { return cut_store(rig, quick ? 3 : 60); }},
        // Without a journal, the sync that follows pruning would hide a missing one.
        {"snapshots", [=](Rig& rig) { return cut_snapshots(rig, quick ? 3 : 30); }, true},
        {"service", [=](Rig& rig) { return cut_service(rig, quick ? 4 : 21); }}};
    for (const std::vector<Operation>& group : {file_operations(), node.all()}) {
        for (const Operation& operation : group) {
            subjects.push_back({operation.name, [=](Rig& rig) {
                                    return sweep_operation(rig, operation, quick ? 1 : 64);
                                }});
        }
    }
    return subjects;
}

Result<void> preflight(const GateOptions&) {
    Result<void> first = block::check_host(FileSystem::ext4);
    const auto usable = [](FileSystem kind) { return block::check_host(kind).has_value(); };
    if (std::ranges::none_of(file_systems, usable)) return first;
    if (process::find_program(cluster::server_program())) return {};
    return Error{Errc::unsupported, 0, "the promtact program is not in PATH"};
}

// Sets the report's verdict and reason if a subject fails or its cuts prove nothing.
Result<void> cut_all(
    const GateContext& context, Rig& rig, const std::string& file_system, bool all,
    std::vector<Subject>& subjects, GateReport& report) {
    for (Subject& subject : subjects) {
        if (!all && !subject.every_file_system) continue;
        const std::string name = subject.name + " on " + file_system;
        context.step(name);
        rig.tally = {};
        const Result<void> held = subject.cut(rig);
        if (rig.broken()) return *rig.broken();
        subject.tally.add(rig.tally);
        if (!held) {
            report.verdict = Verdict::fail;
            report.reason = name + ": " + describe(held.error());
            if (subject.name != "service") return {};
            for (const char* log : {"node-1.log", "node-2.log", "node-3.log"})
                quote_log(rig.scratch() / "cluster", log, report);
            return {};
        }
        if (const std::string why = rig.tally.vacuity(); !why.empty()) {
            report.verdict = Verdict::vacuous;
            report.reason = name + ": " + why;
        }
    }
    return {};
}

void summarise(
    const std::vector<Subject>& subjects, const std::string& covered, GateReport& report) {
    Tally total;
    for (const Subject& subject : subjects) {
        total.add(subject.tally);
        report.measurements.push_back(
            count_measurement("cuts_" + subject.name, "power cuts", subject.tally.cuts));
    }
    report.measurements.insert(
        report.measurements.begin(),
        {count_measurement("cuts", "power cuts", total.cuts),
         count_measurement(
             "acknowledged", "writes and operations that a cut followed", total.acknowledged),
         count_measurement(
             "with_unflushed_data", "cuts that found unflushed writes", total.with_unflushed_data),
         count_measurement("inside_flush", "cuts inside a flush", total.inside_flush),
         count_measurement(
             "with_torn_writes", "cuts that kept part of a write", total.with_torn_writes),
         count_measurement(
             "during_recovery", "cuts while a store or node started", total.during_recovery)});
    report.summary = "none of " + grouped(total.acknowledged) + " acknowledged writes lost in " +
                     grouped(total.cuts) + " cuts on " + covered;
}

} // namespace
} // namespace power_cut

const GateInfo power_cut_info{
    .id = "power_cut",
    .tier = Tier::protocol,
    .title = "The WAL and a three-node service survive power cuts on real file systems",
    .qualifies = power_cut::qualified,
    .requires_gates = power_cut::required,
    .budget = std::chrono::seconds{60},
    .full_budget = std::chrono::minutes{20},
    .establishes =
        "on the listed file systems, over a modelled disk that loses and tears unflushed writes, "
        "the log, the Raft store, snapshots, a three-node service, backups, restores and "
        "generated files keep everything they acknowledged, and recover without repair",
    .does_not_establish = "that this host's disks honour flushes, because the disk is a model; "
                          "that two of three nodes can serve after a cut",
    .control = "omit_syncs",
    .control_breaks = "fdatasync and fsync report success without being called; acknowledged data "
                      "must be found missing",
    .remedy = "this is a bug in Promtact or in the named file system; report it with the reason, "
              "the seed and the kernel version",
    .preflight = &power_cut::preflight,
    .tasks = 64,
    .descriptors = 128};

Result<GateReport> run_power_cut(const GateContext& context) {
    PROMTACT_TRY(power_cut::preflight(context.options()));
    const std::filesystem::path& parent = context.options().directory;
    PROMTACT_TRY_ASSIGN(const auto scratch, TempDirectory::create(parent.empty() ? "." : parent));
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    PROMTACT_TRY(block::isolate_mounts());
    const ScopedSysCalls calls(context.sabotaged() ? power_cut::calls_without_syncs() : sys());
    power_cut::NodeOperations node(scratch.path());
    std::vector<power_cut::Subject> subjects = power_cut::subjects_of(context, node);

    GateReport report{.verdict = Verdict::pass};
    std::string covered;
    for (const block::FileSystem kind : power_cut::file_systems) {
        const std::string name(to_string(kind));
        if (const Result<void> usable = block::check_host(kind); !usable) {
            report.notes.push_back(name + " was not covered: " + usable.error().context);
            continue;
        }
        if (!covered.empty() && context.out_of_time()) {
            report.notes.push_back(name + " was not covered: the gate ran out of time");
            continue;
        }
        const bool all = covered.empty() || !context.quick();
        covered += (covered.empty() ? "" : ", ") + name;
        power_cut::Rig rig(scratch.path(), kind, context.options().seed);
        PROMTACT_TRY(power_cut::cut_all(context, rig, name, all, subjects, report));
        if (report.verdict == Verdict::fail) break;
    }
    report.parameters = {
        {"file_systems", covered},
        {"all_subjects_on", context.quick() ? covered.substr(0, covered.find(',')) : covered},
        {"seed", context.options().seed},
        sample_parameter(context)};
    if (report.verdict == Verdict::pass) power_cut::summarise(subjects, covered, report);
    return report;
}

} // namespace promtact::gates
