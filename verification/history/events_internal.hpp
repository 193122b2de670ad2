// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Splits the text of a history file into events, whatever its format.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "forms_internal.hpp"

namespace promtact::history::detail {

/// Removes the byte order mark, colour codes and a final Ctrl-Z. Errors: those of user_text()
Result<void> make_plain_text(std::string& text, std::string_view name);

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
    const Form* is_final = &missing; // Maelstrom's :final?
};

/// Converters from EDN to JSON may keep the colon of a keyword.
inline std::string_view name_of(const Form& form) {
    return form.text.substr(form.text.starts_with(':') ? 1 : 0);
}

/// `missing` unless the form is a map with that field.
inline const Form& member_of(const Form& map, std::string_view name) {
    if (map.kind != Form::Kind::map) return missing;
    for (const Form* key = map.first(); key != map.sibling(); key = key->sibling()->sibling())
        if (name_of(*key) == name) return *key->sibling();
    return missing;
}

inline bool is_nemesis(const Event& event) {
    return name_of(*event.process) == "nemesis" || event.process->text == "-1";
}

using EventVisitor = std::function<Result<void>(const Event&)>;

/// Lines that were not visited although they look like events.
struct Skipped {
    SkippedLines comments{};
    SkippedLines analysis{}; // that the checker printed at the end of a log
    SkippedLines messages{}; // of a log
};

/// Stops at the first error of the text or of the visitor.
Result<Skipped> for_each_event(std::string_view text, Format format, const EventVisitor& visit);

/// The same for Format::log.
Result<Skipped> for_each_log_event(std::string_view text, const EventVisitor& visit);

} // namespace promtact::history::detail
