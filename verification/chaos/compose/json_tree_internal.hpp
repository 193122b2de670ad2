// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Builds the scenario as a tree, so that the user's additions can be merged into it.
#pragma once

#include <promtact/base/json_reader.hpp>

namespace promtact::compose {

JsonValue json_of(std::string text);
JsonValue json_of(std::uint32_t number);
JsonValue json_true();
JsonValue json_object();

template <class Range>
JsonValue json_list(const Range& items) {
    JsonValue list{.kind = JsonKind::array};
    for (const auto& item : items)
        list.children.push_back(json_of(item));
    return list;
}

/// The member, which is created as an empty object. It is valid until another is added.
JsonValue& member_of(JsonValue& object, const std::string& name);
/// An error about the member is reported at the place of `origin`.
void put(JsonValue& object, const std::string& name, JsonValue value, const JsonValue& origin = {});
/// Adds to a list, which is created if necessary.
void append(JsonValue& object, const std::string& name, JsonValue item);
/// A JSON merge patch, except that a list in both is extended if it is "overrides".
void merge_patch(JsonValue& object, const JsonValue& patch);
/// Gives each value without a place that of its parent.
void inherit_places(JsonValue& value);
/// Whatever fits stays on one line.
std::string laid_out(const JsonValue& value, const std::string& indent = {});

} // namespace promtact::compose
