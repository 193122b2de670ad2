// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include "other_programs_internal.hpp"

namespace promtact::gates {
namespace other_programs {
namespace {

constexpr std::size_t none = std::string_view::npos;
constexpr std::string_view pid_mark = " (pid ";
// A name may contain spaces, so it begins after these words of ours. Without any, all that
// precedes it is removed too.
constexpr std::array<std::string_view, 4> lead_ins{"skipped: ", "because ", "I/O of ", ", and "};

std::size_t name_start(std::string_view before) {
    std::size_t start = 0;
    for (const std::string_view words : lead_ins) {
        if (const std::size_t at = before.rfind(words); at != none)
            start = std::max(start, at + words.size());
    }
    return start;
}

// `rest` begins with the mark, and ends before the next one.
std::size_t mention_length(std::string_view rest, std::string& replacement) {
    const std::size_t after =
        std::min(rest.find_first_not_of("0123456789", pid_mark.size()), rest.size());
    replacement += "another program";
    if (rest.substr(after).starts_with(") has ")) {
        replacement += " has a file";
        return std::min({rest.rfind(" open for writing"), rest.rfind(" locked"), rest.size()});
    }
    const std::size_t close = rest.substr(after).starts_with(')') ? after : rest.rfind(')');
    return close == none ? rest.size() : close + 1;
}

// One JSON string, or the text between two tags.
void append_anonymous(std::string_view text, std::string& out) {
    for (std::size_t mark = text.find(pid_mark); mark != none; mark = text.find(pid_mark)) {
        out += text.substr(0, name_start(text.substr(0, mark)));
        text.remove_prefix(mark);
        text.remove_prefix(
            mention_length(text.substr(0, text.find(pid_mark, pid_mark.size())), out));
    }
    out += text;
}

} // namespace
} // namespace other_programs

std::string without_other_programs(std::string_view text, Syntax syntax) {
    const std::string_view delimiters = syntax == Syntax::json ? "\"" : "<>";
    std::string out;
    std::size_t start = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (syntax == Syntax::json && text[at] == '\\') {
            ++at;
        } else if (delimiters.find(text[at]) != std::string_view::npos) {
            other_programs::append_anonymous(text.substr(start, at - start), out);
            out += text[at];
            start = at + 1;
        }
    }
    other_programs::append_anonymous(text.substr(start), out);
    return out;
}

} // namespace promtact::gates
