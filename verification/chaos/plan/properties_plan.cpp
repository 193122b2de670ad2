// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads the fields of "cluster" with which a scenario states its own properties.
#include <algorithm>

#include "settings_internal.hpp"

namespace promtact::chaos {

constexpr std::chrono::hours property_time_max{24};

void SettingsReader::read_check(const JsonValue& value) {
    if (value.kind != JsonKind::object)
        return problems_.add(value.at, R"(a check is an object with "name" and "command")");
    std::vector<HistoryCheck>& checks = plan_.cluster.checks;
    ObjectReader fields(value, problems_);
    HistoryCheck check{
        .name = fields.optional_string("name").value_or(std::to_string(checks.size() + 1))};
    if (check.name.empty() || std::ranges::count(checks, check.name, &HistoryCheck::name) > 0)
        fields.complain("name", "is empty, or that of another check");
    more_placeholders_ = {{"history", ""}, {"jsonl", ""}};
    check.command = required_command(fields);
    more_placeholders_.clear();
    check.timeout =
        duration_field(fields, "timeout", std::chrono::milliseconds(1), property_time_max)
            .value_or(check.timeout);
    fields.finish();
    checks.push_back(std::move(check));
}

void SettingsReader::read_properties(ObjectReader& cluster) {
    plan_.cluster.outage_max =
        duration_field(cluster, "maxOutage", std::chrono::milliseconds(1), property_time_max);
    if (const auto quorum = cluster.optional_u64("quorum", 1, std::max(plan_.scenario.nodes, 1U)))
        plan_.cluster.quorum = static_cast<std::uint32_t>(*quorum);
    if (const JsonValue* checks = cluster.optional_array("checks")) {
        for (const JsonValue& one : checks->children)
            read_check(one);
    }
    if (const JsonValue* items = cluster.optional_array("leaveOut"))
        plan_.cluster.leave_out = string_items(*items, problems_);
    if (const JsonValue* settings = cluster.optional_array("notHonoured"))
        plan_.cluster.not_honoured = string_items(*settings, problems_);
    const JsonValue* lines = cluster.optional_array("failOnLog");
    if (lines == nullptr) return;
    plan_.cluster.fail_on_log = string_items(*lines, problems_);
    for (const JsonValue& line : lines->children) {
        const bool any = line.text.find_first_not_of("* ") == std::string::npos;
        if (line.kind == JsonKind::text && (any || line.text.find('\n') != std::string::npos))
            problems_.add(line.at, "\"failOnLog\" needs words of one log line");
        // As plain text it would never match, and every run would pass.
        const bool alternatives = line.text.contains('|') && !line.text.contains(" | ");
        if (alternatives || line.text.starts_with('^') ||
            line.text.find(".*") != std::string::npos) {
            problems_.add(
                line.at, "\"failOnLog\" takes no regular expression; write * for any text");
        }
    }
}

} // namespace promtact::chaos
