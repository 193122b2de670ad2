// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <csignal>
#include <span>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/sandbox.hpp>

#include "exits_internal.hpp"
#include "log_record_internal.hpp"
#include "plan/zone_internal.hpp"

namespace promtact::chaos {
namespace exits {
namespace {

using Records = std::span<const LogRecord>;

constexpr std::size_t shown_bytes_max = 300;

std::vector<LogRecord> records_of(std::string_view text) {
    std::vector<LogRecord> records;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (!strings::trimmed(line).empty()) records.push_back(read_log_record(line));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return records;
}

std::string shown(std::string_view line) {
    return std::string(strings::trimmed(line).substr(0, shown_bytes_max));
}

bool indented(std::string_view line) {
    return line.starts_with(' ') || line.starts_with('\t');
}

bool is_fatal_json(const LogRecord& record) {
    return record.severity == Severity::fatal && record.line.starts_with('{') &&
           record.informative();
}

// These end a process. `rest` starts with the line.
std::string abort_report(Records rest) {
    if (is_fatal_json(rest[0])) return std::string(rest[0].text());
    if (rest[0].harmless()) return {};
    const std::string_view line = rest[0].text();
    const std::string next(rest.size() > 1 ? strings::trimmed(rest[1].line) : "");
    if (line.contains("terminate called") && next.starts_with("what():"))
        return std::string(line) + ": " + next;
    if (line.contains(" panicked at ") && line.ends_with(':'))
        return std::string(line) + " " + next;
    constexpr auto starts = std::to_array<std::string_view>(
        {"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: ", "SUMMARY: ",
         "Fatal Python error", "TRAP: ", "#  SIG", "#  Internal Error",
         "Terminating due to java."});
    constexpr auto parts = std::to_array<std::string_view>(
        {"terminate called", " panicked at ", "ssertion failed",
         "Failing assertion: ", "Check failed: ", "' is not true", "crashed by signal",
         "stack smashing detected", "Kernel pid terminated", "init terminating in do_boot",
         "Runtime terminating during boot", " PANIC:  "});
    const bool found =
        std::ranges::any_of(starts, [&](auto start) { return line.starts_with(start); }) ||
        std::ranges::any_of(parts, [&](auto part) { return line.contains(part); }) ||
        (line.contains("Assertion ") && line.contains(" failed")) ||
        (line.starts_with("thread ") && line.contains(" panic: "));
    return found ? std::string(line) : std::string();
}

// The line of a Python traceback or a Java stack trace that names the exception.
bool names_exception(Records records, std::size_t at) {
    if (indented(records[at].line)) return false;
    if (at + 1 < records.size() && indented(records[at + 1].line)) {
        const std::string_view frame = strings::trimmed(records[at + 1].line);
        if (frame.starts_with("at ") || frame.starts_with("... ")) return true;
    }
    std::size_t first = at;
    while (first > 0 && indented(records[first - 1].line))
        --first;
    if (first == 0 && at > 0) return records[0].line.starts_with("  File \""); // a syntax error
    return first < at && records[first - 1].line.contains("Traceback (most recent call last)");
}

// The last "Caused by" of the stack trace that starts at `at`, or else its exception.
const LogRecord& root_cause(Records records, std::size_t at) {
    for (std::size_t next = at + 1; next < records.size(); ++next) {
        if (indented(records[next].line)) continue;
        if (!records[next].line.starts_with("Caused by: ")) break;
        at = next;
    }
    return records[at];
}

LogLine quote(const LogRecord& record, bool crash) {
    return {shown(record.text()), crash, std::string(record.line)};
}

// Erlang's last words truncate the reason, which RabbitMQ prints in full below this heading.
LogLine boot_failure(Records records) {
    const auto heading = std::ranges::find_if(records, [](const LogRecord& one) {
        return strings::trimmed(one.message) == "BOOT FAILED";
    });
    const auto reason = std::find_if(heading, records.end(), [](const LogRecord& one) {
        return !one.harmless() && one.informative() && !one.message.ends_with(':');
    });
    if (reason == records.end()) return {};
    const std::string_view text =
        heading->severity == Severity::unknown ? reason->line : reason->message;
    return {shown("BOOT FAILED: " + shown(text)), true, std::string(reason->line)};
}

LogLine crash_report(Records records) {
    // Servers also log exceptions that they survive, so only one near the end counts.
    constexpr std::size_t after_exception_max = 5;
    std::size_t later = 0;
    for (std::size_t at = records.size(); at-- > 0;) {
        const LogRecord& record = records[at];
        if (const std::string report = abort_report(records.subspan(at)); !report.empty()) {
            // zap logs the error, and then panics with the message alone.
            if (at > 0 && is_fatal_json(records[at - 1])) return quote(records[at - 1], true);
            return {shown(report), true, std::string(record.line)};
        }
        if (record.line.starts_with("Exception in thread \"main\""))
            return quote(root_cause(records, at), true);
        const bool warned = at > 0 && records[at - 1].severity == Severity::warning;
        if (later <= (warned ? 0 : after_exception_max) && names_exception(records, at))
            return quote(record, true);
        if (!indented(record.line)) ++later;
    }
    return {};
}

// How much a record reads like the cause of an exit. A level counts for more than a word.
enum class Blame : std::uint8_t { none, mention, complaint, error, fatal };

Blame blame_of(const LogRecord& record) {
    const std::string lower = folded_name(std::string(record.line));
    const auto says = [&lower](std::string_view word) { return lower.contains(word); };
    if (record.severity == Severity::fatal) return Blame::fatal;
    const bool fatal = says("fatal") || says("panic") || says("but not defined");
    if (record.severity == Severity::error) return fatal ? Blame::fatal : Blame::error;
    if (!fatal && !says("error") && !says("invalid")) return Blame::none;
    if (record.harmless() || indented(record.line)) return Blame::mention;
    return fatal ? Blame::fatal : Blame::complaint;
}

// The record with the exception or the line that it introduces. Empty if they say nothing.
LogLine with_details(Records records, std::size_t at) {
    const LogRecord& record = records[at];
    if (at + 1 < records.size()) {
        if (names_exception(records, at + 1)) return quote(root_cause(records, at + 1), false);
        const LogRecord& next = records[at + 1];
        if (record.line.ends_with(':') && !next.harmless() && next.informative()) {
            return {
                shown(shown(record.line) + " " + shown(next.message)), false,
                std::string(record.line)};
        }
    }
    return record.informative() ? quote(record, false) : LogLine{};
}

// The last of the records with the most blame, if that is above `best`.
LogLine error_line(Records records, Blame best) {
    LogLine found;
    for (std::size_t at = records.size(); at-- > 0;) {
        const Blame blame = blame_of(records[at]);
        if (blame <= best) continue;
        LogLine line = with_details(records, at);
        if (line.text.empty()) continue;
        found = std::move(line);
        best = blame;
    }
    return found;
}

LogLine exit_line(Records records) {
    LogLine line = boot_failure(records);
    if (line.text.empty()) line = crash_report(records);
    // Any error near the end says more than the worst word of a long log.
    const Records recent = records.last(std::min<std::size_t>(records.size(), 50));
    if (line.text.empty()) line = error_line(recent, Blame::mention);
    if (line.text.empty()) line = error_line(records, Blame::mention);
    return line.text.empty() ? error_line(recent, Blame::none) : line;
}

} // namespace
} // namespace exits

// A Go program may follow its panic with the stacks of thousands of goroutines.
std::string read_log_end(const std::filesystem::path& log, std::uint64_t from) {
    constexpr std::uint64_t read_bytes_max = std::uint64_t{4} << 20;
    const std::uint64_t size = std::max(log_size(log), from);
    const std::uint64_t start = std::max(from, size - std::min(size, read_bytes_max));
    const UniqueFd file(::open(log.c_str(), O_RDONLY | O_CLOEXEC));
    std::string text(size - start, '\0');
    const ssize_t got = ::pread(file.get(), text.data(), text.size(), static_cast<off_t>(start));
    text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    return start == from ? text : text.substr(text.find('\n') + 1);
}

LogLine find_exit_line(std::string_view log) {
    return exits::exit_line(exits::records_of(without_colours(log)));
}

bool reports_bug(std::string_view log) {
    const LogLine line = find_exit_line(log);
    if (!line.crash) return false;
    const LogRecord record = read_log_record(line.source);
    if (exits::is_fatal_json(record)) return line.source.contains(R"("panic")");
    return line.text.contains("AssertionError") || !exits::abort_report({&record, 1}).empty();
}

std::string find_final_exception(std::string_view output) {
    const std::string text = without_colours(output);
    const std::vector<LogRecord> records = exits::records_of(text);
    for (std::size_t at = records.size(); at-- > 0;) {
        const std::string_view line = records[at].line;
        if (exits::names_exception(records, at)) return exits::shown(line);
        if (!exits::indented(line) && line != "}" && !line.starts_with("Node.js v")) break;
    }
    return {};
}

ExitNote explain_exit(const std::filesystem::path& log, std::uint64_t from) {
    const std::string text = without_colours(read_log_end(log, from));
    const std::vector<LogRecord> records = exits::records_of(text);
    if (records.empty())
        return {"", from == 0 ? "; its log is empty" : "; it logged nothing since its last start"};
    LogLine line = exits::exit_line(records);
    // Servers often follow the cause with a usage text or a farewell.
    if (line.crash || (!line.text.empty() && exits::indented(records.back().line))) {
        return {
            line.text, "; it logged: " + line.text + "; see " + log.string(), line.source,
            line.crash};
    }
    if (line.text.empty()) {
        const auto said =
            std::find_if(records.rbegin(), records.rend(), std::mem_fn(&LogRecord::informative));
        line = exits::quote(said == records.rend() ? records.back() : *said, false);
        line.source = records.back().line;
    }
    const std::string last = exits::shown(records.back().text());
    const std::string cause = line.text == last ? "" : "; it logged: " + line.text;
    return {line.text, cause + "; see " + log.string() + ", which ends: " + last, line.source};
}

std::string last_complaint(const std::filesystem::path& log, std::uint64_t from) {
    const std::string text = without_colours(read_log_end(log, from));
    const std::vector<LogRecord> records = exits::records_of(text);
    const auto last = std::find_if(records.rbegin(), records.rend(), [](const LogRecord& one) {
        return one.severity >= Severity::warning && one.informative();
    });
    return last == records.rend() ? "" : exits::shown(last->text());
}

std::uint64_t log_size(const std::filesystem::path& log) {
    std::error_code missing;
    const std::uint64_t size = std::filesystem::file_size(log, missing);
    return missing ? 0 : size;
}

bool is_crash_code(int code) {
    constexpr std::array signals{SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV, SIGSYS};
    return std::ranges::count(signals, code - 128) > 0;
}

std::string describe_end(int code) {
    constexpr std::array<std::pair<int, std::string_view>, 10> names{
        {{SIGHUP, "SIGHUP"},
         {SIGILL, "SIGILL"},
         {SIGTRAP, "SIGTRAP"},
         {SIGABRT, "SIGABRT"},
         {SIGBUS, "SIGBUS"},
         {SIGFPE, "SIGFPE"},
         {SIGKILL, "SIGKILL"},
         {SIGSEGV, "SIGSEGV"},
         {SIGPIPE, "SIGPIPE"},
         {SIGTERM, "SIGTERM"}}};
    for (const auto& [number, name] : names) {
        if (code == 128 + number)
            return sandbox::describe_exit(code) + " (" + std::string(name) + ")";
    }
    return sandbox::describe_exit(code);
}

} // namespace promtact::chaos
