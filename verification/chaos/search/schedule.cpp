// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/json_line.hpp>

#include "chaos/disks/disk_support_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {
namespace {

namespace fs = std::filesystem;

// Relative if both are in one tree, so that the tree can be moved.
std::string path_from(const fs::path& directory, const fs::path& target) {
    std::error_code ignored;
    const fs::path from = fs::weakly_canonical(directory, ignored);
    const fs::path to = fs::weakly_canonical(target, ignored);
    const auto shared = std::distance(from.begin(), std::ranges::mismatch(from, to).in1);
    return (shared > 1 || from == to ? to.lexically_relative(from) : to).string();
}

} // namespace

bool ScenarioFile::has_own_data() const {
    bool copies = true; // each node writes to its own layer or volumes
    for (std::uint32_t node = 1; node <= plan_.scenario.nodes; ++node) {
        const NodeSettings settings = settings_of(plan_.cluster, node);
        copies = copies && (settings.container || !settings.volumes.empty());
    }
    return copies || plan_.cluster.built_in() || plan_.cluster.speaks != Dialect::none ||
           json_line(root_, JsonStyle::compact).find("{data}") != std::string::npos;
}

Result<void> ScenarioFile::allow_power_cuts() {
    if (plan_.cluster.disk || plan_.cluster.loopback) return {};
    if (!has_own_data()) return Error{Errc::unsupported, 0, "the scenario does not name {data}"};
    Plan with_disk = plan_;
    with_disk.cluster.disk.emplace();
    PROMTACT_TRY(check_disk_support(with_disk));
    loses_power_ = true;
    return {};
}

bool ScenarioFile::has_password() const {
    return plan_.cluster.named_client && !plan_.cluster.named_client->password.empty();
}

std::uint64_t ScenarioFile::load_steps() const {
    return std::min(plan_.scenario.workload.value_or(Workload{}).end.value(), plan_.scenario.steps);
}

std::uint64_t ScenarioFile::extra_steps(std::uint64_t end) const {
    return std::max(end + load_steps() / 8, load_steps()) - load_steps();
}

void ScenarioFile::allow_length(std::chrono::nanoseconds longest) {
    const Scenario& scenario = plan_.scenario;
    std::uint64_t steps = static_cast<std::uint64_t>(longest.count()) / scenario.tick_ns;
    if (longest.count() == 0) {
        // A run must have room for a fault that outlasts maxOutage, and for the recovery from it.
        const auto failover = 3 * plan_.cluster.outage_max.value_or(std::chrono::nanoseconds{});
        steps = std::max<std::uint64_t>(
            {4 * scenario.steps, 60'000'000'000 / scenario.tick_ns,
             scenario.steps + static_cast<std::uint64_t>(failover.count()) / scenario.tick_ns});
    }
    Item last{.fault = {.kind = FaultKind::pause, .a = {NodeId(1)}}};
    for (extra_max_ = steps - std::min(steps, scenario.steps); extra_max_ > 0; extra_max_ /= 2) {
        last.slot_end = load_steps() + extra_max_;
        if (accepts({last})) break;
    }
}

std::string ScenarioFile::unused_name(const std::vector<Item>& items) const {
    for (std::size_t number = items.size() + 1;; ++number) {
        std::string name = "drawn-" + std::to_string(number);
        const auto has_it = [&name](const Item& one) { return one.timing.name == name; };
        if (std::ranges::none_of(items, has_it) && std::ranges::none_of(schedule_.items, has_it) &&
            std::ranges::count(plan_.cluster.actions, name, &OperatorAction::name) == 0) {
            return name;
        }
    }
}

ScenarioFile ScenarioFile::on_file_system(const std::string& name) const {
    ScenarioFile other = *this;
    JsonValue& disk = member_of(member_of(other.root_, "cluster"), "disk");
    put(disk, disk.find("fs") != nullptr ? "fs" : "fileSystem", json_of(name));
    other.plan_.cluster.disk->file_system = name;
    return other;
}

void ScenarioFile::pin_hosting(bool has_leader) {
    PROMTACT_ASSERT(plan_.cluster.speaks != Dialect::none);
    JsonValue& cluster = member_of(root_, "cluster");
    put(member_of(cluster, "client"), "status", {.kind = JsonKind::boolean, .truth = has_leader});
    put(cluster, "keepOrder", {.kind = JsonKind::boolean, .truth = plan_.hosting.ordered});
    plan_.cluster.status = has_leader;
}

void ScenarioFile::fit_to_test(std::vector<std::uint64_t> contacts_ns, std::chrono::seconds grace) {
    if (contacts_ns.empty()) contacts_ns = {0}; // from a runner that does not report them
    const std::uint64_t test_ns = contacts_ns.back();
    JsonValue& cluster = member_of(root_, "cluster");
    put(cluster, "awaitContact", json_true());
    if (!plan_.cluster.command_grace) {
        put(cluster, "commandGrace", json_of(std::to_string(grace.count()) + "s"));
        plan_.cluster.command_grace = grace;
    }
    plan_.cluster.await_contact = true;
    for (std::uint64_t steps = test_ns / plan_.scenario.tick_ns; steps > plan_.scenario.steps;
         steps /= 2) {
        ScenarioFile longer = *this;
        longer.plan_.scenario.steps = steps;
        put(longer.root_, "steps", json_of(steps));
        if (longer.accepts(schedule_.items)) *this = std::move(longer);
    }
    test_steps_ = std::min(test_ns / plan_.scenario.tick_ns, load_steps());
    contacts_ns_ = std::move(contacts_ns);
    std::erase_if(contacts_ns_, [this](std::uint64_t ns) {
        return ns / plan_.scenario.tick_ns > load_steps();
    });
}

