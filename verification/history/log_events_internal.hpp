// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The values of the events of the model `log`. docs/reference/histories.md describes them.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <promtact/consistency/log.hpp>

#include "events_internal.hpp"
#include "workload_values_internal.hpp"

namespace promtact::history::detail {

inline constexpr std::array<std::string_view, 5> log_function_names{
    "append", "end", "compact", "watch", "poll"};

std::optional<consistency::LogFunction> log_function_of(const Event& event);

/// Whether no other model has such an event.
bool is_log_event(const Event& event);

/// "reader 1: poll [5 at 7, 6 at 8]". Of many entries, the first few and those around `at_fault`.
std::string show_log_operation(
    const consistency::LogOperation& operation, const ValueStore& values,
    const std::set<Value>& at_fault);

/// Refuses what check_log() requires not to happen. Each `key` is a log of its own.
class LogEvents {
  public:
    /// Requires: log_function_of(event) has a value
    Result<consistency::LogOperation>
    invoke(const Event& event, Value key, std::uint64_t client, ValueStore& values);
    /// Requires: `operation` has its outcome
    Result<void> complete(
        const Event& event, Value key, consistency::LogOperation& operation, ValueStore& values);

  private:
    std::map<std::pair<Value, Value>, std::uint64_t> appended_{}; // by key and value: the line
    using Reader = std::tuple<Value, std::uint64_t, Value>;       // key, client and number
    std::set<Reader> watching_{};
    std::set<Reader> busy_{}; // with an operation in flight
};

} // namespace promtact::history::detail
