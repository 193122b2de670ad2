// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>

#include <promtact/base/text.hpp>
#include <promtact/tla/tlc_output.hpp>

namespace promtact::tla {
namespace {

constexpr std::size_t excerpt_bytes = 1200;

bool consume(std::string_view& text, std::string_view prefix) {
    if (!text.starts_with(prefix)) return false;
    text.remove_prefix(prefix.size());
    return true;
}

bool consume_number(std::string_view& text, std::uint64_t& number) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return error == std::errc{};
}

std::string up_to(std::string_view text, std::string_view end) {
    return std::string(text.substr(0, text.find(end)));
}

bool parse_counts(std::string_view line, TlcReport& report) {
    std::uint64_t generated = 0;
    std::uint64_t distinct = 0;
    std::uint64_t queued = 0;
    const bool whole = consume_number(line, generated) && consume(line, " states generated, ") &&
                       consume_number(line, distinct) &&
                       consume(line, " distinct states found, ") && consume_number(line, queued) &&
                       line == " states left on queue.";
    if (!whole) return false;
    report.generated = generated;
    report.distinct = distinct;
    report.queued = queued;
    return true;
}

/// The property that an error line names, or empty if the line reports something else.
std::string violated_property(std::string_view line) {
    if (line.starts_with("Deadlock reached")) return "deadlock";
    if (line.starts_with("Temporal ")) return "temporal";
    // TLC evaluates a constant formula before it starts.
    if (line.ends_with(" is equal to FALSE") &&
        (consume(line, "The invariant of ") || consume(line, "The property of "))) {
        return up_to(line, " ");
    }
    const bool named = consume(line, "Invariant ") || consume(line, "Action property ") ||
                       consume(line, "Property ");
    return named && line.find(" is violated") != std::string_view::npos ? up_to(line, " ") : "";
}

void parse_detail(std::string_view line, TlcReport& report) {
    if (line == "Model checking completed. No error has been found.") {
        report.completed = true;
    } else if (consume(line, "The depth of the complete state graph search is ")) {
        consume_number(line, report.depth);
    } else if (consume(line, "calculated (optimistic):  val = ")) {
        report.collision_optimistic = line;
    } else if (consume(line, "based on the actual fingerprints:  val = ")) {
        report.collision_actual = line;
    } else if (consume(line, "Finished in ")) {
        report.duration = up_to(line, " at (");
    } else if (consume(line, R"(<<"goal", ")")) {
        report.goals.insert(up_to(line, "\""));
    } else if (consume(line, R"(<<"reached", ")")) {
        report.reached.insert(up_to(line, "\""));
    } else if (consume(line, "/\\ at = <<")) {
        report.rejected_at = up_to(line, ">>");
        std::erase_if(report.rejected_at, [](char c) { return c == '"' || c == ','; });
    }
}

} // namespace

Result<TlcReport> parse_tlc(std::string_view output) {
    const auto unusable = [output](std::string_view why, std::size_t at) {
        const std::string_view near =
            output.substr(at - std::min(at, excerpt_bytes / 2), excerpt_bytes);
        return Error{Errc::format, 0, std::string(why).append(strings::trimmed(near))};
    };
    TlcReport report;
    bool counted = false;
    for (std::size_t at = 0, end = 0; at < output.size(); at = end + 1) {
        end = std::min(output.find('\n', at), output.size());
        const std::string_view raw = output.substr(at, end - at);
        std::string_view line = strings::trimmed(raw);
        if (parse_counts(line, report)) {
            counted = true;
        } else if (!consume(line, "Error: ")) {
            parse_detail(line, report);
            if (!counted && !report.violations.empty() && report.duration.empty())
                report.counterexample.append(raw) += '\n';
        } else if (const std::string name = violated_property(line); !name.empty()) {
            if (std::ranges::count(report.violations, name) == 0) report.violations.push_back(name);
            report.violated_initially |=
                line.ends_with("by the initial state:") || line.ends_with("equal to FALSE");
        } else if (report.violations.empty()) {
            return unusable("TLC failed:\n", at);
        }
    }
    if (!counted && !report.violated_initially)
        return unusable("TLC printed no state count. Its output ends:\n", output.size());
    if (!report.violations.empty()) report.completed = false;
    return report;
}

} // namespace promtact::tla
