// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>
#include <ranges>
#include <span>

#include <promtact/base/os/terminal.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>

#include "probe/report.hpp"

namespace promtact::harness::probe {

namespace {

constexpr std::size_t name_width_max = 34;

Colour colour_of(Answer answer) {
    if (answer == Answer::yes) return Colour::green;
    return answer == Answer::no ? Colour::red : Colour::yellow;
}

std::string row(const Fact& fact, std::size_t width, bool coloured) {
    const std::string answer = format_text("{:<7}", to_string(fact.answer));
    std::string said = fact.value;
    if (!fact.reason.empty()) said += (said.empty() ? "" : ": ") + fact.reason;
    std::string out = format_text(
        "  {}  {:<{}}  {}", paint(colour_of(fact.answer), answer, coloured), fact.name, width,
        printable(said));
    while (out.back() == ' ')
        out.pop_back();
    out += '\n';
    if (!fact.remedy.empty())
        out += format_text("  {:<7}  {:<{}}  -> {}\n", "", "", width, printable(fact.remedy));
    return out;
}

/// Replaces the facts of a group that are yes by one row that counts them.
std::vector<Fact> collapsed(const std::vector<Fact>& facts) {
    std::vector<Fact> rows;
    const auto same_group = [](const Fact& a, const Fact& b) {
        return !a.group.empty() && a.group == b.group;
    };
    for (const std::span<const Fact> group : std::views::chunk_by(facts, same_group)) {
        const Fact& first = group.front();
        const auto yes = std::ranges::count(group, Answer::yes, &Fact::answer);
        if (yes > 0 && !first.group.empty()) {
            rows.push_back(
                {.section = first.section,
                 .name = first.group,
                 .answer = Answer::yes,
                 .value = format_text("{} of {}", yes, group.size())});
        }
        for (const Fact& fact : group)
            if (fact.group.empty() || fact.answer != Answer::yes) rows.push_back(fact);
    }
    return rows;
}

std::string totals(const Report& report) {
    const std::size_t unseen = report.count(Answer::unknown);
    std::string out = format_text(
        "{} yes, {} no, {} unknown", report.count(Answer::yes), report.count(Answer::no), unseen);
    if (unseen > 0) out += ": unknown means it could not be seen from here, not that it is absent";
    return out + "\n";
}

/// "; no: netem, tun and 3 more"
std::string names_with(Answer answer, std::span<const Fact> facts, bool coloured) {
    constexpr std::size_t shown_max = 2;
    std::vector<std::string_view> names;
    for (const Fact& fact : facts)
        if (fact.answer == answer) names.push_back(fact.name);
    if (names.empty()) return {};
    const std::size_t more = names.size() - std::min(names.size(), shown_max);
    return format_text(
        "; {}: {}{}", paint(colour_of(answer), to_string(answer), coloured),
        strings::joined(std::span(names).first(names.size() - more)),
        more == 0 ? "" : format_text(" and {} more", more));
}

} // namespace

std::string as_overview(const Report& report, bool coloured) {
    std::string out;
    const auto same_section = [](const Fact& a, const Fact& b) { return a.section == b.section; };
    for (const std::span<const Fact> facts : std::views::chunk_by(report.facts, same_section)) {
        out += format_text(
            "{:<11} {} of {} yes{}{}\n", facts.front().section,
            std::ranges::count(facts, Answer::yes, &Fact::answer), facts.size(),
            names_with(Answer::no, facts, coloured), names_with(Answer::unknown, facts, coloured));
    }
    return out + "\nA `no` matters only in the line of the gates. --verbose explains each fact.\n";
}

std::string as_text(const Report& report, bool coloured) {
    const std::vector<Fact> rows = collapsed(report.facts);
    std::size_t width = 0;
    for (const Fact& fact : rows)
        width = std::max(width, std::min(fact.name.size(), name_width_max));
    std::string out;
    std::string_view section;
    for (const Fact& fact : rows) {
        if (fact.section != section) {
            out += format_text(
                "{}{}\n", out.empty() ? "" : "\n", paint(Colour::bold, fact.section, coloured));
        }
        section = fact.section;
        out += row(fact, width, coloured);
    }
    return out + "\n" + totals(report);
}

} // namespace promtact::harness::probe
