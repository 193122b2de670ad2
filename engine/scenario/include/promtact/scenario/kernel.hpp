// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of a fault that only a real cluster has: the clients' host, and named processes.
#pragma once

#include <algorithm>
#include <string>

#include <promtact/base/json_reader.hpp>
#include <promtact/scenario/roles.hpp>

namespace promtact::scenario {

/// "clients" in the node lists of a network fault. It is not a role, and not one of "others".
inline constexpr NodeId clients_host{nodes_max + 4};

/// Like node_name(), but also for clients_host.
inline std::string host_word(NodeId host) {
    return host == clients_host ? "clients" : node_name(host);
}

/// Whether the fault acts on links of the clients.
inline bool names_clients(const Fault& fault) {
    return std::ranges::count(fault.a, clients_host) + std::ranges::count(fault.b, clients_host) >
           0;
}

/// Like read_scenario(), which refuses "clients" and "process" in a fault. This accepts them. A
/// Fault does not record "process", so the caller takes it from `value`.
Scenario read_kernel_scenario(const JsonValue& value, JsonProblems& problems);

} // namespace promtact::scenario
