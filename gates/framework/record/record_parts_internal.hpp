// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of a result that a report and a record share, and what all readers of results share.
#pragma once

#include <span>
#include <vector>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/gates/measurement.hpp>

#include "bucket_lines_internal.hpp"

namespace promtact::gates {

/// Each is empty for nullptr, which ObjectReader returns for a missing or mistyped member.
inline std::span<const JsonValue> children_of(const JsonValue* value) {
    return value == nullptr ? std::span<const JsonValue>() : std::span(value->children);
}
inline std::vector<std::string> texts_of(const JsonValue* array, JsonProblems& problems) {
    return array == nullptr ? std::vector<std::string>{} : string_items(*array, problems);
}

inline void require_schema(ObjectReader& reader, std::string_view schema) {
    if (reader.require_string("schema") != schema)
        reader.complain("schema", "must be \"" + std::string(schema) + "\"");
}

void write_parameters(JsonWriter& json, const std::vector<Parameter>& parameters);
void write_measurements(JsonWriter& json, const std::vector<Measurement>& measurements);

std::vector<Parameter> read_parameters(const JsonValue* object, JsonProblems& problems);
/// Removes from `lifted` the buckets that it uses.
std::vector<Measurement>
read_measurements(const JsonValue* array, LiftedBuckets& lifted, JsonProblems& problems);

} // namespace promtact::gates
