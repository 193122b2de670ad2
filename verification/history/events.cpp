// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fmt/core.h>

#include <promtact/base/history.hpp>
#include <promtact/base/text.hpp>
#include <promtact/harness/word.hpp>

#include "events_internal.hpp"

namespace promtact::history::detail {
namespace {

const Form** field_named(Event& event, std::string_view name) {
    if (name == "process") return &event.process;
    if (name == "type") return &event.type;
    if (name == "f") return &event.f;
    if (name == "value") return &event.value;
    if (name == "key") return &event.key;
    if (name == "time") return &event.time;
    if (name == "client") return &event.client;
    if (name == "node") return &event.node;
    return name == "error" ? &event.error : nullptr;
}

Result<void> visit_map(FormReader& reader, const EventVisitor& visit) {
    const bool discarded = reader.skip("#_");
    Event event{.line = reader.line()};
    PROMTACT_TRY_ASSIGN(const Form* const map, reader.read());
    if (discarded) return {};
    if (map->kind != Form::Kind::map) {
        return error_at(
            event.line, "expected an event such as {:process 0, :type :invoke, :f :read}, found " +
                            harness::shown(canonical(*map)));
    }
    for (const Form* key = map->first(); key != map->sibling(); key = key->sibling()->sibling()) {
        const Form** const field = field_named(event, key->text);
        if (field == nullptr) continue;
        if (*field != &missing)
            return error_at(event.line, fmt::format("the field {} occurs twice", key->text));
        *field = key->sibling();
    }
    return visit(event);
}

Result<void> visit_maps(FormReader reader, const EventVisitor& visit) {
    while (!reader.rest().empty()) {
        const std::string_view closer = reader.skip("[") ? "]" : reader.skip("(") ? ")" : "";
        if (closer.empty()) PROMTACT_TRY(visit_map(reader, visit));
        for (std::uint64_t last = reader.line(); !closer.empty() && !reader.skip(closer);) {
            if (reader.rest().empty())
                return error_at(last, fmt::format("the file ends before the closing {}", closer));
            PROMTACT_TRY(visit_map(reader, visit));
            last = reader.line();
        }
    }
    return {};
}

std::string_view take_word(std::string_view& text) {
    text = strings::trimmed(text);
    const std::string_view word = text.substr(0, text.find_first_of(" \t"));
    text.remove_prefix(word.size());
    return word;
}

bool ends_log_prefix(std::string_view word) {
    return word.starts_with("jepsen.") || word.ends_with('-') || word.ends_with(':') ||
           word.ends_with(']');
}

/// "[PREFIX] PROCESS :TYPE :F VALUE [ERROR]". Other lines of a log are skipped.
Result<void> visit_log_line(std::string_view text, std::uint64_t line, const EventVisitor& visit) {
    std::array<std::string_view, 3> words{"", "-", take_word(text)}; // prefix, process, type
    if (words[2].starts_with('#') || words[2].starts_with(';')) return {};
    do {
        words = {words[1], words[2], take_word(text)};
        if (words[2].empty()) return {};
    } while ((!words[2].starts_with(':') && !history_phase_from(words[2])) ||
             !strings::trimmed(words[1], "0123456789").empty() || !ends_log_prefix(words[0]));
    const std::string_view function = take_word(text);
    if (!words[2].starts_with(':') && !function.starts_with(':')) return {}; // "status: 200 ok"
    if (!words[2].starts_with(':') || !function.starts_with(':'))
        return error_at(line, "expected PROCESS :TYPE :F VALUE");
    const Form process{Form::Kind::atom, words[1]};
    const Form type{Form::Kind::atom, words[2].substr(1)};
    const Form f{Form::Kind::atom, function.substr(1)};
    Event event{.line = line, .process = &process, .type = &type, .f = &f};

    const std::size_t column_end = std::min(text.find('\t', 1), text.size());
    FormReader reader(text, false, line);
    PROMTACT_TRY_ASSIGN(event.value, reader.read());
    Form error{Form::Kind::string, strings::trimmed(reader.rest(), " \t:")};
    // Between tabs, Jepsen prints a string without quotes.
    const Form column{Form::Kind::string, strings::trimmed(text.substr(0, column_end))};
    if (text.starts_with('\t') && event.value->kind == Form::Kind::atom &&
        column.text.find_first_of(" ,;") != std::string_view::npos) {
        event.value = &column;
        error.text = strings::trimmed(text.substr(column_end), " \t:");
    }
    if (!error.text.empty()) event.error = &error;
    return visit(event);
}

} // namespace

Format detect_format(std::string_view text) {
    FormReader reader(text, false);
    const bool enclosed = reader.skip("[") || reader.skip("(");
    const Format json = enclosed ? Format::json_array : Format::json_lines;
    if (reader.skip("{")) return reader.skip("\"") ? json : Format::edn;
    return reader.skip("#") || reader.skip("]") || reader.skip(")") ? Format::edn : Format::log;
}

Result<void> for_each_event(std::string_view text, Format format, const EventVisitor& visit) {
    if (format != Format::log) return visit_maps(FormReader(text, format != Format::edn), visit);
    for (std::uint64_t line = 1; !text.empty(); ++line) {
        const std::string_view content = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(content.size() + 1, text.size()));
        PROMTACT_TRY(visit_log_line(content, line, visit));
    }
    return {};
}

} // namespace promtact::history::detail
