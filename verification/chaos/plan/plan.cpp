// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdlib>

#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/chaos/plan.hpp>
#include <promtact/scenario/kernel.hpp>
#include <promtact/scenario/read_scenario.hpp>

#include "hosted_plan_internal.hpp"
#include "roles_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint64_t minute_ns = 60'000'000'000;
constexpr std::uint64_t day_ns = 24 * 60 * minute_ns;
constexpr std::uint64_t operations_max = 2'000'000;
constexpr std::uint64_t read_back_max = 4'000'000;
constexpr std::uint64_t restarts_max = 10'000;
constexpr std::uint32_t clients_max = 256;
constexpr std::string_view simulator_only = "is supported only by the simulator";

class PlanReader {
  public:
    PlanReader(const JsonValue& root, JsonProblems& problems, Plan& plan)
        : root_(root), problems_(problems), fields_(root, problems), plan_(plan),
          scenario_(plan.scenario), cluster_(plan.cluster), settings_(problems, plan) {}

    void read() {
        if (const JsonValue* cluster = root_.find("cluster")) read_cluster(*cluster);
        const bool simulated = cluster_.speaks == Dialect::node; // so its clients are the same
        if (!scenario_.workload && scenario_.propose_every.value == 0 && !simulated)
            scenario_.workload = Workload{.clients = scenario_.nodes, .keys = 4};
        // The simulator's default is one client, which its trace hashes depend on.
        if (const JsonValue* load = root_.find("workload");
            load && !load->find("clients") && !simulated)
            scenario_.workload->clients = scenario_.nodes;
        settings_.connect(root_);
        refuse_simulator_fields();
        read_fault_details(root_, problems_, plan_);
        read_timings(root_, problems_, plan_);
        for (std::uint32_t id = 0; id < scenario_.faults.size(); ++id)
            check_fault(id, plan_.timings.at(id).times);
        read_disk_actions();
        if (scenario_.tick_ns == 0)
            return fields_.complain("tick", "is missing: the length of a step, such as \"10ms\"");
        if (scenario_.steps > day_ns / scenario_.tick_ns)
            return fields_.complain("steps", "times \"tick\" exceeds 24 hours");
        check_workload();
        read_workload_type(root_, problems_, plan_);
        if (cluster_.named_client && problems_.empty())
            finish_named_client(*root_.find("cluster")->find("client"), problems_, plan_);
        read_load(root_, problems_, plan_);
        check_alternatives(root_, problems_, plan_);
        add_implied_faults();
        if (cluster_.loopback && !plan_.faults.empty())
            fields_.complain("cluster", R"(has "loopback", which takes only a "connection" fault)");
        check_overlap();
    }

