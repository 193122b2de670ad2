// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds the events in history.txt or in a Jepsen log: "[PREFIX] PROCESS :TYPE :F VALUE [ERROR]".
#include <algorithm>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include <promtact/base/history.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "events_internal.hpp"
#include "models_internal.hpp"

namespace promtact::history::detail {
namespace {

constexpr std::string_view expected_columns = "expected PROCESS :TYPE :F VALUE";

bool is_digits(std::string_view word) {
    return !word.empty() && strings::trimmed(word, "0123456789").empty();
}

std::string_view take_word(std::string_view& text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r"), text.size()));
    const std::string_view word = text.substr(0, text.find_first_of(" \t\r"));
    text.remove_prefix(word.size());
    return word;
}

bool ends_log_prefix(std::string_view word) {
    return word.empty() || word.starts_with("jepsen.") || word.ends_with('-') ||
           word.ends_with(':') || word.ends_with(']');
}

bool begins_test(std::string_view line) {
    return line.contains("Running test") && line.contains("jepsen.core");
}

struct Columns {
    std::string_view prefix{};
    std::string_view process{};
    std::string_view type{};
    std::string_view f{};
    std::string_view rest{};
};

/// Also accepts columns of which one is damaged, so that the line is refused and not skipped.
std::optional<Columns> split_columns(std::string_view line) {
    std::string_view before;
    Columns at{.process = line.substr(0, 0), .rest = line};
    at.type = take_word(at.rest);
    while (!at.type.empty()) {
        at.f = take_word(at.rest);
        if (at.type.starts_with(':') && !at.process.ends_with(":type")) {
            const bool phase = history_phase_from(at.type.substr(1)).has_value();
            const bool keyword = at.f.starts_with(':');
            const bool known = is_operation_name(at.f.substr(keyword ? 1 : 0));
            const bool numbered = is_digits(at.process);
            const bool in_place = numbered && ends_log_prefix(before);
            if ((phase && (known || in_place || (numbered && keyword))) ||
                (in_place && (keyword || known || at.f.empty()))) {
                const auto length = static_cast<std::size_t>(at.process.data() - line.data());
                at.prefix = line.substr(0, length);
                return at;
            }
        }
        before = at.process;
        at.process = at.type;
        at.type = at.f;
    }
    return std::nullopt;
}

/// The runs of letters and digits, in lower case.
std::vector<std::string> tokens_of(std::string_view text) {
    std::vector<std::string> tokens(1);
    for (const char c : text) {
        const bool upper = c >= 'A' && c <= 'Z';
        if (upper || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) {
            tokens.back() += upper ? static_cast<char>(c - 'A' + 'a') : c;
        } else if (!tokens.back().empty()) {
            tokens.emplace_back();
        }
    }
    return tokens;
}

enum class Resemblance : std::uint8_t { none, columns, fields };

/// Whether text that is not in the format still has the parts of an event.
Resemblance resemblance_of(std::string_view text) {
    const std::vector<std::string> tokens = tokens_of(text);
    for (std::size_t i = 1; i < tokens.size(); ++i) {
        if (!history_phase_from(tokens[i])) continue;
        if (tokens[i - 1] == "type" && std::ranges::count(tokens, "f") > 0)
            return Resemblance::fields;
        // "10:00:01 INFO read the configuration" is a message.
        const bool level = tokens[i] == "info" && i > 1;
        if (!level && is_digits(tokens[i - 1]) && i + 1 < tokens.size() &&
            is_operation_name(tokens[i + 1])) {
            return Resemblance::columns;
        }
    }
    return Resemblance::none;
}

Result<void> visit_columns(const Columns& columns, std::uint64_t line, const EventVisitor& visit) {
    if (!columns.f.starts_with(':')) return error_at(line, expected_columns);
    const Form process{Form::Kind::atom, columns.process};
    const Form type{Form::Kind::keyword, columns.type.substr(1)};
    const Form f{Form::Kind::keyword, columns.f.substr(1)};
    Event event{.line = line, .process = &process, .type = &type, .f = &f};
    if (is_nemesis(event)) return visit(event);

    const std::string_view text = columns.rest;
    FormReader reader(text, false, line);
    PROMTACT_TRY_ASSIGN(event.value, reader.read());
    const std::string_view after = reader.unread();
    if (split_columns(after)) return error_at(line, "the line has more than one event");
    Form error{Form::Kind::string, strings::trimmed(reader.rest())};
    // Between tabs, Jepsen prints a string without quotes.
    const std::size_t column_end = std::min(text.find('\t', 1), text.size());
    const Form column{Form::Kind::string, strings::trimmed(text.substr(0, column_end))};
    const bool bare = event.value->kind == Form::Kind::atom || event.value->kind == Form::Kind::nil;
    if (text.starts_with('\t') && bare &&
        !strings::trimmed(after.substr(0, after.find('\t'))).empty()) {
        event.value = &column;
        error.text = strings::trimmed(text.substr(column_end));
    } else if (
        (type.text == "invoke" || type.text == "ok") && !error.text.empty() &&
        !after.starts_with('\t') && !error.text.starts_with(':')) {
        return error_at(line, "text follows the value; put a value with spaces in quotes");
    }
    error.text = strings::trimmed(error.text, ":");
    if (!error.text.empty()) event.error = &error;
    return visit(event);
}

std::string signature_of(const Event& event) {
    return format_text(
        "{} {} {} {}", event.process->text, event.type->text, event.f->text,
        canonical(*event.value));
}

class LogReader {
  public:
    LogReader(std::string_view text, const EventVisitor& visit) : text_(text), visit_(visit) {}

