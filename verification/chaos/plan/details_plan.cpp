// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads the parameters of the faults "dns", "port" and "cpu".
#include <algorithm>

#include "deployment/roles_internal.hpp"
#include "deployment/zone_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

DnsFault read_dns_fault(ObjectReader& fields, JsonProblems& problems, const Plan& plan) {
    DnsFault fault;
    const auto* mode =
        std::ranges::find(dns_modes, fields.optional_string("mode").value_or("fail"));
    if (mode == dns_modes.end()) {
        fields.complain("mode", R"(must be "fail", "missing" or "hang")");
    } else {
        fault.mode = static_cast<DnsMode>(mode - dns_modes.begin());
    }
    const JsonValue* names = fields.optional_array("names");
    if (names == nullptr) return fault;
    if (names->children.empty()) fields.complain("names", "is empty; leave it out to mean all");
    const Zone zone(plan);
    for (const std::string& name : string_items(*names, problems)) {
        if (!zone.has(fault.names.emplace_back(folded_name(name))))
            fields.complain("names", "has \"" + name + "\", which is no node's host name or alias");
    }
    return fault;
}

PortFault read_port_fault(ObjectReader& fields, const Plan& plan) {
    const std::string mode = fields.optional_string("mode").value_or("drop");
    if (mode != "drop" && mode != "reject")
        fields.complain("mode", R"(must be "drop" or "reject")");
    if (plan.cluster.speaks != Dialect::none)
        fields.complain("type", R"(is "port", and a hosted program has no ports of its own)");
    return {static_cast<std::uint16_t>(fields.require_u64("port", 1, 65'535)), mode == "reject"};
}

CpuFault read_cpu_fault(ObjectReader& fields) {
    const JsonValue* share = fields.any("share");
    if (share != nullptr && share->kind == JsonKind::integer && !share->negative &&
        share->integer >= Ppm::one / 100 && share->integer <= Ppm::one) {
        return {Ppm(static_cast<std::uint32_t>(share->integer))};
    }
    fields.complain("share", "must be from 10000 to 1000000 parts per million of one CPU");
    return {};
}

} // namespace

void read_fault_details(const JsonValue& root, JsonProblems& problems, Plan& plan) {
    for (std::uint32_t id = 0; id < plan.scenario.faults.size(); ++id) {
        // The scenario's reader has reported unknown fields.
        ObjectReader fields(root.find("faults")->children.at(id), problems);
        const std::string type = fields.require_string("type");
        if (type == "dns") plan.details[id] = read_dns_fault(fields, problems, plan);
        if (type == "port") plan.details[id] = read_port_fault(fields, plan);
        if (type == "cpu") plan.details[id] = read_cpu_fault(fields);
    }
}

} // namespace promtact::chaos
