// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <initializer_list>
#include <vector>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "log_events_internal.hpp"
#include "pairing_internal.hpp"

namespace promtact::history::detail {
namespace {

using consistency::LogFunction;
using consistency::LogOperation;
using consistency::Position;

// A misspelt field would change what the operation means.
Result<void> require_members(const Event& event, std::initializer_list<std::string_view> names) {
    const Form& map = *event.value;
    const auto known = std::ranges::count_if(
        names, [&map](std::string_view name) { return &member_of(map, name) != &missing; });
    if (map.kind == Form::Kind::nil) return {};
    if (map.kind == Form::Kind::map && map.items == 2 * static_cast<std::size_t>(known)) return {};
    return bad_field(
        event, "value", map, "a map with at most these fields: " + strings::joined(names));
}

Result<Position> position_in(const Event& event, std::string_view name, const Form& form) {
    const std::optional<Position> position = number_of<Position>(form);
    if (position && *position >= consistency::position_min &&
        *position <= consistency::position_max)
        return *position;
    return bad_field(event, name, form, "an integer from -1 to 2^62");
}

Result<void> take_position(const Event& event, std::string_view name, LogOperation& operation) {
    const Form& form = member_of(*event.value, name);
    if (form.kind == Form::Kind::nil) return {};
    PROMTACT_TRY_ASSIGN(operation.position, position_in(event, name, form));
    return {};
}

Result<void> require_position(const Event& event, LogOperation& operation) {
    PROMTACT_TRY(take_position(event, "position", operation));
    if (operation.position) return {};
    return bad_field(event, "value", *event.value, "a map with the field position");
}

Result<void> take_values(const Event& event, LogOperation& append, ValueStore& values) {
    const Form& value = *event.value;
    const Form* item = value.kind == Form::Kind::list ? value.first() : &value;
    for (; item != value.sibling() && item->kind != Form::Kind::nil; item = item->sibling())
        append.entries.push_back({.value = values.number(*item)});
    if (item == value.sibling() && !append.entries.empty()) return {};
    return bad_field(event, "value", value, "a value other than nil, or a list of them");
}

Result<void> take_entries(const Event& event, LogOperation& poll, ValueStore& values) {
    PROMTACT_TRY(require_members(event, {"reader", "entries", "compacted"}));
    const Form& list = member_of(*event.value, "entries");
    if (list.kind != Form::Kind::list)
        return bad_field(event, "entries", list, "a list of [position value]");
    poll.entries.reserve(list.items);
    for (const Form* item = list.first(); item != list.sibling(); item = item->sibling()) {
        if (!item->is_pair()) return bad_field(event, "an entry", *item, "[position value]");
        consistency::LogEntry& entry = poll.entries.emplace_back();
        PROMTACT_TRY_ASSIGN(entry.position, position_in(event, "a position", *item->first()));
        const Form& value = *item->first()->sibling();
        if (value.kind != Form::Kind::nil) entry.value = values.number(value);
    }
    return take_position(event, "compacted", poll);
}

bool has_reader(const LogOperation& operation) {
    return operation.function == LogFunction::watch || operation.function == LogFunction::poll;
}

} // namespace

std::optional<LogFunction> log_function_of(const Event& event) {
    if (name_of(*event.f) == "final-poll") return LogFunction::poll;
    const auto* const found = std::ranges::find(log_function_names, name_of(*event.f));
    if (found == log_function_names.end()) return std::nullopt;
    return static_cast<LogFunction>(found - log_function_names.begin());
}

bool is_log_event(const Event& event) {
    const std::optional<LogFunction> function = log_function_of(event);
    if (function == LogFunction::watch) return true;
    if (function == LogFunction::poll) return &member_of(*event.value, "entries") != &missing;
    return function && &member_of(*event.value, "position") != &missing;
}

std::string show_log_operation(
    const LogOperation& operation, const ValueStore& values, const std::set<Value>& at_fault) {
    constexpr std::size_t first_shown = 4;
    std::vector<std::string> words;
    const std::vector<consistency::LogEntry>& entries = operation.entries;
    const auto is_wrong = [&](std::size_t i) {
        return i < entries.size() && entries[i].value && at_fault.contains(*entries[i].value);
    };
    for (std::size_t i = 0; i < entries.size(); ++i) {
        if (i >= first_shown && !is_wrong(i - 1) && !is_wrong(i) && !is_wrong(i + 1)) {
            if (words.back() != "...") words.emplace_back("...");
            continue;
        }
        const consistency::LogEntry& entry = entries[i];
        words.push_back(entry.value ? values.show(*entry.value) : "progress");
        if (has_reader(operation)) words.back() += format_text(" at {}", entry.position);
    }
    const auto position = [&](std::string_view before, std::string_view otherwise = "") {
        return operation.position ? format_text("{} {}", before, *operation.position)
                                  : std::string(otherwise);
    };
    switch (operation.function) {
    case LogFunction::append:
        return format_text("append {}{}", strings::joined(words), position(" at"));
    case LogFunction::end:
        return position("end at", "end");
    case LogFunction::compact:
        return position("compact before");
    case LogFunction::watch:
        return format_text(
            "reader {}: watch {}", values.show(operation.reader), position("from", "from now"));
    case LogFunction::poll:
        break;
    }
    return format_text(
        "reader {}: poll [{}]{}", values.show(operation.reader), strings::joined(words),
        position(", compacted before"));
}

Result<LogOperation>
LogEvents::invoke(const Event& event, Value key, std::uint64_t client, ValueStore& values) {
    LogOperation operation{.call = {.client = client}, .function = *log_function_of(event)};
    if (operation.function == LogFunction::append) {
        PROMTACT_TRY(take_values(event, operation, values));
    } else if (operation.function == LogFunction::compact) {
        PROMTACT_TRY(require_position(event, operation));
    } else if (operation.function == LogFunction::watch) {
        PROMTACT_TRY(require_members(event, {"reader", "from"}));
        PROMTACT_TRY(take_position(event, "from", operation));
    } else if (operation.function == LogFunction::poll) {
        PROMTACT_TRY(require_members(event, {"reader"}));
    }
    for (const consistency::LogEntry& entry : operation.entries) {
        const auto [first, added] = appended_.try_emplace({key, *entry.value}, event.line);
        if (added) continue;
        return error_at(
            event.line, format_text(
                            "{} is also appended on line {}; the values of a log must be unique",
                            values.show(*entry.value), first->second));
    }
    if (!has_reader(operation)) return operation;
    const Form& reader = member_of(*event.value, "reader");
    if (reader.kind != Form::Kind::nil) operation.reader = values.number(reader);
    if (busy_.emplace(key, client, operation.reader).second) return operation;
    return error_at(
        event.line, format_text(
                        "reader {} of client {} already has an operation in flight",
                        values.show(operation.reader), client));
}

Result<void>
LogEvents::complete(const Event& event, Value key, LogOperation& operation, ValueStore& values) {
    if (log_function_of(event) != operation.function)
        return bad_field(event, "f", *event.f, "that of the invocation");
    const bool ok = operation.call.outcome == consistency::Outcome::ok;
    if (!has_reader(operation)) {
        if (!ok || operation.function == LogFunction::compact) return {};
        return require_position(event, operation);
    }
    const Form& named = member_of(*event.value, "reader");
    if (named.kind != Form::Kind::nil && values.number(named) != operation.reader)
        return bad_field(event, "reader", named, "that of the invocation");
    const Reader reader{key, operation.call.client, operation.reader};
    busy_.erase(reader);
    if (operation.function == LogFunction::watch) {
        if (ok) watching_.insert(reader);
        if (operation.call.outcome == consistency::Outcome::info) watching_.erase(reader);
        return {};
    }
    if (!ok) return {};
    if (watching_.contains(reader)) return take_entries(event, operation, values);
    return error_at(
        event.line, format_text(
                        "reader {} of client {} polls without a watch that succeeded",
                        values.show(operation.reader), operation.call.client));
}

} // namespace promtact::history::detail