std::uint64_t ScenarioFile::contact_step(std::uint64_t percent) const {
    PROMTACT_ASSERT(!contacts_ns_.empty() && percent < 100);
    return contacts_ns_[(contacts_ns_.size() - 1) * percent / 100] / plan_.scenario.tick_ns;
}

Result<ScenarioFile> ScenarioFile::read(std::string_view text, const fs::path& file) {
    ScenarioFile loaded;
    PROMTACT_TRY_ASSIGN(loaded.plan_, read_plan(text, file));
    PROMTACT_TRY_ASSIGN(loaded.root_, read_json(text, file.string()));
    loaded.original_ = loaded.root_;
    loaded.path_ = file;
    loaded.schedule_.seed = loaded.plan_.scenario.seed;
    std::error_code ignored;
    const fs::path directory = fs::absolute(file, ignored).parent_path();
    const Plan& plan = loaded.plan_;
    for (std::uint32_t id = 0; id < plan.scenario.faults.size(); ++id) {
        Item& item = loaded.schedule_.items.emplace_back(
            Item{plan.scenario.faults[id], plan.timings.at(id)});
        if (plan.disk_actions.contains(id)) item.disk = plan.disk_actions.at(id);
        JsonValue& fault = item.written.emplace(loaded.root_.find("faults")->children.at(id));
        if (const JsonValue* results = fault.find("results"))
            put(fault, "results", json_of((directory / results->text).string()));
    }
    return loaded;
}

std::vector<JsonValue> ScenarioFile::actions() const {
    return field(field(root_, "cluster"), "actions").children;
}

// A list of one alternative is a fixed setting.
void ScenarioFile::apply(const Variation& variation, JsonValue& root) const {
    for (const auto& [name, value] : variation.settings) {
        put(member_of(member_of(root, "cluster"), "alternatives"), name,
            json_list(std::array{value}));
    }
    std::map<std::string, std::uint64_t> load = variation.load;
    const bool pads = variation.value_bytes() > 0 || plan_.load.value_bytes > 0;
    if (pads && padding_room_ < plan_.load.total_bytes &&
        field(root, "workload").find("totalBytes") == nullptr)
        load["totalBytes"] = padding_room_;
    // The default for "keys" differs once there is a "workload".
    if (!load.empty() && root.find("workload") == nullptr)
        load.emplace("keys", plan_.scenario.workload->keys);
    for (const auto& [name, value] : load)
        put(member_of(root, "workload"), name, json_of(value));
}

std::string ScenarioFile::text(const Schedule& schedule, const fs::path& path) const {
    std::error_code ignored;
    const fs::path directory = fs::absolute(path, ignored).parent_path();
    JsonValue root{.kind = JsonKind::object};
    put(root, "seed", json_of(format_seed(schedule.seed)));
    put(root, "name", json_of(plan_.scenario.name));
    for (const JsonValue& member : root_.children) {
        if (root.find(member.name) == nullptr && member.name != "faults")
            root.children.push_back(member);
    }
    const std::uint64_t extra = extra_steps(schedule.end());
    const std::uint64_t steps = std::min(plan_.scenario.steps + extra, schedule.steps_max);
    if (extra > 0 || steps < plan_.scenario.steps) {
        put(root, "steps", json_of(steps));
        const auto load = std::ranges::find(root.children, "workload", &JsonValue::name);
        if (load != root.children.end() && load->find("end") != nullptr)
            put(*load, "end", json_of(std::min(load_steps() + extra, steps)));
    }
    apply(schedule.variation, root);
    JsonValue faults{.kind = JsonKind::array, .children = schedule.to_json(false)};
    JsonValue calls{.kind = JsonKind::array, .children = actions()};
    std::ranges::move(schedule.to_json(true), std::back_inserter(calls.children));
    if (root.find("cluster") != nullptr || !calls.children.empty()) {
        JsonValue& cluster = member_of(root, "cluster");
        if (!calls.children.empty()) put(cluster, "actions", std::move(calls));
        for (const Item& item : schedule.items)
            if (item.request > 0) put(cluster, "awaitRequests", json_of(item.request));
        std::erase_if(cluster.children, [](const auto& one) { return one.name == "directory"; });
        if (const std::string there = path_from(directory, plan_.directory); there != ".")
            put(cluster, "directory", json_of(there));
    }
    for (JsonValue& fault : faults.children) {
        if (const JsonValue* results = fault.find("results"))
            put(fault, "results", json_of(path_from(directory, results->text)));
    }
    put(root, "faults", std::move(faults));
    return json_document(root);
}

Result<void> ScenarioFile::accepts(std::vector<Item> items, std::uint64_t steps_max) const {
    const fs::path path = plan_.directory / "drawn";
    const Result<Plan> plan = read_plan(text({0, std::move(items), steps_max}, path), path);
    if (plan) return {};
    std::string_view cause = plan.error().context;
    cause = cause.substr(0, cause.find('\n'));
    if (const auto end = cause.find(": ", path.string().size()); end != std::string_view::npos)
        cause.remove_prefix(end + 2);
    return Error{Errc::format, 0, std::string(cause)};
}

} // namespace promtact::chaos
