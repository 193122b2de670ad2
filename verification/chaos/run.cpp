// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What surrounds the live part of a run: the checks of the host, new starts and the reports.
#include <algorithm>
#include <thread>

#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/os/private_outputs.hpp>
#include <promtact/base/storage/held_disks.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/chaos/output_directory.hpp>
#include <promtact/scenario/kernel.hpp>

#include "faults/relay_internal.hpp"
#include "nodes/nodes_internal.hpp"
#include "records/output_internal.hpp"
#include "run/live_run_internal.hpp"
#include "verdict/decide_internal.hpp"
#include "verdict/report_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr const char* turned_off = "freshKeys is false";

// A power cut silences its nodes.
bool acts_on_packets(const Plan& plan) {
    return std::ranges::any_of(plan.faults, [&plan](const auto& entry) {
        if (const auto detail = plan.details.find(entry.first); detail != plan.details.end())
            return std::holds_alternative<PortFault>(detail->second);
        if (const auto disk = plan.disk_actions.find(entry.first); disk != plan.disk_actions.end())
            return disk->second == DiskAction::power;
        return is_network_fault(entry.second.kind) && !scenario::is_quiet(entry.second);
    });
}

Result<Report>
publish(const Plan& plan, const RunOptions& options, Observed run, OutputDirectory& directory) {
    Decision decision = decide(plan, run);
    Report report{std::move(run), std::move(decision)};
    report.causes.append_range(find_causes(plan, report));
    const std::string outside = describe_outside_data(report);
    if (!outside.empty() &&
        std::ranges::none_of(report.outside_files, &OutsideFile::read_after_cut))
        report.warnings.push_back(outside);
    std::error_code ignored;
    if (report.verdict == Verdict::pass) std::filesystem::remove_all(options.out / "data", ignored);
    const auto write = [&] { return write_reports(plan, options, report); };
    const bool open = report.verdict == Verdict::pass && !has_private_input;
    if (open) directory.keep_modes();
    PROMTACT_TRY(open ? write() : create_privately(write));
    return report;
}

Result<Report> run_once(
    const Plan& plan, const RunOptions& options, PhaseClock& clock,
    const std::string& no_fresh_keys, KeyTrialResult key_trial = KeyTrialResult::no_objection) {
    clock.enter(&PhaseTimes::network_ns);
    RunOptions absolute = options;
    std::error_code ignored;
    absolute.out = std::filesystem::absolute(options.out, ignored);
    const Scenario& scenario = plan.scenario;
    const bool relay = std::ranges::any_of(
        plan.faults, [](const auto& entry) { return needs_relay(entry.second.kind); });
    const bool clients = std::ranges::any_of(
        plan.faults, [](const auto& entry) { return scenario::names_clients(entry.second); });

    const std::uint64_t before = monotonic_ns();
    PROMTACT_TRY_ASSIGN(
        Network network, Network::create(
                             {scenario.nodes, scenario.seed, scenario.tick_ns, relay, clients,
                              plan.cluster.addresses, relay || acts_on_packets(plan)}));
    // Each start copies the host's mounts anew, with any disk that was mounted since the last.
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    Observed report{
        .setup_ns = monotonic_ns() - before,
        .no_fresh_keys = no_fresh_keys,
        .key_trial = key_trial};
    // A host that forbids the sandbox, through AppArmor for example, is not a failure of the run.
    PROMTACT_TRY(sandbox::Sandbox::start(network.fabric().host(1), {.argv = {"/bin/true"}}));
    PROMTACT_TRY(sandbox::Machine::for_clients(network.fabric(), {.used = {"/tmp"}}));
    PROMTACT_TRY(check_root_support(plan, network.fabric()));
    PROMTACT_TRY(check_clock_support(plan, network.fabric().host(1)));
    PROMTACT_TRY_ASSIGN(
        OutputDirectory directory,
        OutputDirectory::claim(absolute.out, OutputKind::run, options.progress));
    options.progress(format_text(
        "{}: network of {} built in {} ms", scenario.name, strings::counted(scenario.nodes, "node"),
        report.setup_ns / 1'000'000));

    Result<void> ran;
    const auto keeps_disks = [&](const Observed& run) {
        return decide(plan, run).verdict != Verdict::pass;
    };
    const auto body = [&] { ran = run_live(plan, absolute, network, clock, report, keeps_disks); };
    // Disks move their thread into a mount namespace for good, so that is not the caller's.
    plan.cluster.disk ? std::thread(body).join() : body();
    for (std::uint32_t id = 1; plan.cluster.disk && id <= scenario.nodes; ++id)
        std::filesystem::remove(absolute.out / "disks" / std::to_string(id), ignored);
    std::filesystem::remove(absolute.out / "disks", ignored); // unless it holds images
    if (!ran) return ran.error();
    if (must_start_again(plan, report)) return Report{std::move(report), {}};
    report.phases = clock.read();
    return publish(plan, absolute, std::move(report), directory);
}

