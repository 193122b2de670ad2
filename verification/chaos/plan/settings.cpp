// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <numeric>
#include <set>

#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/sandbox/volumes.hpp>

#include "roles_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::size_t sidecars_max = 8;
constexpr std::uint32_t grouped_clients_max = 256;

std::vector<std::uint32_t> every_node(std::uint32_t count) {
    std::vector<std::uint32_t> all(count);
    std::iota(all.begin(), all.end(), 1U);
    return all;
}

bool stays_in_its_directory(std::string_view name) {
    if (name.starts_with(data_prefix)) name.remove_prefix(data_prefix.size());
    const std::filesystem::path path(name);
    const auto leaves = [](const std::filesystem::path& part) {
        return part.empty() || part == "." || part == "..";
    };
    return !name.empty() && path.is_relative() && std::ranges::none_of(path, leaves) &&
           name.find('{') == std::string_view::npos;
}

std::optional<std::int64_t> clock_offset(ObjectReader& fields) {
    const std::optional<std::string> given = fields.optional_string("clockOffset");
    if (!given) return std::nullopt;
    std::string_view text = *given;
    const bool behind = text.starts_with('-');
    if (behind || text.starts_with('+')) text.remove_prefix(1);
    const auto length = parse_duration(text);
    if (length && length->count() <= clock_shift_max_ns)
        return behind ? -length->count() : length->count();
    fields.complain("clockOffset", length ? "is above 87600h" : "says " + length.error().context);
    return std::nullopt;
}

// With fewer clients than nodes, each takes turns between several.
void seat_group(const ClientGroup& group, std::vector<ClientSeat>& seats) {
    for (std::size_t client = 0; client < group.count; ++client) {
        ClientSeat seat{.read_only = group.read_only, .arguments = group.arguments};
        for (auto at = client % group.nodes.size(); at < group.nodes.size(); at += group.count)
            seat.nodes.push_back(group.nodes[at]);
        seats.push_back(std::move(seat));
    }
}

} // namespace

void override_settings(NodeSettings& all, const NodeSettings& one) {
    const auto merge = [](auto& into, const auto& from) {
        for (const auto& [name, value] : from)
            into[name] = value;
    };
    if (!one.command.empty()) all.command = one.command;
    all.arguments.insert(all.arguments.end(), one.arguments.begin(), one.arguments.end());
    all.volumes.insert(all.volumes.end(), one.volumes.begin(), one.volumes.end());
    all.aliases.insert(all.aliases.end(), one.aliases.begin(), one.aliases.end());
    if (one.host_name) all.host_name = one.host_name;
    if (one.user) all.user = one.user;
    if (one.root) all.root = one.root;
    if (one.container) all.container = one.container;
    if (one.init) all.init = one.init;
    if (one.after) all.after = one.after;
    if (one.ready) all.ready = one.ready;
    if (one.clock_offset_ns) all.clock_offset_ns = one.clock_offset_ns;
    merge(all.environment, one.environment);
    merge(all.files, one.files);
    merge(all.sidecars, one.sidecars);
}

NodeSettings settings_of(const Cluster& cluster, std::uint32_t node) {
    NodeSettings all{
        .command = cluster.command,
        .ready = Readiness{cluster.ready_port, cluster.ready_command, cluster.ready_in_root}};
    for (const NodeSettings& one : cluster.settings) {
        if (one.nodes.empty() || std::ranges::count(one.nodes, node) > 0)
            override_settings(all, one);
    }
    if (all.after) std::erase(*all.after, node);
    return all;
}

