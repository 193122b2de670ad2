// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <sys/utsname.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/counted.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/scenario/kernel.hpp>

#include "hosted/traffic_internal.hpp"
#include "measure/outage_internal.hpp"
#include "plan/node_names_internal.hpp"
#include "records/output_internal.hpp"
#include "records/violations_internal.hpp"
#include "report_internal.hpp"

namespace promtact::chaos {
namespace {

std::string_view mechanism(const FaultReport& fault) {
    const FaultKind kind = fault.fault.kind;
    if (fault.disk != DiskAction::none) return "modelled_disk";
    if (scenario::is_quiet(fault.fault)) return "workload";
    if (fault.detail && std::holds_alternative<DnsFault>(*fault.detail)) return "name_server";
    if (fault.detail) return std::holds_alternative<CpuFault>(*fault.detail) ? "cgroup" : "tc";
    if (fault.only_thread) return "ptrace";
    if (is_process_fault(kind)) return kind == FaultKind::pause ? "SIGSTOP" : "SIGKILL";
    if (kind == FaultKind::clock) return "seccomp";
    return needs_relay(kind) || fault.connection ? "tap_relay" : "tc";
}

std::string kernel_release() {
    utsname name{};
    ::uname(&name);
    return name.release;
}

void write_by_node(JsonWriter& json, std::string_view name, const std::vector<CutChange>& texts) {
    json.array(name);
    for (const CutChange& one : texts) {
        json.object_item();
        json.field("node", one.node);
        json.field("text", one.text);
        json.end();
    }
    json.end();
}

void write_faults(JsonWriter& json, const Report& report) {
    json.array("faults");
    for (const FaultReport& fault : report.faults) {
        json.object_item();
        json.field("type", fault.type());
        json.field("name", fault.name());
        json.field("mechanism", mechanism(fault));
        json.field_bool("started", fault.started);
        json.field("begin_ns", fault.begin_ns);
        json.field("end_ns", fault.end_ns);
        json.field("fired", fault.fired);
        if (fault.request) json.field("request", fault.request->number);
        if (fault.live) json.field_bool("live", true);
        if (fault.repeats) json.field("repeats", *fault.repeats);
        if (!fault.trigger.empty()) json.field("trigger", fault.trigger);
        if (!fault.trigger.empty()) json.field_bool("held", fault.held);
        if (fault.disk != DiskAction::none) json.field("injected", fault.injected);
        if (fault.disk == DiskAction::power) {
            json.field("unflushed_bytes", fault.unflushed_bytes);
            json.field("kept_bytes", fault.kept_bytes);
            write_by_node(json, "changes", fault.changes);
        }
        if (!fault.last_operations.empty())
            write_by_node(json, "last_operations", fault.last_operations);
        json.end();
    }
    json.end();
}

void write_network(JsonWriter& json, const Report& report) {
    const Histogram& lateness = report.network.relay_lateness_ns;
    json.object("network");
    json.field("setup_ns", report.setup_ns);
    report.network.counted ? json.field("packets", report.network.packets)
                           : json.field_null("packets");
    json.field("unaccounted", report.network.unaccounted);
    json.object("relay");
    json.field_bool("realtime", report.network.relay_realtime);
    json.field("packets", lateness.count());
    json.field("lateness_p50_ns", lateness.p50());
    json.field("lateness_p99_ns", lateness.p99());
    json.field("lateness_max_ns", lateness.max());
    json.end();
    json.end();
}

void write_coverage(JsonWriter& json, const Coverage& coverage) {
    json.object("coverage");
    json.field("reads", coverage.reads);
    json.field("writes", coverage.writes);
    json.field("compare_and_sets", coverage.compare_and_sets);
    json.field("deletes", coverage.deletes);
    json.field("keys_written", coverage.keys_written);
    json.field("fresh_writes", coverage.fresh_writes);
    json.array("nodes");
    std::uint64_t id = 0;
    for (const NodeCoverage& node : coverage.nodes) {
        json.object_item();
        json.field("node", ++id);
        json.field("reads", node.reads);
        json.field("updates", node.updates);
        json.field("read_back", node.read_back);
        json.end();
    }
    json.end();
    json.end();
}

void write_lost_writes(JsonWriter& json, const Report& report) {
    constexpr std::size_t listed_max = 10'000;
    json.object("lost_writes");
    json.field("count", report.lost_writes.size());
    json.array("first");
    for (std::size_t i = 0; i < std::min(report.lost_writes.size(), listed_max); ++i) {
        const history::Operation& write = report.history.operations[report.lost_writes[i].write];
        const history::Operation& read = report.history.operations[report.lost_writes[i].read];
        json.object_item();
        json.field("key", write.key);
        write.value ? json.field("value", *write.value) : json.field_null("value");
        json.field("client", write.client);
        json.field("acknowledged_ns", write.end_ns);
        json.field("missing_on_node", parse_u64(read.node).value_or(0));
        json.field("read_ns", read.begin_ns);
        json.field_bool("on_some_nodes", report.lost_writes[i].on_some_nodes);
        const LostWrite& lost = report.lost_writes[i];
        const auto moment = [&](std::string_view name, std::size_t index) {
            json.object(name);
            json.field("node", parse_u64(report.history.operations[index].node).value_or(0));
            json.field("time_ns", report.history.operations[index].end_ns);
            json.end();
        };
        lost.last_seen ? moment("last_seen", *lost.last_seen) : json.field_null("last_seen");
        moment("first_missing", lost.first_missing.value_or(lost.read));
        json.end();
    }
    json.end();
    json.end();
}

void write_exits(JsonWriter& json, const Report& report) {
    json.array("exits");
    for (const NodeExit& exit : report.exits) {
        json.object_item();
        json.field("node", exit.node);
        json.field("process", exit.process);
        json.field_signed("code", exit.code);
        json.field("time_ns", exit.time_ns);
        json.field("log_line", exit.log_line);
        json.field("place", exit.place);
        json.end();
    }
    json.end();
}

void write_outside_files(JsonWriter& json, const Report& report) {
    json.array("outside_files");
    for (const OutsideFile& file : report.outside_files) {
        json.object_item();
        json.field("node", file.node);
        json.field("path", file.path);
        json.field_bool("read_after_cut", file.read_after_cut);
        json.end();
    }
    json.end();
}

std::string coverage_text(const Report& report) {
    const Coverage& covered = report.coverage;
    if (covered.nodes.empty() && report.program)
        return "the program's properties and the faults; no history was checked";
    if (covered.nodes.empty())
        return "the command's exit code and the faults; no history was checked";
    if (report.workload) return report.workload->covered + describe_idle_nodes(report);
    const auto complete =
        std::ranges::count(covered.nodes, covered.keys_written, &NodeCoverage::read_back);
    const std::string fresh = report.no_fresh_keys.empty()
                                  ? format_text("{} fresh keys were written", covered.fresh_writes)
                                  : "no fresh keys, because " + report.no_fresh_keys;
    return format_text(
        "{} reads, {} writes, {} compare-and-sets and {} deletes succeeded; {}; {} written keys "
        "were "
        "read back through {} of {} nodes{}",
        covered.reads, covered.writes, covered.compare_and_sets, covered.deletes, fresh,
        covered.keys_written, complete, covered.nodes.size(), describe_idle_nodes(report));
}

// Null for registers and locks.
const history::WorkloadReport* checked_workload(const Report& report) {
    return report.workload && report.workload->checked ? &*report.workload->checked : nullptr;
}

void write_history(JsonWriter& json, const Report& report) {
    if (report.workload) {
        json.object("workload");
        json.field("type", to_string(report.workload->type));
        json.field("covered", report.workload->covered);
        json.field("check_flags", report.workload->check_flags);
        json.end();
    }
    json.object("history");
    const history::WorkloadReport* checked = checked_workload(report);
    checked != nullptr ? history::write_json(json, *checked)
                       : history::write_json(json, report.history, report.analysis);
    json.end();
}

std::string program_text(const ProgramCoverage& covered) {
    std::string text;
    for (const auto& [name, count] : covered.evaluations)
        text += format_text("checked: {}: {}\n", name, strings::counted(count, "evaluation"));
    for (const auto& [name, count] : covered.goals) {
        text += format_text(
            "goal: {}: {}\n", name,
            count == 0 ? "not reached" : "reached " + strings::counted(count, "time"));
    }
    if (!covered.simulator_only.empty()) {
        text += format_text(
            "only the simulator covers {}\n", strings::joined(covered.simulator_only, "; "));
    }
    return text + hosted::traffic_text(covered.traffic);
}

void write_program(JsonWriter& json, const ProgramCoverage& covered) {
    if (!covered.traffic.empty()) {
        json.object("traffic");
        for (const auto& [name, value] : covered.traffic)
            json.field(name, value);
        json.end();
    }
    json.strings("simulator_only", covered.simulator_only);
    for (const auto* counts : {&covered.evaluations, &covered.goals}) {
        json.array(counts == &covered.goals ? "goals" : "properties");
        for (const auto& [name, count] : *counts) {
            json.object_item();
            json.field("name", name);
            json.field("count", count);
            json.end();
        }
        json.end();
    }
}

std::string report_json(const Plan& plan, const RunOptions& options, const Report& report) {
    JsonWriter json;
    json.field("schema", "promtact.chaos/1");
    write_decision(json, report);
    json.strings("causes", report.causes);
    json.field("name", plan.scenario.name);
    json.field("seed", format_seed(plan.scenario.seed));
    json.field("nodes", plan.scenario.nodes);
    json.strings("node_names", report.node_names);
    json.field("kernel", kernel_release());
    json.field("command", options.command_line);
    if (report.command_exit) json.field_signed("command_exit", *report.command_exit);
    if (!report.command_output.empty()) json.strings("command_output", report.command_output);
    json.field("duration_ns", report.duration_ns);
    write_phases(json, report.phases);
    write_faults(json, report);
    write_actions(json, report);
    write_network(json, report);
    json.field("leader_changes", report.leader_changes);
    write_leaders(json, report.leaders);
    write_roles(json, report);
    json.array("leader_overlaps");
    for (const LeaderOverlap& overlap : report.leader_overlaps) {
        json.object_item();
        json.numbers("nodes", std::array<std::uint64_t, 2>{overlap.first, overlap.second});
        json.field("begin_ns", overlap.begin_ns);
        json.field("end_ns", overlap.end_ns);
        json.end();
    }
    json.end();
    if (report.load_end_ns) json.field("load_end_ns", *report.load_end_ns);
    json.numbers("completed_by_client", report.completed);
    write_coverage(json, report.coverage);
    if (!report.no_fresh_keys.empty()) json.field("no_fresh_keys", report.no_fresh_keys);
    if (report.padded_bytes > 0) json.field("padded_bytes", report.padded_bytes);
    write_lost_writes(json, report);
    write_exits(json, report);
    write_violations(json, report);
    json.strings("passed_checks", report.passed_checks);
    if (report.program) write_program(json, *report.program);
    write_outage(json, report.outage, report.gap);
    write_outside_files(json, report);
    json.strings("warnings", report.warnings);
    json.strings("allowed_exits", report.allowed_exits);
    write_history(json, report);
    return json.finish();
}

std::string evidence_with_names(const FaultReport& fault, const Report& report) {
    return fault.evidence() + names_note(fault.fault, report.node_names);
}

std::string report_html(const Plan& plan, const RunOptions& options, const Report& report) {
    const std::uint32_t nodes = plan.cluster.loopback ? 0 : plan.scenario.nodes;
    history::Run page{
        .title = plan.scenario.name,
        .verdict = std::string(to_string(report.verdict)),
        .facts =
            {{"Command", options.command_line},
             {"Seed", format_seed(plan.scenario.seed)},
             {"Nodes",
              report.node_names.empty() ? std::to_string(nodes) : names_legend(report.node_names)},
             {"Covered", coverage_text(report)},
             {"Kernel", kernel_release()},
             {"Packets between nodes",
              report.network.counted ? std::to_string(report.network.packets) : "not counted"}},
        .leaders = report.leaders};
    if (const Histogram& lateness = report.network.relay_lateness_ns; lateness.count() > 0)
        page.facts.push_back({"Delay error, p99", format_text("+{} us", lateness.p99() / 1000)});
    for (const RoleReport& role : report.roles)
        page.facts.push_back({"Role " + role.role.name, describe_role(role)});
    for (const std::string& exit : report.allowed_exits)
        page.facts.push_back({"Allowed", exit});
    if (!report.history.operations.empty())
        page.facts.push_back({"Longest outage", describe_outage(report.outage)});
    if (!report.left_out.empty())
        page.facts.push_back({"Left out", strings::joined(report.left_out)});
    if (report.gap) page.facts.push_back({"Longest gap", describe_outage(report.gap)});
    if (!report.passed_checks.empty())
        page.facts.push_back({"Checks passed", strings::joined(report.passed_checks)});
    for (std::size_t index = 0; index < plan.cluster.checks.size(); ++index) {
        std::string output = sandbox::log_tail(options.out / "logs" / (check_log(index) + ".log"));
        if (!output.empty())
            page.logs.push_back({"Check " + plan.cluster.checks[index].name, std::move(output)});
    }
    for (const FaultReport& fault : report.faults) {
        if (!fault.started) continue;
        page.faults.push_back(
            {fault.name(), fault.begin_ns, fault.end_ns, evidence_with_names(fault, report)});
    }
    for (std::uint32_t id = 1; id <= nodes; ++id) {
        page.logs.push_back(
            {format_text("Node {}", id), sandbox::log_tail(node_log(options.out, id))});
        for (const auto& sidecar : settings_of(plan.cluster, id).sidecars) {
            const std::string file = format_text("node-{}-{}.log", id, sidecar.first);
            page.logs.push_back(
                {format_text("Sidecar {} of node {}", sidecar.first, id),
                 sandbox::log_tail(options.out / "logs" / file)});
        }
        std::string check =
            sandbox::log_tail(options.out / "logs" / format_text("ready-{}.log", id));
        if (!check.empty())
            page.logs.push_back({format_text("Readiness check of node {}", id), std::move(check)});
    }
    if (options.unattended)
        page.logs.push_back({"Command", sandbox::log_tail(options.out / "logs/command.log")});
    add_headline(page, report);
    add_actions(page, report, options.out);
    add_findings(page, report);
    draw_violations(page, report);
    for (const std::string& warning : report.warnings)
        page.notes.push_back("Warning: " + warning);
    if (const auto* checked = checked_workload(report)) return history::to_html(*checked, page);
    return history::to_html(report.history, report.analysis, page);
}

} // namespace

std::string to_text(const Report& report) {
    constexpr std::size_t fault_lines_max = 10;
    std::string text = verdict_text(report, report.causes, report.node_names);
    std::vector<std::string> faults;
    for (const FaultReport& fault : report.faults) {
        const std::string window = format_text(
            "{:.2f}-{:.2f} s", static_cast<double>(fault.begin_ns) / 1e9,
            static_cast<double>(fault.end_ns) / 1e9);
        faults.push_back(format_text(
            "{:<24} {:>15}  {}", fault.name(), fault.started ? window : "",
            evidence_with_names(fault, report)));
        for (const auto& [node, changes] : changes_by_node(fault, 4))
            faults.push_back(format_text("  node {}: {}", node, changes));
    }
    if (!faults.empty()) text += "faults:\n" + first_lines(faults, fault_lines_max, {});
    text += actions_text(report);
    if (!report.node_names.empty()) text += "nodes: " + names_legend(report.node_names) + "\n";
    if (!report.allowed_exits.empty())
        text += "allowed:" + first_lines(report.allowed_exits, 3, {}).substr(1);
    for (const RoleReport& role : report.roles)
        text += "role " + role.role.name + ": " + describe_role(role) + "\n";
    if (!report.leaders.empty()) text += format_text("leader changes: {}\n", report.leader_changes);
    text += findings_text(report);
    if (!report.history.operations.empty()) {
        // The history is only one part of the run's verdict.
        const history::WorkloadReport* checked = checked_workload(report);
        std::string analysis =
            checked != nullptr ? checked->text : history::to_text(report.history, report.analysis);
        if (analysis.starts_with("verdict")) analysis.replace(0, 7, "history");
        text += "\n" + analysis + "\n";
    }
    if (report.workload) {
        text += "check again, in the output directory: promtact check " +
                report.workload->check_flags + " history.edn\n";
    }
    if (!report.history.operations.empty() || report.verdict < Verdict::stuck)
        text += "covered: " + coverage_text(report) + "\n";
    if (report.program) text += program_text(*report.program);
    if (!report.passed_checks.empty())
        text += "checks passed: " + strings::joined(report.passed_checks) + "\n";
    if (!report.history.operations.empty())
        text += "longest outage: " + describe_outage(report.outage) + "\n";
    if (report.gap) text += "longest gap: " + describe_outage(report.gap) + "\n";
    for (const std::string& warning : report.warnings)
        text += "warning: " + with_names(warning, report.node_names) + "\n";
    return text;
}

void write_phases(JsonWriter& json, const PhaseTimes& times) {
    json.object("phases");
    json.field("network_ns", times.network_ns);
    json.field("machines_ns", times.machines_ns);
    json.field("startup_ns", times.startup_ns);
    json.field("workload_ns", times.workload_ns);
    json.field("recovery_ns", times.recovery_ns);
    json.field("read_back_ns", times.read_back_ns);
    json.field("check_ns", times.check_ns);
    json.field("teardown_ns", times.teardown_ns);
    json.end();
}

Result<void> write_reports(const Plan& plan, const RunOptions& options, const Report& report) {
    PROMTACT_TRY(write_file_atomic(options.out / "history.edn", history_edn(report)));
    PROMTACT_TRY(
        write_file_atomic(options.out / "report.html", report_html(plan, options, report)));
    return write_file_atomic(options.out / "report.json", report_json(plan, options, report));
}

} // namespace promtact::chaos