Result<Report> run_without_nodes(const Plan& plan, RunOptions options, PhaseClock& clock) {
    clock.enter(&PhaseTimes::network_ns);
    std::error_code ignored;
    options.out = std::filesystem::absolute(options.out, ignored);
    PROMTACT_TRY_ASSIGN(Network network, Network::create({.nodes = 2, .relay = true}));
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    PROMTACT_TRY_ASSIGN(
        OutputDirectory directory,
        OutputDirectory::claim(options.out, OutputKind::run, options.progress));
    Observed report;
    clock.enter(&PhaseTimes::workload_ns);
    PROMTACT_TRY(run_on_loopback(plan, options, network, report));
    report.phases = clock.read();
    return publish(plan, options, std::move(report), directory);
}

Result<Report> run_until_started(const Plan& plan, const RunOptions& options, PhaseClock& clock) {
    const bool off = !plan.workload && !plan.cluster.fresh_keys.value_or(true);
    PROMTACT_TRY_ASSIGN(Report report, run_once(plan, options, clock, off ? turned_off : ""));
    // A later failure stands: a crash handler may have called ptrace.
    if (report.duration_ns == 0 && report.tracing.displaced && can_run_untraced(plan)) {
        PROMTACT_ASSERT(plan.cluster.hold_calls);
        options.progress("starting again without tracing, because a node uses ptrace itself");
        Plan untraced = plan;
        untraced.cluster.hold_calls = false;
        return run_until_started(untraced, options, clock);
    }
    if (!must_start_again(plan, report)) return report;
    options.progress("starting again without fresh keys, because " + report.no_fresh_keys);
    Plan fixed = plan;
    fixed.cluster.fresh_keys = false;
    return run_once(fixed, options, clock, report.no_fresh_keys, report.key_trial);
}

} // namespace

Result<Report> run(const Plan& plan, const RunOptions& options) {
    PhaseClock clock;
    if (!plan.cluster.has_client() && options.command.empty())
        return misuse("the cluster needs a \"client\", or a command after --");
    if ((plan.cluster.loopback || !plan.connection_faults.empty()) && options.command.empty())
        return misuse("faults on a test's connections need a test after --");
    if (const Result<void> found = check_programs(plan, options); !found) {
        if (plan.cluster.install.empty()) return found.error();
        const std::string hint = "; to install it, run: " + plan.cluster.install;
        return Error{Errc::invalid_argument, 0, describe(found.error()) + hint};
    }
    if (plan.cluster.loopback) return run_without_nodes(plan, options, clock);
    PROMTACT_TRY(check_disk_support(plan));
    PROMTACT_TRY_ASSIGN(Report report, run_until_started(plan, options, clock));
    report.phases = clock.read(); // now with the writing of the reports
    return report;
}

} // namespace promtact::chaos
