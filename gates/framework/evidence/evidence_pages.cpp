// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// STATUS.md and the figures block of the README.
#include <algorithm>

#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "evidence_pages_internal.hpp"

namespace promtact::gates {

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
    const auto begin = readme.find(figures_begin);
    const auto end = readme.find(figures_end);
    const bool once = begin == readme.rfind(figures_begin) && end == readme.rfind(figures_end);
    if (!once || end == std::string_view::npos || end < begin) {
        return Error{
            Errc::format, 0,
            "README.md needs one line " + std::string(figures_begin) + " and after it one line " +
                std::string(figures_end)};
    }
    PROMTACT_TRY_ASSIGN(const std::string block, headline_block(evidence));
    return std::string(readme.substr(0, begin + figures_begin.size())) + "\n\n" + block + "\n" +
           std::string(readme.substr(end));
}

} // namespace promtact::gates
