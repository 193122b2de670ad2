// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/chaos/plan.hpp>
#include <promtact/compose/convert.hpp>

#include "chaos/plan/hosted_plan_internal.hpp"
#include "project_internal.hpp"

namespace promtact::compose {
namespace {

constexpr std::uint32_t nodes_max = 64;
constexpr std::size_t services_max = 256;
constexpr JsonLimits document_limits{.bytes_max = 4U << 20};

void read_services(Project& project) {
    const Setting services = project.document["services"];
    if (!services) return project.document.refuse("has no \"services\"");
    if (services.peek().children.size() > services_max)
        return services.refuse("has more than 256 entries");
    for (const Setting& source : services.members()) {
        const Setting deploy = source["deploy"];
        const std::uint32_t replicas = source["scale"].number(deploy["replicas"].number(1));
        if (deploy["mode"].peek().text == "replicated") deploy["mode"].settle();
        if (replicas == 0) {
            source.omit("it has no replicas", Effect::none);
            continue;
        }
        project.services.push_back({source, source.peek().name});
        project.services.back().nodes.resize(std::min(replicas, nodes_max + 1));
    }
    // So the ids of the nodes do not depend on the order of the keys.
    std::ranges::sort(project.services, {}, &Service::name);
}

Result<void> find_jobs_and_awaited(Project& project) {
    const auto mark = [&project](const std::string& name) {
        Service* service = project.find(name);
        if (service != nullptr) service->job = true;
        return service != nullptr;
    };
    for (const std::string& name : project.options.jobs)
        if (!mark(name)) return Error{Errc::invalid_argument, 0, "no service is named " + name};
    for (const Setting& name : project.document["x-promtact"]["jobs"].items())
        if (!mark(name.text())) name.refuse("names no service");
    for (const Service& service : project.services) {
        for (const Setting& entry : service.source["depends_on"].members()) {
            Service* other = project.find(entry.peek().name);
            if (other == nullptr) continue;
            const std::string condition = entry["condition"].peek().text;
            other->job |= condition == "service_completed_successfully";
            other->awaited_healthy |= condition == "service_healthy";
        }
    }
    return {};
}

bool may_be_job(const Service& service) {
    const Setting& source = service.source;
    const std::string restart = source["restart"].peek().text;
    if (service.has_clients) return false;
    return service.nodes.size() == 1 && !service.has_health_check && !source["ports"] &&
           !source["expose"] && restart != "always" && restart != "unless-stopped" &&
           (source["depends_on"] || !restart.empty());
}

JsonValue cluster_of(const Project& project, const std::vector<JsonValue>& replicas) {
    JsonValue cluster = json_object();
    put(member_of(cluster, "ready"), "timeout", json_of("60s"));
    put(cluster, "disk", json_object());
    put(cluster, "network", network_of(project));
    for (const Service& service : project.services) {
        for (const std::uint32_t node : service.nodes) {
            JsonValue& role = member_of(member_of(cluster, "roles"), service.role);
            role.at = role.name_at = service.source.peek().name_at;
            append(role, "nodes", json_of(node));
            if (service.guessed_role) put(role, "guessed", json_true());
        }
        JsonValue fields = service.fields;
        fields.at = service.source.peek().at;
        put(fields, "container", service.container);
        if (service.job) {
            put(member_of(cluster, "jobs"), service.name, std::move(fields), service.source.peek());
        } else {
            append(cluster, "overrides", std::move(fields));
        }
    }
    for (const JsonValue& replica : replicas)
        append(cluster, "overrides", replica);
    return cluster;
}

Result<JsonValue> scenario_of(Project& project, Conversion& result) {
    PROMTACT_TRY(find_jobs_and_awaited(project));
    const std::uint32_t nodes = assign_nodes(project);
    JsonValue scenario = json_object();
    if (nodes == 0 || nodes > nodes_max) {
        project.document["services"].refuse("must have 1 to 64 containers that keep running");
        return scenario;
    }
    for (Service& service : project.services)
        if (!service.job) put(service.fields, "nodes", json_list(service.nodes));
    const std::vector<JsonValue> replicas = add_names(project);
    PROMTACT_TRY_ASSIGN(result.archived, add_images(project));
    std::ranges::for_each(project.services, add_process);
    add_start_order(project);
    add_storage(project);
    PROMTACT_TRY_ASSIGN(const JsonValue client, add_client(project));
    for (const Service& service : project.services) {
        result.services.push_back(
            {service.name, service.role, service.nodes, may_be_job(service), service.has_clients});
    }

    put(scenario, "name", json_of(project.name));
    put(scenario, "seed", json_of("1"));
    put(scenario, "nodes", json_of(nodes));
    put(scenario, "tick", json_of("100ms"));
    put(scenario, "steps", json_of(300));
    put(scenario, "cluster", cluster_of(project, replicas));
    merge_patch(scenario, client);
    const Setting additions = project.document["x-promtact"]["scenario"];
    if (!additions.members().empty()) merge_patch(scenario, additions.peek());
    additions.settle();
    inherit_places(scenario);
    return scenario;
}

// The tree has the places of the input, so the runner's own checks point there.
Result<chaos::Plan> checked(JsonValue scenario, const Options& options) {
    if (JsonValue& cluster = member_of(scenario, "cluster"); cluster.kind == JsonKind::object) {
        if (cluster.find("directory") == nullptr) put(cluster, "directory", json_of("."));
        std::string& directory = member_of(cluster, "directory").text;
        directory = options.directory / directory;
    }
    return chaos::plan_of(std::move(scenario), options.source);
}

} // namespace

Service* Project::find(std::string_view service) {
    for (Service& one : services)
        if (one.name == service) return &one;
    return nullptr;
}

std::string Project::path_of(const std::filesystem::path& path) const {
    if (document["x-promtact"]["scenario"]["cluster"]["directory"]) return path;
    const std::filesystem::path relative = path.lexically_relative(options.directory);
    return relative.empty() || *relative.begin() == ".." ? path : relative;
}

Result<Conversion> convert(std::string_view text, const Options& options) {
    Result<JsonValue> document = read_json(text, options.source, document_limits);
    if (!document) {
        const char* hint =
            "\nthe input is not YAML, but what `docker compose config --format json` prints";
        return Error{Errc::format, 0, document.error().context + hint};
    }
    Reading reading;
    restore_dollars(*document, reading);
    Project project{options, Setting(reading, &*document)};
    project.name = project.document["name"] ? project.document["name"].text() : "compose";
    read_services(project);
    if (!reading.problems.empty()) return reading.problems.to_error(options.source);
    Conversion result;
    PROMTACT_TRY_ASSIGN(JsonValue scenario, scenario_of(project, result));
    if (!reading.problems.empty()) return reading.problems.to_error(options.source);
    project.document.omit_the_rest();
    result.omissions = std::move(reading.omissions);
    for (const Omission& one : result.omissions) {
        if (one.effect == Effect::changes_survival &&
            member_of(scenario, "cluster").kind == JsonKind::object)
            append(member_of(scenario, "cluster"), "notHonoured", json_of(one.setting));
    }
    result.scenario = laid_out(scenario) + "\n";
    PROMTACT_TRY(read_json(result.scenario, "the scenario", document_limits));
    PROMTACT_TRY_ASSIGN(const chaos::Plan plan, checked(std::move(scenario), options));
    result.has_client = plan.cluster.has_client();
    return result;
}

} // namespace promtact::compose
