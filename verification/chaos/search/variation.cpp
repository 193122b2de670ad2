// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <promtact/base/text/format.hpp>

#include "variation_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr const char* value_field = "valueBytes";
// Shorter values are hardly longer than those without padding.
constexpr std::uint64_t padded_bytes_min = 32;

std::uint64_t stated_load(const Plan& plan, const std::string& name) {
    if (name == "keys") return plan.scenario.workload->keys;
    return name == "burst" ? plan.load.burst : plan.load.value_bytes;
}

} // namespace

std::uint64_t Variation::value_bytes() const {
    return load.contains(value_field) ? load.at(value_field) : 0;
}

std::map<std::string, std::string> Variation::to_texts() const {
    std::map<std::string, std::string> texts;
    for (const auto& [name, value] : load)
        texts[name] = std::to_string(value);
    for (const auto& [name, value] : settings)
        texts["{" + name + "}"] = value;
    return texts;
}

Variation Variation::without(const std::string& name) const {
    Variation rest = *this;
    rest.load.erase(name);
    std::erase_if(rest.settings, [&](const auto& one) { return "{" + one.first + "}" == name; });
    return rest;
}

Variation Variation::with_smaller_values() const {
    Variation smaller = without(value_field);
    if (value_bytes() / 10 >= padded_bytes_min) smaller.load[value_field] = value_bytes() / 10;
    return smaller;
}

Variations::Variations(const ScenarioFile& file) : plan_(file.plan()), ranges_(plan_.load.ranges) {
    if (file.test_steps()) ranges_.clear();
}

// Each value has its turn before any is drawn at random.
std::string Variations::draw_setting(const std::string& name, Dice& dice) {
    const std::vector<std::string>& all = plan_.cluster.alternatives.at(name);
    std::vector<std::string> due = all;
    std::erase_if(due, [&](const std::string& value) { return tested_.contains({name, value}); });
    if (due.empty()) return dice.one_of(all);
    const std::string& value =
        *std::ranges::min_element(due, {}, [&](const auto& one) { return draws_[{name, one}]; });
    ++draws_[{name, value}];
    return value;
}

Variation Variations::draw(std::uint64_t number, Dice& dice) {
    Variation drawn;
    for (const auto& [name, range] : ranges_) {
        const std::uint64_t stated = stated_load(plan_, name);
        std::uint64_t value = std::clamp(stated, range.least, range.most);
        const bool sizes = name == value_field;
        if (sizes && fills(number)) {
            value = range.most;
        } else if (number % 2 == 1 && range.least < range.most && (sizes || dice.one_in(2))) {
            const std::uint64_t least = std::max(range.least, sizes ? padded_bytes_min : 1);
            value = dice.scale(std::min(least, range.most), range.most);
        }
        if (value != stated) drawn.load[name] = value;
    }
    for (const auto& [name, all] : plan_.cluster.alternatives) {
        if (std::string value = draw_setting(name, dice); value != all.front())
            drawn.settings[name] = std::move(value);
    }
    return drawn;
}

void Variations::limit_values(const Variation& most) {
    LoadRange& range = ranges_.at(value_field);
    range.most = std::min(range.most, most.value_bytes());
    range.least = std::min(range.least, range.most);
}

void Variations::note_run(const Variation& variation, const Report& report) {
    for (const auto& [name, all] : plan_.cluster.alternatives) {
        tested_.emplace(
            name, variation.settings.contains(name) ? variation.settings.at(name) : all[0]);
    }
    if (report.padded_bytes == 0) return;
    const bool drawn = variation.load.contains(value_field);
    largest_value_ =
        std::max(largest_value_, drawn ? variation.value_bytes() : plan_.load.value_bytes);
}

std::vector<Untested> Variations::untested() const {
    std::vector<Untested> missing;
    for (const auto& [name, all] : plan_.cluster.alternatives) {
        for (const std::string& value : all) {
            if (tested_.contains({name, value})) continue;
            const std::string reason = format_text(
                "no run tested the alternative \"{}\" of {}; allow more --runs or --duration",
                value, name);
            missing.push_back({.item = name, .reason = reason, .optional = true});
        }
    }
    return missing;
}

} // namespace promtact::chaos
