// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The operations of one key in the form that the algorithms work on: values are numbers.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <promtact/lin/decide.hpp>

namespace promtact::lin::detail {

using Index = std::uint32_t;
using Value = std::uint32_t;
using Time = std::uint64_t; // 0 is before every operation

constexpr std::uint32_t none = ~std::uint32_t{0};
constexpr Time never = ~Time{0};
constexpr Value absent = 0;
/// Stands for all values that no operation reads or compares with: nothing tells them apart.
constexpr Value unobserved = 1;

/// Numbers the values of one key.
class Values {
  public:
    /// Registers a value that is read or compared with. These calls come first.
    Value observe(ValueView text);
    /// From now on, prefixes of observed values are told apart too: an append may complete them.
    void allow_appends();
    Value written(ValueView text);
    /// Numbers the argument of an append. Suffixes are numbered apart from values.
    Value suffix(std::string_view text);
    Value append(Value before, Value suffix);
    [[nodiscard]] bool is_prefix(Value part, Value whole) const;
    [[nodiscard]] std::size_t size() const noexcept { return texts_.size(); }

  private:
    std::vector<std::string_view> texts_{"", ""};
    std::unordered_map<std::string_view, Value> numbers_{};
    std::vector<std::string_view> sorted_{}; // observed values, if appends are allowed
    std::vector<std::string_view> suffixes_{};
    std::unordered_map<std::string_view, Value> suffix_numbers_{};
    std::unordered_map<std::uint64_t, Value> appended_{};
};

enum class Action : std::uint8_t {
    read,     // requires `tests`
    mismatch, // requires any value but `tests`
    write,    // sets `makes`
    swap,     // requires `tests` and sets `makes`
    append,   // appends the suffix `makes`
};

struct Step {
    Time begin = 0;
    Time end = never;
    Value tests = none;
    Value makes = none;
    Index source = 0; // in the history
    Action action = Action::read;
    bool required = false; // otherwise a linearization may leave it out

    /// The value that must be current, if there is one.
    [[nodiscard]] Value needs() const noexcept { return action == Action::mismatch ? none : tests; }
};

struct Problem {
    std::vector<Step> steps{}; // by `begin`
    Values values{};
    Value initial = absent;
    bool has_appends = false;
    bool has_mismatches = false;
    bool relaxed = false; // some optional steps have an `end`
};

/// The problem of the operations `members`. The answered updates `relaxed` are added as optional:
/// each may take effect within its interval, without its comparison, or not at all.
Problem make_problem(
    const HistoryView& history, std::span<const Index> members,
    std::span<const Index> relaxed = {});

} // namespace promtact::lin::detail
