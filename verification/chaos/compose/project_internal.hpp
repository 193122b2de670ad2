// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A Compose project on its way to a scenario. Each step adds fields to the services.
#pragma once

#include <promtact/chaos/plan.hpp>

#include "chaos/plan/json_tree_internal.hpp"
#include "setting_internal.hpp"

namespace promtact::compose {

using chaos::append, chaos::field, chaos::inherit_places, chaos::json_list, chaos::json_object,
    chaos::json_of, chaos::json_true, chaos::laid_out, chaos::member_of, chaos::merge_patch,
    chaos::put;

struct Service {
    Setting source;
    std::string name{};
    std::string role{};
    std::vector<std::uint32_t> nodes{}; // empty for a job
    bool job = false;
    bool guessed_role = false;
    bool has_health_check = false;
    bool awaited_healthy = false;       // by a `service_healthy` condition
    bool has_clients = false;           // of a named client
    std::set<const Service*> awaited{}; // these are ready, or have finished, before it starts
    JsonValue fields = json_object();   // of its override or its job
    JsonValue container = json_object();
};

struct Project {
    const Options& options;
    Setting document;
    std::string name{};
    std::vector<Service> services{}; // without those that have no replica

    /// Null if there is none.
    Service* find(std::string_view service);
    /// As the scenario names it.
    [[nodiscard]] std::string path_of(const std::filesystem::path& path) const;
};

/// Returns the images that must be in the archive. Errors: invalid_argument for an unused root
Result<std::set<std::string>> add_images(Project& project);
/// The command, the account, the variables and the health check.
void add_process(Service& service);
/// Requires: add_process()
void add_start_order(Project& project);
/// Volumes, bind mounts, configs and secrets. Requires: add_start_order()
void add_storage(Project& project);
/// Gives each service that is no job a role and its nodes. Returns the number of nodes.
std::uint32_t assign_nodes(Project& project);
/// Returns the overrides that name the nodes of services with several replicas.
std::vector<JsonValue> add_names(Project& project);
/// Returns cluster.network. Requires: assign_nodes()
JsonValue network_of(const Project& project);
/// Returns what a named client adds to the scenario, if there is one, and gives its servers one
/// role. Errors: invalid_argument. Requires: assign_nodes() and add_process()
Result<JsonValue> add_client(Project& project);

} // namespace promtact::compose
