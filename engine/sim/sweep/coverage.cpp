// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include <promtact/base/counted.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/operations.hpp>

#include "coverage_internal.hpp"
#include "node/progress_internal.hpp"
#include "node/recovery_internal.hpp"
#include "report/report_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::array<std::string_view, 3> property_kinds{"safety", "liveness", "history"};

template <class Property>
std::string_view optional_mark(const Property& one) {
    return !one.required && one.kind == PropertyKind::liveness ? " (optional)" : "";
}

/// Why a bound that was neither met nor violated is undecided, and what would decide it.
std::string undecided_text(const PropertyCount& bound, const Scenario& scenario, Step now) {
    if (bound.waived) return "nothing was waiting for it at its deadline";
    if (bound.open) {
        return format_text(
            "the run ended at step {}, before its deadline at step {}", now.value(),
            bound.deadline->value());
    }
    if (bound.from) return {}; // violated
    return scenario.restart_every.value > 0
               ? "it counts from the end of the faults, and restartEvery never ends"
               : "it counts from the end of the faults, and one of them never ends";
}

} // namespace

std::string_view to_string(PropertyKind kind) noexcept {
    return property_kinds[static_cast<std::size_t>(kind)];
}

PropertyCount safety_count(std::string name, std::uint64_t evaluations) {
    return {
        .name = std::move(name),
        .evaluations = evaluations,
        .unchecked = evaluations == 0 ? "it was never evaluated on a running node" : ""};
}

PropertyCount liveness_count(
    const engine::Eventually& bound, const Scenario& scenario, std::optional<Step> healed,
    Step now) {
    const std::string setting(require_liveness_setting);
    PropertyCount count{
        .name = bound.name,
        .kind = PropertyKind::liveness,
        .evaluations = bound.evaluations,
        .required = setting_of(scenario, setting, bound.optional ? 0 : 1) != 0,
        .from = bound.from ? bound.from : healed,
        .any_workload = bound.any_workload};
    if (count.from) {
        const std::uint64_t from = count.from->value();
        count.deadline = Step(from + std::min(bound.within, UINT64_MAX - from));
    }
    if (bound.reached) return count;
    count.waived = bound.waived;
    count.open = count.deadline && (now < *count.deadline || bound.evaluations == 0);
    count.unchecked = undecided_text(count, scenario, now);
    return count;
}

const PropertyCount* find_property(std::span<const PropertyCount> all, std::string_view name) {
    const auto found = std::ranges::find(all, name, &PropertyCount::name);
    return found == all.end() ? nullptr : &*found;
}

void add_total(std::vector<PropertyTotal>& totals, const PropertyTotal& more) {
    const auto key = [](const PropertyTotal& one) { return std::tie(one.kind, one.name); };
    const auto at =
        std::ranges::find_if(totals, [&](const auto& one) { return key(one) >= key(more); });
    if (at == totals.end() || key(*at) != key(more)) {
        totals.insert(at, more);
        return;
    }
    at->required = at->required || more.required;
    at->evaluations += more.evaluations;
    at->checked += more.checked;
    at->open += more.open;
    at->due += more.due;
}

std::string unchecked_text(const PropertyCount& property) {
    return format_text("{}{}: {}", unchecked_prefix, property.name, property.unchecked);
}

std::string unchecked_text(std::span<const PropertyCount> properties) {
    std::string reads; // comes last: see lacks_only_reads()
    for (const PropertyCount& one : properties) {
        if (!one.required || one.unchecked.empty()) continue;
        if (one.name != reads_after_faults_property) return unchecked_text(one);
        reads = unchecked_text(one);
    }
    return reads;
}

bool lacks_only_reads(std::string_view text) {
    return text.starts_with(unchecked_prefix) &&
           text.substr(unchecked_prefix.size()).starts_with(reads_after_faults_property);
}

