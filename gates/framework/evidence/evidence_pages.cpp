// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// STATUS.md and the generated blocks of the README.
#include <algorithm>

#include <promtact/base/text/format.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "evidence_pages_internal.hpp"

namespace promtact::gates {
namespace {

Result<std::string> with_block(
    std::string_view readme, std::pair<std::string_view, std::string_view> markers,
    std::string_view block) {
    const auto [first, last] = markers;
    const auto begin = readme.find(first);
    const auto end = readme.find(last);
    const bool once = begin == readme.rfind(first) && end == readme.rfind(last);
    if (!once || end == std::string_view::npos || end < begin) {
        return Error{
            Errc::format, 0,
            format_text("README.md needs one line {} and after it one line {}", first, last)};
    }
    return format_text(
        "{}\n\n{}\n{}", readme.substr(0, begin + first.size()), block, readme.substr(end));
}

} // namespace

std::string status_page(const Evidence& evidence, std::span<const GateEntry> catalog) {
    const std::string text =
        generated_banner() +
        "# Status\n\nWhat the newest result of each gate, from any host, shows and leaves open. "
        "[EVIDENCE.md](EVIDENCE.md) has the hosts, commits and measurements.\n\n";
    const std::vector<StandingResult> results = across_hosts(hosts_of(evidence));
    TextTable table({"capability", "gate", "verdict", "not established"});
    for (const GateEntry& entry : catalog) {
        const GateInfo& info = *entry.info;
        const auto result = std::ranges::find_if(
            results, [&](const StandingResult& one) { return one.record().id == info.id; });
        if (result != results.end()) {
            const GateRecord& record = result->record();
            table.row(
                {markdown_escaped(record.title), markdown_escaped(info.id), standing_cell(*result),
                 markdown_escaped(record.does_not_establish)});
        } else if (!info.on_request) {
            table.row(
                {markdown_escaped(info.title), markdown_escaped(info.id), "no accepted result",
                 ""});
        }
    }
    return text + table.markdown();
}

Result<std::string> render_readme(const Evidence& evidence, std::string_view readme) {
    PROMTACT_TRY_ASSIGN(const std::string figures, headline_block(evidence));
    auto text = with_block(readme, {figures_begin, figures_end}, figures);
    if (!text || !readme.contains(excerpt_begin)) return text;
    return with_block(*text, {excerpt_begin, excerpt_end}, excerpt_block(evidence));
}

} // namespace promtact::gates
