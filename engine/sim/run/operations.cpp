// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/coverage.hpp>
#include <promtact/sim/operations.hpp>

namespace promtact::sim {

void Operations::step(
    const Scenario& scenario, std::uint64_t now,
    const std::function<Tried(const Operation&, std::uint64_t)>& fn) {
    if (due_.empty()) {
        for (const Operation& operation : scenario.operations)
            due_.push_back({.at = operation.start.value()});
    }
    for (std::size_t number = 0; number < due_.size(); ++number) {
        const Operation& operation = scenario.operations[number];
        Due& due = due_[number];
        if (due.over || now < due.at || now >= operation.end.value()) continue;
        const Tried tried = fn(operation, due.tried);
        if (tried == Tried::not_now) continue;
        ++due.tried;
        due.taken += tried == Tried::taken ? 1 : 0;
        due.over = operation.every.value == 0;
        // What could not be done in time is not made up for.
        due.at = std::max(due.at + operation.every.value, now + 1);
    }
}

std::vector<std::uint64_t> Operations::counts(const Scenario& scenario) const {
    std::vector<std::uint64_t> counts(scenario.operations.size()); // 0 before the first step
    for (std::size_t number = 0; number < due_.size(); ++number)
        counts[number] = due_[number].taken;
    return counts;
}

void say_settings(const Scenario& scenario, std::span<const SettingRange> known, const Say& say) {
    for (const Setting& setting : scenario.settings) {
        const auto range = std::ranges::find(known, setting.name, &SettingRange::name);
        if (range == known.end() && setting.name == require_liveness_setting) {
            if (setting.value > 1)
                say("settings." + setting.name, ": setting \"" + setting.name + "\" is 0 or 1");
        } else if (range == known.end()) {
            const std::string names = strings::joined(known, ", ", &SettingRange::name);
            say("settings." + setting.name, " has no setting \"" + setting.name + "\"" +
                                                (names.empty() ? "" : "; it has " + names));
        } else if (setting.value < range->low || setting.value > range->high) {
            say("settings." + setting.name,
                format_text(
                    ": setting \"{}\" is outside {}..{}", setting.name, range->low, range->high));
        }
    }
}

void say_operations(const Scenario& scenario, std::span<const std::string> words, const Say& say) {
    for (std::size_t number = 0; number < scenario.operations.size(); ++number) {
        const Operation& operation = scenario.operations[number];
        if (std::find(words.begin(), words.end(), operation.word) != words.end()) continue;
        const std::string names = strings::joined(words);
        say("operations." + std::to_string(number), " has no operation \"" + operation.word + "\"" +
                                                        (names.empty() ? "" : "; it has " + names));
    }
}

std::uint64_t
setting_of(const Scenario& scenario, const std::string& name, std::uint64_t otherwise) noexcept {
    for (const Setting& setting : scenario.settings)
        if (setting.name == name) return setting.value;
    return otherwise;
}

} // namespace promtact::sim