  private:
    void check_placeholders(const JsonValue& word, const Placeholders& known) {
        if (const auto text = expand(word.text, known); !text)
            problems_.add(word.at, text.error().context);
    }
    void read_cluster(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        if (const auto directory = fields.optional_string("directory")) {
            std::error_code error;
            plan_.directory = std::filesystem::canonical(plan_.directory / *directory, error);
            if (!std::filesystem::is_directory(plan_.directory, error))
                fields.complain("directory", "must name a directory, relative to this file");
        }
        cluster_.command = settings_.command(fields);
        const auto has_root = [](const JsonValue& one) { return one.find("root") != nullptr; };
        cluster_.has_roots = has_root(value);
        for (const JsonValue* parts : {value.find("roles"), value.find("overrides")}) {
            cluster_.has_roots |=
                parts != nullptr && std::ranges::any_of(parts->children, has_root);
        }
        cluster_.cas = cluster_.status = cluster_.built_in();
        if (fields.any("speaks") != nullptr) {
            apply_hosting_defaults(plan_);
            fields.optional_bool("keepOrder");
        }
        if (const auto peer = fields.optional_string("peer")) {
            cluster_.peer = *peer;
            check_placeholders(*value.find("peer"), identity_of(cluster_, 1));
        }
        if (const JsonValue* network = fields.optional_object("network"))
            read_network(*network, problems_, plan_);
        settings_.read_nodes(fields);
        settings_.read_properties(fields);
        fields.optional_object("alternatives");
        cluster_.install = fields.optional_string("install").value_or("");
        cluster_.hold_calls = fields.optional_bool("holdCalls").value_or(true);
        cluster_.await_contact = fields.optional_bool("awaitContact").value_or(false);
        cluster_.await_requests = fields.optional_u64("awaitRequests", 1, UINT64_MAX).value_or(1);
        if (cluster_.await_requests > 1 && !cluster_.await_contact)
            fields.complain("awaitRequests", R"(needs "awaitContact": true)");
        cluster_.connection_faults = fields.optional_bool("connectionFaults").value_or(false);
        read_loopback(fields, value, problems_, plan_);
        if (const auto text = fields.optional_string("commandGrace")) {
            const auto grace = parse_duration(*text);
            if (!grace) fields.complain("commandGrace", "says " + grace.error().context);
            if (grace) cluster_.command_grace = *grace;
        }
        if (const JsonValue* lines = fields.optional_array("mayExit")) read_may_exit(*lines);
        if (const JsonValue* ready = fields.optional_object("ready")) read_ready(*ready);
        if (const JsonValue* client = fields.optional_object("client")) read_client(*client);
        if (!cluster_.roles.empty()) cluster_.status = cluster_.roles[cluster_.main_role].status;
        if (const JsonValue* disk = fields.optional_object("disk")) read_disk(*disk);
        fields.finish();
    }
    void read_may_exit(const JsonValue& lines) {
        cluster_.may_exit = string_items(lines, problems_);
        for (const JsonValue& line : lines.children) {
            const bool any = line.text.find_first_not_of("* ") == std::string::npos;
            if (line.kind == JsonKind::text && any) {
                problems_.add(
                    line.at, "\"mayExit\" needs words of the log line that explains an exit");
            }
        }
    }
    void read_disk(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        Disk& disk = cluster_.disk.emplace();
        const std::string_view key = value.find("fs") != nullptr ? "fs" : "fileSystem";
        if (key == "fs" && fields.any("fileSystem") != nullptr)
            fields.complain("fileSystem", R"(is another name for "fs"; give only one)");
        disk.file_system = fields.optional_string(key).value_or(disk.file_system);
        if (!block::file_system_named(disk.file_system) && disk.file_system != "posix")
            fields.complain(key, "must be ext4, ext4-nojournal, xfs, btrfs or posix");
        if (const auto text = fields.optional_string("size")) {
            disk.size = parse_size(*text).value_or(Bytes{});
            const std::uint64_t mebibytes = disk.size.value >> 20;
            if (mebibytes < 320 || mebibytes > 65'536 || disk.size.value != mebibytes << 20)
                fields.complain("size", "must be whole MiB from 320MiB to 64GiB");
        }
        disk.may_exit = fields.optional_bool("mayExit").value_or(false);
        fields.finish();
    }
    // A Fault does not record whether the file said "power" or "stall".
    void read_disk_actions() {
        const std::map<std::string, DiskAction> actions{
            {"power", DiskAction::power}, {"slow", DiskAction::slow},
            {"stall", DiskAction::stall}, {"eio", DiskAction::eio},
            {"full", DiskAction::full},   {"bitrot", DiskAction::bitrot},
            {"lost", DiskAction::lost}};
        for (std::uint32_t id = 0; id < scenario_.faults.size(); ++id) {
            const JsonValue& fault = root_.find("faults")->children.at(id);
            const auto* params = std::get_if<DiskParams>(&scenario_.faults[id].params);
            const JsonValue& name = *fault.find(params != nullptr ? "fault" : "type");
            const auto refuse = [&](std::string_view why) {
                problems_.add(name.at, "disk fault \"" + name.text + "\" " + std::string(why));
            };
            if (!actions.contains(name.text)) {
                if (params != nullptr) refuse(simulator_only);
                continue;
            }
            const DiskAction action = plan_.disk_actions[id] = actions.at(name.text);
            if (!cluster_.disk) cluster_.disk.emplace();
            if (action == DiskAction::slow && exceeds(params->delay, minute_ns))
                refuse("has a \"delay\" above 1m");
            const bool by_blocks = action == DiskAction::full || action == DiskAction::bitrot;
            if (by_blocks && cluster_.disk->file_system == "btrfs") refuse("needs ext4 or xfs");
            if (params != nullptr && cluster_.disk->file_system == "posix")
                refuse("needs a real file system, and cluster.disk.fileSystem is posix");
        }
    }
    void read_ready(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        cluster_.ready_port =
            static_cast<std::uint16_t>(fields.optional_u64("port", 1, 65'535).value_or(0));
        cluster_.ready_command = settings_.command(fields);
        cluster_.ready_in_root = fields.optional_bool("inRoot").value_or(false);
        cluster_.ready_timeout = duration_field(fields, "timeout").value_or(cluster_.ready_timeout);
        fields.finish();
    }
    void read_client(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        cluster_.client_command = settings_.command(fields);
        settings_.read_named_client(fields);
        if (!cluster_.has_client())
            fields.complain("command", "is missing: the built-in client speaks only to promtactd");
        const bool built_in = cluster_.client_command.empty();
        settings_.read_clients(fields);
        cluster_.client_timeout =
            duration_field(fields, "timeout").value_or(cluster_.client_timeout);
        cluster_.rate = fields.optional_u64("rate", 1, 1'000'000).value_or(cluster_.rate);
        cluster_.operations_min =
            fields.optional_u64("minOperations", 0, operations_max).value_or(0);
        cluster_.cas = fields.optional_bool("cas").value_or(built_in && cluster_.cas);
        cluster_.status = fields.optional_bool("status").value_or(
            cluster_.named_client || (built_in && cluster_.status));
        if (const auto fresh = fields.optional_bool("freshKeys")) cluster_.fresh_keys = fresh;
        cluster_.stale_reads = fields.optional_bool("staleReads").value_or(false);
        if (cluster_.stale_reads && !built_in)
            fields.complain("staleReads", "applies only to the built-in client");
        fields.finish();
    }

    void refuse_simulator_fields() {
        for (const std::string_view name : {"settings", "operations", "expect"}) {
            const JsonValue* value = root_.find(name);
            if (value == nullptr || value->children.empty() || cluster_.speaks == Dialect::node)
                continue;
            // The simulator needs this for disk faults, and it is true of any real node.
            const JsonValue* store = name == "settings" ? value->find("store") : nullptr;
            if (store != nullptr && store->integer == 1 && value->children.size() == 1) continue;
            fields_.complain(name, simulator_only);
        }
        if (root_.find("key") != nullptr && scenario_.key != DecisionKey::index)
            fields_.complain("key", "must be \"index\": the kernel decides by packet index");
        if (root_.find("crashLosesSent") != nullptr && scenario_.crash_loses_sent)
            fields_.complain("crashLosesSent", "must be false: sent packets outlive their sender");
        if (cluster_.built_in() && !scenario_.protocol.empty() && scenario_.protocol != "raft")
            fields_.complain("protocol", "has no built-in server; give \"cluster\" a \"command\"");
    }
    void check_workload() {
        if (scenario_.propose_every.value > scenario_.steps)
            fields_.complain("proposeEvery", "is longer than the run");
        if (const JsonValue* value = root_.find("workload")) {
            ObjectReader fields(*value, problems_);
            const Workload& load = *scenario_.workload;
            if (load.repeats != Ppm{}) fields.complain("repeats", simulator_only);
            if (load.compare_and_sets.value_or(Ppm{}) != Ppm{} && !cluster_.cas)
                fields.complain("compareAndSets", "needs a client with \"cas\": true");
            if (load.expect_seen && *load.expect_seen != Ppm(Ppm::one))
                fields.complain("expectSeen", "must be 1000000: clients expect what they saw last");
            if (load.sessions && !cluster_.client_command.empty())
                fields.complain("sessions", "applies only to the built-in client");
            if (load.clients > clients_max) fields.complain("clients", "exceeds the limit of 256");
            if (load.start.value() >= scenario_.steps)
                fields.complain("start", "is not before the end of the run");
        }
        const std::uint64_t run_ms = scenario_.steps * scenario_.tick_ns / 1'000'000;
        const std::uint64_t each = std::max(cluster_.operations_min, run_ms * cluster_.rate / 1000);
        std::uint64_t total = scenario_.workload ? each * scenario_.workload->clients : 0;
        if (scenario_.propose_every.value > 0)
            total += scenario_.steps / scenario_.propose_every.value;
        if (!cluster_.has_client()) return;
        if (total <= operations_max) return check_read_back(total);
        fields_.complain(
            "steps", "allows " + std::to_string(total) +
                         " operations, and a history holds 2000000; shorten the run or lower "
                         "cluster.client.rate");
    }
    void check_read_back(std::uint64_t operations) {
        if (!scenario_.workload) return;
        const Workload& load = *scenario_.workload;
        const std::uint64_t writes = operations * (Ppm::one - load.reads.value) / Ppm::one;
        const std::uint64_t reads = std::min<std::uint64_t>(load.keys, writes) * scenario_.nodes;
        if (reads <= read_back_max) return;
        fields_.complain(
            "workload", "needs " + std::to_string(reads) +
                            " reads to check every key on every node, and the limit is 4000000; "
                            "use fewer keys");
    }
    [[nodiscard]] bool exceeds(const FaultDuration& duration, std::uint64_t limit_ns) const {
        const bool steps = duration.unit == FaultDuration::Unit::steps && scenario_.tick_ns > 0;
        return duration.count > (steps ? limit_ns / scenario_.tick_ns : limit_ns);
    }
    void check_fault(std::uint32_t id, std::uint64_t times) {
        const Fault& fault = scenario_.faults[id];
        const auto refuse = [&](std::string_view why) {
            const std::string name(
                plan_.details.contains(id) ? detail_type(plan_.details.at(id))
                                           : to_string(fault.kind));
            problems_.add({fault.line, fault.column}, "fault \"" + name + "\" " + std::string(why));
        };
        if (const auto* clock = std::get_if<ClockParams>(&fault.params)) {
            if (clock->rate_ppm != 0)
                refuse("has a \"rate\", which " + std::string(simulator_only));
            if (clock->rate_ppm == 0 && clock->jump_ns == 0)
                refuse("needs a \"jump\" other than 0");
            const auto count = static_cast<std::int64_t>(times);
            jumps_ns_ += std::min(std::abs(clock->jump_ns), clock_shift_max_ns / count + 1) * count;
            if (jumps_ns_ > clock_shift_max_ns) {
                refuse("takes the sum of every \"jump\" above 87600h");
                jumps_ns_ = 0;
            }
        }
        if (scenario::names_clients(fault) && scenario_.nodes == nodes_max)
            refuse("can name \"clients\" only with at most 63 nodes");
        for (const std::vector<NodeId>* side : {&fault.a, &fault.b}) {
            if (const std::string why = selector_problem(cluster_, *side); !why.empty())
                refuse(why);
        }
        if (scenario::needs_leader(fault) && !cluster_.status && cluster_.roles.empty())
            refuse("must find the leader, which takes a client with \"status\": true");
        const auto* corrupt = std::get_if<CorruptParams>(&fault.params);
        if (corrupt != nullptr && corrupt->bits != 1) refuse("supports only \"bits\": 1");
        const auto* delay = std::get_if<DelayParams>(&fault.params);
        if (delay != nullptr &&
            (exceeds(delay->base, minute_ns) || exceeds(delay->jitter, minute_ns)))
            refuse("has a \"base\" or \"jitter\" above 1m");
        const auto* reorder = std::get_if<ReorderParams>(&fault.params);
        if (reorder != nullptr && exceeds(reorder->hold, minute_ns))
            refuse("has a \"hold\" above 1m");
        const auto* flap = std::get_if<FlapParams>(&fault.params);
        if (flap != nullptr && (exceeds(flap->up, day_ns) || exceeds(flap->down, day_ns) ||
                                exceeds(flap->phase, day_ns)))
            refuse("has an \"up\", \"down\" or \"phase\" above 24h");
    }

    void add_implied_faults() {
        std::uint32_t id = Network::background_id;
        if (scenario_.drop != Ppm{})
            plan_.faults[id++] = {.kind = FaultKind::loss, .params = LossParams{scenario_.drop}};
        if (const Ppm rate = scenario_.duplicate; rate != Ppm{})
            plan_.faults[id++] = {.kind = FaultKind::duplicate, .params = DuplicateParams{rate}};
        if (const std::uint64_t steps = scenario_.max_delay.value; steps > 0) {
            if (exceeds({.count = steps}, minute_ns)) fields_.complain("maxDelay", "is above 1m");
            const FaultDuration half{
                FaultDuration::Unit::nanoseconds, steps * scenario_.tick_ns / 2};
            plan_.faults[id++] = {
                .kind = FaultKind::delay, .params = DelayParams{half, half, DelayShape::uniform}};
        }
        for (std::uint32_t node = 1; node <= scenario_.nodes; ++node) {
            const ClockParams offset{0, settings_of(cluster_, node).clock_offset_ns.value_or(0)};
            if (offset.jump_ns == 0) continue;
            plan_.faults[id++] = {.kind = FaultKind::clock, .a = {NodeId(node)}, .params = offset};
        }
        const std::uint64_t every = scenario_.restart_every.value;
        if (every == 0) return;
        if (scenario_.steps / every > restarts_max)
            return fields_.complain("restartEvery", "makes more than 10000 restarts");
        for (std::uint32_t done = 0; done < scenario_.steps / every; ++done) {
            // As in the simulator: node 2 comes first, and a node that is down misses its turn.
            const Step step((done + 1) * every);
            const NodeId node((done + 1) % scenario_.nodes + 1);
            const auto holds_down = [&](const Fault& fault) {
                return fault.kind == FaultKind::crash && fault.active(step) &&
                       std::ranges::count(fault.a, node) > 0;
            };
            if (std::ranges::none_of(scenario_.faults, holds_down))
                plan_.faults[id++] = {.kind = FaultKind::restart, .start = step, .a = {node}};
        }
    }
    void check_overlap() {
        std::map<Step, std::int64_t> changes;
        const auto add = [&changes](const Fault& fault) {
            if (!is_network_fault(fault.kind)) return;
            ++changes[fault.start];
            --changes[fault.end];
        };
        std::ranges::for_each(scenario_.faults, add);
        for (const auto& entry : plan_.faults)
            add(entry.second);
        std::int64_t active = 0;
        for (const auto& [step, change] : changes) {
            active += change;
            if (active <= Network::active_max) continue;
            return fields_.complain(
                "faults",
                "has more than 32 network faults active at step " + std::to_string(step.value()));
        }
    }

    const JsonValue& root_;
    JsonProblems& problems_;
    ObjectReader fields_;
    Plan& plan_;
    Scenario& scenario_;
    Cluster& cluster_;
    SettingsReader settings_;
    std::int64_t jumps_ns_ = 0;
};

// The name in "{name}...", or nothing if the text does not start that way.
std::string_view placeholder_at(std::string_view text, bool roles) {
    if (!text.starts_with('{')) return {};
    std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789-.:";
    if (!roles || !(text.starts_with("{peers:") || text.starts_with("{members:")))
        allowed = allowed.substr(0, allowed.find('0'));
    const std::size_t end = text.find_first_not_of(allowed, 1);
    return end != std::string_view::npos && text[end] == '}' ? text.substr(1, end - 1) : "";
}

} // namespace

Result<std::string> expand(std::string_view text, const Placeholders& values) {
    const bool roles = values.contains("role"); // without them, "{members:x}" is plain text
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const std::string_view name = placeholder_at(text.substr(at), roles);
        const char before = at == 0 ? ' ' : text[at - 1];
        if (name.empty() || before == '$') {
            out += text[at++];
            continue;
        }
        at += name.size() + 2;
        if (before == '{' && text.substr(at).starts_with('}')) {
            out += name;
        } else if (const auto found = values.find(name); found != values.end()) {
            out += found->second;
        } else {
            std::string message = "unknown variable {" + std::string(name) + "}; use";
            for (const auto& entry : values)
                message += " {" + entry.first + "},";
            return Error{Errc::invalid_argument, 0, message + " or double the braces to keep them"};
        }
    }
    return out;
}

Result<Plan> read_plan(std::string_view text, const std::filesystem::path& file) {
    JsonProblems problems;
    std::optional<JsonValue> root = parse_json(text, problems);
    if (!root) return problems.to_error(file.string());
    return plan_of(*std::move(root), file, std::move(problems));
}

Result<Plan> plan_of(JsonValue root, const std::filesystem::path& file, JsonProblems problems) {
    std::error_code ignored;
    Plan plan{.directory = std::filesystem::absolute(file, ignored).parent_path()};
    adapt_to_hosting(root, problems, plan);
    read_alternatives(root, problems, plan);
    SettingsReader(problems, plan).declare_roles(root);
    plan.scenario = scenario::read_kernel_scenario(
        without_workload_type(root), problems, role_words(plan.cluster));
    if (problems.empty()) PlanReader(root, problems, plan).read();
    if (!problems.empty()) return problems.to_error(file.string());
    PROMTACT_TRY(scenario::load_tables(plan.scenario, file));
    for (std::uint32_t id = 0; id < plan.scenario.faults.size(); ++id)
        plan.faults[id] = plan.scenario.faults[id];
    if (plan.cluster.speaks != Dialect::none) finish_hosting(root, problems, plan);
    if (!problems.empty()) return problems.to_error(file.string());
    if (plan.scenario.name.empty()) plan.scenario.name = file.filename().string();
    return plan;
}

Result<Plan> load_plan(const std::filesystem::path& file) {
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(file, Bytes{4U << 20}));
    return read_plan(text, file);
}

} // namespace promtact::chaos
