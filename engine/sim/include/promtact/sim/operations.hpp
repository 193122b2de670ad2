// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The operations and settings of a scenario: when each is due, and what a protocol does not know.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include <promtact/base/scenario.hpp>

namespace promtact::sim {

/// A number that a scenario may decide, and what it may be.
struct SettingRange {
    std::string name{};
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    bool counts_nodes = false; // whoever writes a scenario cannot mean more than it has
};

/// What came of an operation that was due.
enum class Tried : std::uint8_t {
    not_now, // it is due again in the next step
    refused, // nor will it be taken later: it is over, or due again when it would be anyway
    taken,
};

/// Which operations of a run are due.
class Operations {
  public:
    /// fn(operation, how often it was taken or refused before)
    void step(
        const Scenario& scenario, std::uint64_t now,
        const std::function<Tried(const Operation&, std::uint64_t)>& fn);
    /// How often each was taken, in the order of the scenario.
    [[nodiscard]] std::vector<std::uint64_t> counts(const Scenario& scenario) const;

  private:
    struct Due {
        std::uint64_t at = 0;
        std::uint64_t tried = 0; // taken or refused
        std::uint64_t taken = 0;
        bool over = false;
    };
    std::vector<Due> due_{}; // one for each operation
};

/// What is wrong with a scenario, and where: see engine::PlanProblem::member.
struct Objection {
    std::string member{};
    std::string text{};
};
using Say = std::function<void(const std::string& member, const std::string& text)>;
void say_settings(const Scenario& scenario, std::span<const SettingRange> known, const Say& say);
void say_operations(const Scenario& scenario, std::span<const std::string> words, const Say& say);

/// The value of a setting, or what it is otherwise.
std::uint64_t
setting_of(const Scenario& scenario, const std::string& name, std::uint64_t otherwise) noexcept;

} // namespace promtact::sim
