// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/user_text.hpp>
#include <promtact/cli/word.hpp>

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
    if (name == "final?") return &event.is_final;
    return name == "error" ? &event.error : nullptr;
}

Result<void> visit_map(FormReader& reader, const EventVisitor& visit) {
    const bool discarded = reader.skip("#_");
    Event event{.line = reader.line()};
    PROMTACT_TRY_ASSIGN(const Form* const map, reader.read());
    if (discarded) {
        reader.commented().add(event.line);
        return {};
    }
    if (map->kind != Form::Kind::map) {
        return error_at(
            event.line, "expected an event such as {:process 0, :type :invoke, :f :read}, found " +
                            harness::shown(canonical(*map)));
    }
    for (const Form* key = map->first(); key != map->sibling(); key = key->sibling()->sibling()) {
        const Form** const field = field_named(event, key->text);
        if (field == nullptr) continue;
        if (*field != &missing)
            return error_at(event.line, format_text("the field {} occurs twice", key->text));
        *field = key->sibling();
    }
    return visit(event);
}

Result<Skipped> visit_maps(FormReader reader, const EventVisitor& visit) {
    while (!reader.rest().empty()) {
        const std::string_view closer = reader.skip("[") ? "]" : reader.skip("(") ? ")" : "";
        if (closer.empty()) PROMTACT_TRY(visit_map(reader, visit));
        for (std::uint64_t last = reader.line(); !closer.empty() && !reader.skip(closer);) {
            if (reader.rest().empty())
                return error_at(last, format_text("the file ends before the closing {}", closer));
            PROMTACT_TRY(visit_map(reader, visit));
            last = reader.line();
        }
    }
    return Skipped{.comments = reader.commented()};
}

/// Removes the colour and erase codes that a terminal capture or `grep --color` leaves.
void strip_colours(std::string& text) {
    std::size_t kept = text.find('\x1B');
    if (kept == std::string::npos) return;
    for (std::size_t at = kept; at < text.size(); ++at) {
        const std::size_t end = text.compare(at, 2, "\x1B[") == 0
                                    ? text.find_first_not_of("0123456789;", at + 2)
                                    : std::string::npos;
        if (end != std::string::npos && (text[end] == 'm' || text[end] == 'K')) {
            at = end;
        } else {
            text[kept++] = text[at];
        }
    }
    text.resize(kept);
}

} // namespace

Result<void> make_plain_text(std::string& text, std::string_view name) {
    strip_colours(text);
    if (text.ends_with('\x1A')) text.pop_back();
    // to_edn() stores a server's values and errors as they came, which need not be UTF-8.
    PROMTACT_TRY_ASSIGN(
        const std::string_view plain, strings::user_text(text, name, strings::HighBytes::any));
    text.erase(0, text.size() - plain.size());
    return {};
}

Format detect_format(std::string_view text) {
    FormReader reader(text, false);
    const bool enclosed = reader.skip("[") || reader.skip("(");
    const Format json = enclosed ? Format::json_array : Format::json_lines;
    if (reader.skip("{")) return reader.skip("\"") ? json : Format::edn;
    return reader.skip("#") || reader.skip("]") || reader.skip(")") ? Format::edn : Format::log;
}

Result<Skipped> for_each_event(std::string_view text, Format format, const EventVisitor& visit) {
    if (format == Format::log) return for_each_log_event(text, visit);
    return visit_maps(FormReader(text, format != Format::edn), visit);
}

} // namespace promtact::history::detail
