// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of a fault that only a real cluster has: the clients' host, and named processes.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include <promtact/base/json_reader.hpp>
#include <promtact/scenario/roles.hpp>

namespace promtact::scenario {

/// "clients" in the node lists of a network fault. It is not a role, and not one of "others".
inline constexpr NodeId clients_host{nodes_max + 4};

/// "source" in a fault that starts on an event: the node on which the event happened.
inline constexpr NodeId event_source{nodes_max + 5};

/// Like node_name(), but also for clients_host and event_source.
inline std::string host_word(NodeId host) {
    if (host == event_source) return "source";
    return host == clients_host ? "clients" : node_name(host);
}

/// Whether either node list of the fault holds event_source.
inline bool names_source(const Fault& fault) {
    return std::ranges::count(fault.a, event_source) + std::ranges::count(fault.b, event_source) >
           0;
}

/// Whether the file said "quiet", which is read as a pause of the clients.
inline bool is_quiet(const Fault& fault) {
    return fault.kind == FaultKind::pause && std::ranges::count(fault.a, clients_host) > 0;
}

/// Whether the fault acts on links of the clients.
inline bool names_clients(const Fault& fault) {
    const auto named =
        std::ranges::count(fault.a, clients_host) + std::ranges::count(fault.b, clients_host);
    return named > 0 && !is_quiet(fault);
}

/// Further words for the node lists of faults, and the ids that each stands for.
using NodeWords = std::map<std::string, std::vector<NodeId>>;

/// Like read_scenario(), which refuses "clients", "source", "quiet", "process" and the fields that
/// time a fault by events. This accepts them. A Fault does not record those fields, so the caller
/// takes them from `value`. "port" is read as a `link`, and "dns" and "cpu" as a `pause`.
Scenario
read_kernel_scenario(const JsonValue& value, JsonProblems& problems, const NodeWords& words);

} // namespace promtact::scenario