std::vector<ClientSeat> client_seats(const Plan& plan) {
    const Scenario& scenario = plan.scenario;
    const std::vector<ClientGroup>& groups = plan.cluster.client_groups;
    const std::uint32_t proposers = scenario.propose_every.value > 0 ? 1 : 0;
    std::vector<ClientSeat> seats;
    if (groups.empty() && plan.cluster.speaks == Dialect::node) {
        // As in the simulator, each client sends to every node.
        std::vector<std::uint32_t> nodes = every_node(scenario.nodes);
        while (scenario.workload && seats.size() < scenario.workload->clients) {
            seats.push_back({nodes});
            std::rotate(nodes.begin(), nodes.begin() + 1, nodes.end());
        }
        return seats;
    }
    if (groups.empty()) {
        const std::uint32_t count = scenario.workload ? scenario.workload->clients : 0;
        seat_group({count + proposers, client_nodes(plan)}, seats);
        return seats;
    }
    for (const ClientGroup& group : groups)
        seat_group(group, seats);
    const auto writers = std::ranges::find(groups, false, &ClientGroup::read_only);
    if (writers != groups.end())
        seat_group({proposers, writers->nodes, false, writers->arguments}, seats);
    return seats;
}

std::optional<std::uint32_t>
node_named(const JsonValue& member, const Plan& plan, JsonProblems& problems) {
    for (const std::uint32_t node : every_node(plan.scenario.nodes))
        if (member.name == std::to_string(node)) return node;
    problems.add(
        member.name_at,
        "this key must be a node id from 1 to " + std::to_string(plan.scenario.nodes));
    return std::nullopt;
}

void SettingsReader::check_text(const JsonValue& at, const std::string& text) {
    Placeholders known = known_placeholders(plan_.cluster);
    known.insert(more_placeholders_.begin(), more_placeholders_.end());
    if (const auto expanded = expand(text, known); !expanded)
        problems_.add(at.at, expanded.error().context);
}

Command SettingsReader::words(ObjectReader& fields, std::string_view name) {
    const JsonValue* list = fields.optional_array(name);
    if (list == nullptr) return {};
    if (name == "command" && (list->children.empty() || list->children[0].text.empty()))
        fields.complain(name, "must start with a program");
    for (const JsonValue& word : list->children)
        check_text(word, word.text);
    return string_items(*list, problems_);
}

Command SettingsReader::command(ObjectReader& fields) {
    return words(fields, "command");
}

Command SettingsReader::required_command(ObjectReader& fields) {
    if (fields.any("command") == nullptr) fields.complain("command", "is missing");
    return command(fields);
}

std::optional<std::vector<Command>>
SettingsReader::commands(ObjectReader& fields, std::string_view name) {
    const JsonValue* value = fields.any(name);
    if (value == nullptr) return std::nullopt;
    if (value->kind == JsonKind::text && !strings::trimmed(value->text).empty()) {
        check_text(*value, value->text);
        return std::vector<Command>{{"sh", "-c", value->text}};
    }
    const bool is_words = value->kind == JsonKind::array && !value->children.empty() &&
                          !value->children[0].text.empty();
    if (is_words) return std::vector<Command>{words(fields, name)};
    std::vector<Command> all;
    for (const JsonValue& one :
         value->kind == JsonKind::array ? value->children : std::vector{*value}) {
        if (one.kind != JsonKind::object) {
            fields.complain(
                name, R"(must be {"command": [...]}, a list of those, )"
                      "an array of words or a shell command");
            break;
        }
        ObjectReader step(one, problems_);
        all.push_back(required_command(step));
        step.finish();
    }
    return all;
}

std::optional<std::vector<std::uint32_t>>
SettingsReader::ids(ObjectReader& fields, std::string_view name) {
    const JsonValue* value = fields.any(name);
    if (value == nullptr) return std::nullopt;
    const std::uint32_t count = plan_.scenario.nodes;
    if (value->text == "all") return every_node(count);
    const std::vector<NodeRole>& roles = plan_.cluster.roles;
    std::set<std::uint32_t> found;
    for (const JsonValue& one :
         value->kind == JsonKind::array ? value->children : std::vector{*value}) {
        if (const auto role = std::ranges::find(roles, one.text, &NodeRole::name);
            role != roles.end()) {
            found.insert(role->nodes.begin(), role->nodes.end());
            continue;
        }
        if (one.kind != JsonKind::integer || one.negative || one.integer - 1 >= count) {
            problems_.add(
                one.at, "\"" + std::string(name) + "\" takes node ids from 1 to " +
                            std::to_string(count) + (roles.empty() ? "" : ", names of roles") +
                            ", or \"all\"");
            return every_node(count);
        }
        found.insert(static_cast<std::uint32_t>(one.integer));
    }
    if (found.empty() && name == "nodes") fields.complain(name, "needs at least one node");
    return std::vector(found.begin(), found.end());
}

