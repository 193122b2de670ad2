// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Draws the load and the servers' settings of each run, and says what the runs have covered.
#pragma once

#include <set>

#include <promtact/search/search.hpp>

#include "dice_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {

class Variations {
  public:
    /// Lifetime: the file outlives it.
    explicit Variations(const ScenarioFile& file);

    /// `number` counts the random runs from 0. Every other one keeps the file's load, which its
    /// author has chosen for a reason, and 1 in 4 has the largest values.
    Variation draw(std::uint64_t number, Dice& dice);
    [[nodiscard]] static bool fills(std::uint64_t number) { return number % 4 == 1; }
    /// No later run gets larger values than this one.
    void limit_values(const Variation& most);
    /// Says that such a run has passed or failed.
    void note_run(const Variation& variation, const Report& report);
    /// Whether such a run has sent padded values.
    [[nodiscard]] bool pads() const { return largest_value_ > 0; }
    [[nodiscard]] std::uint64_t largest_value() const { return largest_value_; }
    /// The alternatives that no such run has had.
    [[nodiscard]] std::vector<Untested> untested() const;

  private:
    using Setting = std::pair<std::string, std::string>;
    std::string draw_setting(const std::string& name, Dice& dice);

    const Plan& plan_;
    std::map<std::string, LoadRange> ranges_;
    std::map<Setting, std::uint64_t> draws_{};
    std::set<Setting> tested_{};
    std::uint64_t largest_value_ = 0;
};

} // namespace promtact::chaos
