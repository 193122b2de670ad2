// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Scenarios of release 0.3.0 list in `mayExit` the line that these rules choose, so they must not
// change. exits.cpp chooses the line that is reported.
#include <algorithm>
#include <array>
#include <cctype>
#include <span>
#include <vector>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text.hpp>

#include "exits_internal.hpp"

namespace promtact::chaos {
namespace exit_words {
namespace {

using Lines = std::span<const std::string_view>;

constexpr std::size_t shown_bytes_max = 300;

std::vector<std::string_view> lines_of(std::string_view text) {
    std::vector<std::string_view> lines;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        if (!strings::trimmed(text.substr(0, end)).empty()) lines.push_back(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return lines;
}

std::string shown(std::string_view line) {
    return std::string(strings::trimmed(line).substr(0, shown_bytes_max));
}

bool has(std::string_view line, std::string_view part) {
    return line.find(part) != std::string_view::npos;
}

bool indented(std::string_view line) {
    return line.starts_with(' ') || line.starts_with('\t');
}

// The message and the error of a fatal record of zap, logrus or slog, without its stack trace.
std::string fatal_record(std::string_view line) {
    if (!line.starts_with('{') || !(has(line, "fatal") || has(line, "panic"))) return {};
    const auto record = read_json(line, "log");
    const auto field = [&](std::string_view name) {
        const JsonValue* value = record ? record->find(name) : nullptr;
        return value != nullptr ? value->text : std::string();
    };
    const std::string level = field("level");
    if (!record && (has(line, R"("level":"fatal")") || has(line, R"("level":"panic")")))
        return std::string(line);
    if (level != "fatal" && level != "panic") return {};
    const std::string error = field("error");
    return level + ": " + field("msg") + field("message") + (error.empty() ? "" : ": " + error);
}

// These end a process. `rest` starts with the line.
std::string abort_report(Lines rest) {
    const std::string_view line = rest[0];
    const std::string next(rest.size() > 1 ? strings::trimmed(rest[1]) : "");
    if (has(line, "terminate called") && next.starts_with("what():"))
        return std::string(line) + ": " + next;
    if (has(line, " panicked at ") && line.ends_with(':')) return std::string(line) + " " + next;
    constexpr std::array<std::string_view, 7> starts{
        "panic: ",   "fatal error: ", "SIGSEGV: ",         "SIGBUS: ",
        "SIGABRT: ", "SUMMARY: ",     "Fatal Python error"};
    constexpr std::array<std::string_view, 7> parts{
        "terminate called", " panicked at ",     "ssertion failed",        "Check failed: ",
        "' is not true",    "crashed by signal", "stack smashing detected"};
    const bool found =
        std::ranges::any_of(starts, [&](auto start) { return line.starts_with(start); }) ||
        std::ranges::any_of(parts, [&](auto part) { return has(line, part); }) ||
        (has(line, "Assertion ") && has(line, " failed"));
    return found ? std::string(line) : fatal_record(line);
}

// The line of a Python traceback or a Java stack trace that names the exception.
bool names_exception(Lines lines, std::size_t at) {
    if (indented(lines[at])) return false;
    if (at + 1 < lines.size() && indented(lines[at + 1])) {
        const std::string_view frame = strings::trimmed(lines[at + 1]);
        if (frame.starts_with("at ") || frame.starts_with("... ")) return true;
    }
    std::size_t first = at;
    while (first > 0 && indented(lines[first - 1]))
        --first;
    return first > 0 && first < at && has(lines[first - 1], "Traceback (most recent call last)");
}

std::string crash_report(Lines lines) {
    // Servers also log exceptions that they survive, so only one near the end counts.
    constexpr std::size_t after_exception_max = 5;
    std::size_t later = 0;
    for (std::size_t at = lines.size(); at-- > 0;) {
        if (std::string report = abort_report(lines.subspan(at)); !report.empty()) {
            // zap logs the error, and then panics with the message alone.
            std::string record = at > 0 ? fatal_record(lines[at - 1]) : "";
            return record.empty() ? report : record;
        }
        if (later <= after_exception_max && names_exception(lines, at))
            return std::string(lines[at]);
        if (!indented(lines[at])) ++later;
    }
    return {};
}

std::string_view error_line(Lines lines) {
    constexpr std::array<std::string_view, 7> signs{"fatal", "panic", "[ftl]",  "but not defined",
                                                    "[err",  "error", "invalid"}; // best first
    const auto same = [](char letter, char lower) {
        return std::tolower(static_cast<unsigned char>(letter)) == lower;
    };
    for (const std::string_view sign : signs) {
        for (auto line = lines.rbegin(); line != lines.rend(); ++line) {
            const auto found =
                std::search(line->begin(), line->end(), sign.begin(), sign.end(), same);
            if (found != line->end()) return *line;
        }
    }
    return {};
}

std::string choose(Lines lines) {
    if (lines.empty()) return {};
    if (const std::string report = crash_report(lines); !report.empty())
        return shown(report.substr(0, report.find('\n')));
    std::string_view line = error_line(lines.last(std::min<std::size_t>(lines.size(), 50)));
    if (line.empty()) line = error_line(lines);
    return shown(line.empty() ? lines.back() : line);
}

} // namespace
} // namespace exit_words

std::string find_exit_line_by_words(std::string_view log) {
    return exit_words::choose(exit_words::lines_of(log));
}

} // namespace promtact::chaos
