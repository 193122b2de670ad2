// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads an object with long arrays, whose tree would take many times the size of its text.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>

#include <promtact/base/json_reader.hpp>

namespace promtact {

/// Receives the items of the arrays that are members of the root.
struct JsonItems {
    /// Returns whether it has taken the item, which is then left out of the tree.
    std::function<bool(std::string_view member, const JsonValue& item)> take{};
    /// The most values that the tree may hold. The parser stops at the next one.
    std::size_t values_max = SIZE_MAX;
};

/// As parse_json(), for a document that must be an object. It also stops, without a value, once
/// `problems` is full.
std::optional<JsonValue> parse_json_items(
    std::string_view text, JsonProblems& problems, const JsonLimits& limits,
    const JsonItems& items);

} // namespace promtact
