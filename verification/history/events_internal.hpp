// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Splits the text of a history file into events, whatever its format.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "forms_internal.hpp"

namespace promtact::history::detail {

enum class Format : std::uint8_t { edn, json_array, json_lines, log };
Format detect_format(std::string_view text);

inline constexpr Form missing{};

/// Lifetime: the forms are valid during the visit.
struct Event {
    std::uint64_t line = 0;
    const Form* process = &missing;
    const Form* type = &missing;
    const Form* f = &missing;
    const Form* value = &missing;
    const Form* key = &missing;
    const Form* time = &missing;
    const Form* client = &missing;
    const Form* node = &missing;
    const Form* error = &missing;
};

using EventVisitor = std::function<Result<void>(const Event&)>;

/// Stops at the first error of the text or of the visitor.
Result<void> for_each_event(std::string_view text, Format format, const EventVisitor& visit);

} // namespace promtact::history::detail
