// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reports say about roles, and about the faults "dns", "port" and "cpu".
#pragma once

#include <promtact/base/text/json_writer.hpp>
#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// "hang", "2380 reject" or "5%".
std::string detail_parameters(const FaultDetail& detail);
/// "12 queries failed".
std::string detail_evidence(const FaultDetail& detail, std::uint64_t fired);
std::string_view detail_mechanism(const FaultDetail& detail);

/// "nodes 4,5,6; led by 4, then 6".
std::string describe_role(const RoleReport& role);
/// The member "leaders".
void write_leaders(JsonWriter& json, const std::vector<history::LeaderChange>& leaders);
/// The member "roles".
void write_roles(JsonWriter& json, const Report& report);

} // namespace promtact::chaos