std::string unchecked_text(std::span<const PropertyTotal> totals) {
    for (const PropertyTotal& one : totals) {
        if (!one.required) continue;
        if (one.checked == 0 && one.name == reads_after_faults_property) {
            return format_text(
                "property not checked by any seed: {}: no read was answered after a crash, restart "
                "or disk fault; {}",
                one.name, reads_after_faults_advice);
        }
        if (one.open > 0 && one.name == detail::progress_property) {
            return format_text(
                "{}{}: {} of the runs ended in a stall, and would not pass if they were longer; "
                "raise \"steps\"",
                unchecked_prefix, one.name, one.open);
        }
        if (one.name == detail::every_node_property) {
            return format_text(
                "{}{}: in {} of the runs a node never answered; {}", unchecked_prefix, one.name,
                one.open, detail::every_node_advice);
        }
        if (one.checked == 0) return "property not checked by any seed: " + one.name;
        // The runs that met it early say nothing about those that had not when they ended.
        if (one.open > 0 && one.due == 0) {
            return format_text(
                "{}{}: {} runs ended without meeting it, and no run lasts until its deadline; "
                "raise \"steps\"",
                unchecked_prefix, one.name, one.open);
        }
    }
    return {};
}

std::string coverage_text(std::span<const PropertyCount> properties, bool stopped) {
    std::string text;
    for (const PropertyCount& one : properties) {
        if (one.unchecked.empty()) {
            text += format_text(
                "checked   {}: {}\n", one.name, strings::counted(one.evaluations, "evaluation"));
        } else if (!stopped) {
            text += format_text(
                "unchecked {}{}: {}; {}\n", one.name, optional_mark(one),
                strings::counted(one.evaluations, "evaluation"), one.unchecked);
        }
    }
    return text;
}

std::string coverage_text(std::span<const PropertyTotal> totals, std::uint64_t runs) {
    std::string text;
    for (const PropertyTotal& one : totals) {
        if (one.checked == 0 && one.name == detail::nodes_down_property) {
            text += format_text(
                "unchecked {}{}: {}\n", one.name, optional_mark(one), detail::nodes_down_advice);
            continue;
        }
        text += format_text(
            "{:<9} {}{}: {}, decided in {} of {} runs{}\n",
            one.checked > 0 ? "checked" : "unchecked", one.name, optional_mark(one),
            strings::counted(one.evaluations, "evaluation"), one.checked, runs,
            one.open > 0 ? format_text(", {} ended before its deadline", one.open) : "");
    }
    return text;
}

std::string forgotten_text(std::uint64_t requests) {
    if (requests == 0) return {};
    return format_text(
        "note      a healthy node never answered {}\n", strings::counted(requests, "request"));
}

void write_properties(JsonWriter& json, std::span<const PropertyCount> properties) {
    json.array("properties");
    for (const PropertyCount& one : properties) {
        json.object_item();
        json.field("property", one.name);
        json.field("kind", to_string(one.kind));
        json.field_bool("required", one.required);
        json.field("evaluations", one.evaluations);
        json.field_bool("checked", one.unchecked.empty());
        if (!one.unchecked.empty()) json.field("reason", one.unchecked);
        json.end();
    }
    json.end();
}

void write_properties(JsonWriter& json, std::span<const PropertyTotal> totals) {
    json.array("properties");
    for (const PropertyTotal& one : totals) {
        json.object_item();
        json.field("property", one.name);
        json.field("kind", to_string(one.kind));
        json.field_bool("required", one.required);
        json.field("evaluations", one.evaluations);
        json.field("runsChecked", one.checked);
        json.field("runsOpen", one.open);
        json.field("runsDue", one.due);
        json.end();
    }
    json.end();
}

std::vector<PropertyTotal> read_properties(ObjectReader& object, JsonProblems& problems) {
    std::vector<PropertyTotal> totals;
    const auto read = [&totals](ObjectReader& fields) {
        PropertyTotal one{.name = fields.require_string("property")};
        const auto* kind = std::ranges::find(property_kinds, fields.require_string("kind"));
        if (kind == property_kinds.end()) {
            fields.complain("kind", "must be safety, liveness or history");
        } else {
            one.kind = static_cast<PropertyKind>(kind - property_kinds.begin());
        }
        one.required = fields.require_bool("required");
        one.evaluations = fields.require_u64("evaluations");
        one.checked = fields.require_u64("runsChecked");
        one.open = fields.require_u64("runsOpen");
        one.due = fields.require_u64("runsDue");
        add_total(totals, one);
    };
    read_objects(object.optional_array("properties"), problems, "a property is an object", read);
    return totals;
}

} // namespace promtact::sim