std::optional<std::string> SettingsReader::user(ObjectReader& fields) {
    std::optional<std::string> name = fields.optional_string("user");
    if (name && name->empty()) fields.complain("user", "must name an account");
    if (name && plan_.cluster.built_in())
        fields.complain("user", "needs a \"command\" in \"cluster\"");
    return name;
}

std::optional<std::filesystem::path> SettingsReader::root(ObjectReader& fields) {
    const JsonValue* value = fields.any("root");
    if (value == nullptr) return std::nullopt;
    if (value->kind == JsonKind::null) return std::filesystem::path();
    if (value->kind != JsonKind::text || value->text.empty())
        fields.complain("root", "must name a directory or an image, or be null for the host");
    if (plan_.cluster.built_in()) fields.complain("root", "needs a \"command\" in \"cluster\"");
    return plan_.directory / value->text;
}

std::optional<Readiness> SettingsReader::readiness(ObjectReader& fields) {
    const JsonValue* value = fields.optional_object("ready");
    if (value == nullptr) return std::nullopt;
    ObjectReader ready(*value, problems_);
    const auto port = static_cast<std::uint16_t>(ready.optional_u64("port", 1, 65'535).value_or(0));
    Readiness check{port, command(ready), ready.optional_bool("inRoot").value_or(false)};
    ready.finish();
    return check;
}

NamedTexts SettingsReader::environment(ObjectReader& fields) {
    NamedTexts all;
    const JsonValue* value = fields.optional_object("env");
    if (value == nullptr) return all;
    ObjectReader variables(*value, problems_);
    for (const JsonValue& one : value->children) {
        if (one.name.empty() || one.name.find('=') != std::string::npos)
            problems_.add(one.name_at, "the name of a variable cannot be empty or contain \"=\"");
        check_text(one, all[one.name] = variables.require_string(one.name));
    }
    return all;
}

std::vector<std::string> SettingsReader::volumes(ObjectReader& fields) {
    const JsonValue* list = fields.optional_array("volumes");
    if (list == nullptr) return {};
    for (const JsonValue& one : list->children) {
        const Result<void> valid = sandbox::check_volume(one.text);
        if (!valid && one.kind == JsonKind::text) problems_.add(one.at, valid.error().context);
    }
    return string_items(*list, problems_);
}

std::string SettingsReader::file_text(const JsonValue& value) {
    if (value.kind == JsonKind::text) {
        check_text(value, value.text);
        return value.text;
    }
    if (value.kind == JsonKind::array) {
        for (const JsonValue& line : value.children)
            check_text(line, line.text);
        return strings::joined(string_items(value, problems_), "\n") + "\n";
    }
    if (value.kind != JsonKind::object) {
        problems_.add(value.at, R"(a file is a string, a list of lines or {"from": PATH})");
        return {};
    }
    ObjectReader fields(value, problems_);
    const std::filesystem::path path = plan_.directory / fields.require_string("from");
    fields.finish();
    if (value.find("from") == nullptr) return {};
    if (file_kind(path) != FileKind::regular) {
        fields.complain("from", "names " + path.string() + ", which is not a regular file");
        return {};
    }
    Result<std::string> text = read_text_file(path, Bytes{4U << 20});
    if (!text) {
        fields.complain("from", "cannot be read: " + describe(text.error()));
        return {};
    }
    check_text(value, *text);
    return *std::move(text);
}

NamedTexts SettingsReader::files(ObjectReader& fields) {
    NamedTexts all;
    const JsonValue* value = fields.optional_object("files");
    if (value == nullptr) return all;
    for (const JsonValue& one : value->children) {
        if (!stays_in_its_directory(one.name)) {
            problems_.add(
                one.name_at,
                "\"" + one.name + R"(" must be a name such as "a.conf", "b/a.conf" or "{data}/a")");
        }
        all[one.name] = file_text(one);
    }
    return all;
}

std::map<std::string, Sidecar> SettingsReader::sidecars(ObjectReader& fields) {
    std::map<std::string, Sidecar> all;
    const JsonValue* value = fields.optional_object("sidecars");
    if (value == nullptr) return all;
    ObjectReader named(*value, problems_);
    for (const JsonValue& one : value->children) {
        const bool plain = one.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") ==
                           std::string::npos;
        if (!plain || one.name.empty() || one.name.size() > 32 || one.name == main_process) {
            problems_.add(
                one.name_at, "the name of a sidecar has 1 to 32 lower-case letters, digits, - and "
                             "_, and is not \"main\"");
        }
        if (named.require_object(one.name) == nullptr) continue;
        ObjectReader own(one, problems_);
        all[one.name] = {
            .command = required_command(own),
            .user = user(own),
            .environment = environment(own),
            .ready = readiness(own).value_or(Readiness{}),
            .after = ids(own, "after").value_or(std::vector<std::uint32_t>{})};
        own.finish();
    }
    return all;
}

NodeSettings SettingsReader::shared_fields(ObjectReader& fields) {
    return {
        .arguments = words(fields, "args"),
        .user = user(fields),
        .environment = environment(fields),
        .files = files(fields),
        .init = commands(fields, "init"),
        .after = ids(fields, "after"),
        .sidecars = sidecars(fields),
        .clock_offset_ns = clock_offset(fields),
        .root = root(fields),
        .volumes = volumes(fields),
        .container = container(fields)};
}

void SettingsReader::read_override(ObjectReader& fields) {
    NodeSettings one = shared_fields(fields);
    one.nodes = ids(fields, "nodes").value_or(std::vector<std::uint32_t>{});
    if (fields.any("nodes") == nullptr) fields.complain("nodes", "is missing");
    one.command = command(fields);
    if (!one.command.empty() && plan_.cluster.built_in())
        fields.complain("command", "has no \"command\" in \"cluster\" to override");
    one.ready = readiness(fields);
    read_host_names(fields, one);
    fields.finish();
    plan_.cluster.settings.push_back(std::move(one));
}

void SettingsReader::check_start_order(ObjectReader& cluster) {
    std::map<std::uint32_t, std::vector<std::uint32_t>> waiting;
    for (const std::uint32_t id : every_node(plan_.scenario.nodes)) {
        const NodeSettings settings = settings_of(plan_.cluster, id);
        waiting[id] = settings.after.value_or(std::vector<std::uint32_t>{});
        if (!plan_.cluster.built_in() && settings.command.empty() &&
            settings.root.value_or("").empty()) {
            return cluster.complain(
                "command", "is missing, and node " + std::to_string(id) + " has no image");
        }
        if (settings.container && settings.root.value_or("").empty())
            return cluster.complain("root", "is missing for a node with a \"container\"");
        if (settings.container && !settings.command.empty())
            return cluster.complain("command", R"(cannot stand beside "container"; use its "cmd")");
        if (settings.sidecars.size() > sidecars_max)
            return cluster.complain("sidecars", "gives a node more than 8 sidecars");
    }
    const auto waits = [&waiting](std::uint32_t id) { return waiting.contains(id); };
    const auto starts = [&](const auto& one) { return std::ranges::none_of(one.second, waits); };
    for (std::size_t started = 1; started > 0;)
        started = std::erase_if(waiting, starts);
    if (waiting.empty()) return;
    cluster.complain(
        "after",
        "has a cycle, so node " + std::to_string(waiting.begin()->first) + " could never start");
}

void SettingsReader::read_nodes(ObjectReader& cluster) {
    plan_.cluster.settings.push_back(shared_fields(cluster));
    read_host_names(cluster, plan_.cluster.settings.back());
    read_roles(cluster);
    if (const JsonValue* overrides = cluster.optional_array("overrides")) {
        for (const JsonValue& one : overrides->children) {
            if (one.kind != JsonKind::object) {
                problems_.add(one.at, "an override is an object");
                continue;
            }
            ObjectReader fields(one, problems_);
            read_override(fields);
        }
    }
    check_host_names(cluster);
    plan_.cluster.setup = commands(cluster, "setup").value_or(std::vector<Command>{});
    check_start_order(cluster);
    read_jobs(cluster);
    read_survives(cluster);
    read_procedures(cluster);
    read_actions(cluster);
}

void SettingsReader::read_clients(ObjectReader& client) {
    Cluster& cluster = plan_.cluster;
    const bool built_in = cluster.client_command.empty();
    cluster.client_environment = environment(client);
    if (built_in && !cluster.client_environment.empty())
        client.complain("env", "needs a client with a \"command\"");
    const JsonValue* groups = client.optional_array("groups");
    if (groups == nullptr) return;
    for (const JsonValue& one : groups->children) {
        if (one.kind != JsonKind::object) return problems_.add(one.at, "a group is an object");
        ObjectReader fields(one, problems_);
        ClientGroup group{
            .nodes = ids(fields, "nodes").value_or(client_nodes(plan_)),
            .read_only = fields.optional_bool("readOnly").value_or(false),
            .arguments = words(fields, "args")};
        group.count = static_cast<std::uint32_t>(
            fields.optional_u64("count", 1, grouped_clients_max).value_or(group.nodes.size()));
        if (built_in && !group.arguments.empty())
            fields.complain("args", "needs a client with a \"command\"");
        fields.finish();
        cluster.client_groups.push_back(std::move(group));
    }
    if (std::ranges::all_of(cluster.client_groups, &ClientGroup::read_only))
        client.complain("groups", "needs a group that is not \"readOnly\"");
}

void SettingsReader::read_process(std::uint32_t id, const JsonValue& name) {
    plan_.processes[id] = name.text;
    if (name.text == main_process) return;
    const auto has_it = [&](std::uint32_t node) {
        return settings_of(plan_.cluster, node).sidecars.contains(name.text);
    };
    const std::string what = "\"process\" is neither \"main\" nor a sidecar of ";
    if (std::ranges::none_of(every_node(plan_.scenario.nodes), has_it))
        return problems_.add(name.at, what + "any node");
    for (const NodeId node : plan_.scenario.faults[id].a) {
        if (node.value() <= plan_.scenario.nodes && !has_it(node.value()))
            return problems_.add(name.at, what + "node " + std::to_string(node.value()));
    }
}

void SettingsReader::connect(const JsonValue& root) {
    Scenario& scenario = plan_.scenario;
    for (std::uint32_t id = 0; id < scenario.faults.size(); ++id) {
        if (const JsonValue* name = root.find("faults")->children.at(id).find("process"))
            read_process(id, *name);
    }
    check_roles(root);
    if (plan_.cluster.client_groups.empty()) return;
    const JsonPosition groups = root.find("cluster")->find("client")->find("groups")->at;
    if (!scenario.workload) return problems_.add(groups, R"("groups" needs a "workload")");
    std::uint32_t total = 0;
    for (const ClientGroup& group : plan_.cluster.client_groups)
        total += group.count;
    if (total > grouped_clients_max)
        return problems_.add(groups, "\"groups\" exceeds the limit of 256 clients");
    const JsonValue* load = root.find("workload");
    const JsonValue* given = load != nullptr ? load->find("clients") : nullptr;
    if (given != nullptr && given->integer != total) {
        problems_.add(
            given->at, "\"clients\" differs from the " + std::to_string(total) +
                           " in cluster.client.groups; leave it out");
    }
    scenario.workload->clients = total;
}

} // namespace promtact::chaos
