// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Turns the "name" of a client into the commands that run examples/chaos/named_client.py.
#include <algorithm>
#include <array>

#include <promtact/base/text.hpp>

#include "settings_internal.hpp"

namespace promtact::chaos {
namespace client_plan {
namespace {

struct Offer {
    std::string_view name;
    std::uint16_t port;
    std::vector<std::string> workloads;
};

constexpr std::uint16_t sentinel_port = 26'379;

std::optional<Offer> offer_of(std::string_view name) {
    const std::array<Offer, 4> offers{
        {{"etcd", 2379, {"register"}},
         {"nats", 4222, {"set"}},
         {"postgres", 5432, {"set", "bank", "list-append", "rw-register"}},
         {"redis", 6379, {"register", "set", "counter"}}}};
    for (const Offer& one : offers)
        if (one.name == name) return one;
    return std::nullopt;
}

// No message may quote the value.
std::string read_credential(ObjectReader& client, std::string_view field) {
    const JsonValue* value = client.any(field);
    if (value == nullptr) return {};
    if (value->kind != JsonKind::text || value->text.find('\0') != std::string::npos)
        client.complain(field, "must be a string without a NUL character");
    return value->text;
}

std::string endpoint_of(const Cluster& cluster, std::uint32_t node, std::uint16_t usual) {
    const auto& ports = cluster.named_client->ports;
    return address_of(cluster, node).text() + ":" +
           std::to_string(ports.contains(node) ? ports.at(node) : usual);
}

} // namespace
} // namespace client_plan

void SettingsReader::read_named_client(ObjectReader& client) {
    const std::optional<std::string> name = client.optional_string("name");
    if (!name) return;
    Cluster& cluster = plan_.cluster;
    if (!cluster.client_command.empty()) client.complain("name", R"(excludes "command")");
    // Without the user's Python settings and packages, and without writing bytecode.
    cluster.client_command = {"python3", "-BES", "{config}/../clients/named_client.py", *name};
    const auto offer = client_plan::offer_of(*name);
    if (!offer) return client.complain("name", "must be etcd, nats, postgres or redis");
    NamedClient& named = cluster.named_client.emplace();
    named.name = *name;
    named.user = client_plan::read_credential(client, "user");
    named.password = client_plan::read_credential(client, "password");
    if (*name == "postgres") named.database = client_plan::read_credential(client, "database");
    if (*name == "redis") named.sentinels = ids(client, "sentinels").value_or(named.sentinels);
    if (*name != "etcd" && client.optional_bool("cas").value_or(false))
        client.complain("cas", "is supported only by the client of etcd");
    named.port =
        static_cast<std::uint16_t>(client.optional_u64("port", 1, 65'535).value_or(offer->port));
    const JsonValue* ports = client.optional_object("ports");
    if (ports == nullptr) return;
    ObjectReader each(*ports, problems_);
    for (const JsonValue& one : ports->children) {
        if (const auto node = node_named(one, plan_, problems_))
            named.ports[*node] = static_cast<std::uint16_t>(each.require_u64(one.name, 1, 65'535));
    }
}

void finish_named_client(const JsonValue& client, JsonProblems& problems, Plan& plan) {
    Cluster& cluster = plan.cluster;
    const NamedClient& named = *cluster.named_client;
    const std::vector<std::string> workloads = client_plan::offer_of(named.name)->workloads;
    const std::string workload(plan.workload ? to_string(plan.workload->type) : "register");
    if (std::ranges::count(workloads, workload) == 0) {
        return problems.add(
            client.at, "the client of " + named.name + " has no workload \"" + workload +
                           "\"; workload.type can be " + strings::joined(workloads));
    }
    if (!plan.workload && !cluster.fresh_keys) cluster.fresh_keys = true;
    std::set<std::uint32_t> servers;
    for (const ClientSeat& seat : client_seats(plan))
        servers.insert(seat.nodes.begin(), seat.nodes.end());
    Command& words = cluster.client_command;
    words.push_back("--port=" + std::to_string(named.port));
    Command setup = words;
    const auto add = [&](const char* flag, std::uint32_t node, std::uint16_t port) {
        words.push_back(flag + client_plan::endpoint_of(cluster, node, port));
        if (!starts_late(cluster, node)) setup.push_back(words.back());
    };
    for (const std::uint32_t node : servers)
        add("--server=", node, named.port);
    for (const std::uint32_t node : named.sentinels)
        add("--sentinel=", node, client_plan::sentinel_port);
    words.emplace_back("--node={address}");
    cluster.setup.push_back(std::move(setup));
}

} // namespace promtact::chaos