    Result<Skipped> run() {
        for (std::size_t at = 0; at < text_.size(); ++line_) {
            const std::string_view line = text_.substr(at, text_.find('\n', at) - at);
            PROMTACT_TRY(read_line(line, at));
            at += line.size() + 1;
        }
        return skipped_;
    }

  private:
    Result<void> read_line(std::string_view line, std::size_t offset) {
        const std::optional<Columns> columns = split_columns(line);
        const std::string_view start = strings::trimmed(line);
        if (is_test_map(line, columns)) return {};
        if (start.starts_with('#') || start.starts_with(';')) {
            if (columns || resemblance_of(line) != Resemblance::none) skipped_.comments.add(line_);
            return {};
        }
        if (!columns) return read_message(line, offset);
        const bool logged = columns->prefix.contains("jepsen.") || columns->prefix.contains("INFO");
        if (analysis_line_ != 0) return read_repetition(*columns, logged);
        has_events_ = true;
        has_logged_events_ |= logged;
        return visit_columns(*columns, line_, visit_);
    }

    /// Jepsen begins by printing the test, whose generator holds the operations that it plans. The
    /// map ends before the first line that is not indented, or that has a client's event.
    bool is_test_map(std::string_view line, const std::optional<Columns>& columns) {
        const bool opens = after_test_heading_ && strings::trimmed(line).starts_with('{');
        const bool continues = in_test_map_ && line.find_first_not_of(" \t\r") != 0;
        after_test_heading_ = !has_events_ && begins_test(line);
        if (!opens && !continues && !after_test_heading_) return in_test_map_ = false;
        const bool has_event = (columns && is_digits(columns->process)) ||
                               (line.contains(":process ") && !line.contains(":nemesis") &&
                                resemblance_of(line) == Resemblance::fields);
        in_test_map_ = !has_event;
        return in_test_map_;
    }

    Result<void> read_message(std::string_view line, std::size_t offset) {
        const bool heading = line.contains("Linearizable prefix was");
        const bool ends_run = line.contains("jepsen.core") &&
                              (line.contains("Run complete") || line.contains("Analyzing") ||
                               line.contains("Analysis complete") || begins_test(line));
        if (has_events_ && analysis_line_ == 0 && (heading || ends_run)) {
            analysis_line_ = line_;
            run_ = text_.substr(0, offset);
        }
        has_heading_ |= heading;
        const Resemblance resemblance = resemblance_of(line);
        if (resemblance == Resemblance::none) return {};
        if (analysis_line_ != 0) {
            skipped_.analysis.add(line_);
            return {};
        }
        if (resemblance == Resemblance::columns) return error_at(line_, expected_columns);
        const std::string_view before = strings::trimmed(line.substr(0, line.find('{')), " \t[(");
        if (ends_log_prefix(before.substr(before.find_last_of(" \t") + 1))) {
            return error_at(
                line_, "an EDN or JSON event in a file that begins as a log; use one format, and "
                       "remove any text before the first event");
        }
        skipped_.messages.add(line_);
        return {};
    }

    /// Knossos prints parts of the history again, without the logger's prefix. Only a completion
    /// could change the verdict towards a pass, so each must have occurred in the run.
    Result<void> read_repetition(const Columns& columns, bool logged) {
        bool repeats = !logged && (has_logged_events_ || has_heading_);
        if (repeats && columns.type != ":invoke" && columns.type != ":info") {
            const auto remember = [this](const Event& event) -> Result<void> {
                seen_.insert(signature_of(event));
                return {};
            };
            if (seen_.empty()) PROMTACT_TRY(for_each_log_event(run_, remember));
            PROMTACT_TRY(visit_columns(columns, line_, [&](const Event& event) -> Result<void> {
                repeats = seen_.contains(signature_of(event));
                return {};
            }));
        }
        if (!repeats) {
            return error_at(
                line_, format_text(
                           "a new event after the run ended on line {}; give each run its own file",
                           analysis_line_));
        }
        skipped_.analysis.add(line_);
        return {};
    }

    std::string_view text_;
    const EventVisitor& visit_;
    std::uint64_t line_ = 1;
    Skipped skipped_{};
    bool has_events_ = false;
    bool has_logged_events_ = false;
    bool has_heading_ = false;
    bool after_test_heading_ = false;
    bool in_test_map_ = false;
    std::uint64_t analysis_line_ = 0;
    std::string_view run_{}; // the text before that line
    std::unordered_set<std::string> seen_{};
};

} // namespace

Result<Skipped> for_each_log_event(std::string_view text, const EventVisitor& visit) {
    return LogReader(text, visit).run();
}

} // namespace promtact::history::detail
