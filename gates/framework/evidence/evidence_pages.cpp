// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// STATUS.md and the figures block of the README.
#include <algorithm>
#include <set>

#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "evidence_pages_internal.hpp"

namespace promtact::gates {
namespace {

void status_rows(
    TextTable& table, std::string_view capability, const GateInfo& info,
    const std::vector<HostEvidence>& hosts) {
    bool answered = false;
    for (const HostEvidence& host : hosts) {
        for (const StandingResult& result : host.results) {
            if (result.record().id != info.id) continue;
            answered = true;
            const Campaign& campaign = result.accepted->campaign;
            const GateRecord& latest = result.latest().record();
            table.row(
                {markdown_escaped(capability), markdown_escaped(info.id), standing_cell(result),
                 campaign.host, latest.sample, date_and_commit(latest)});
        }
    }
    if (!answered && !info.on_request) {
        table.row(
            {markdown_escaped(capability), markdown_escaped(info.id), "no accepted result", "", "",
             ""});
    }
}

std::size_t count_of(std::string_view text, std::string_view part) {
    std::size_t count = 0;
    for (auto at = text.find(part); at != std::string_view::npos; at = text.find(part, at + 1))
        ++count;
    return count;
}

} // namespace

std::string status_page(const Evidence& evidence, std::span<const GateEntry> catalog) {
    std::string text = generated_banner() +
                       "# Status\n\nWhat each unit rests on: the newest accepted result of every "
                       "gate that qualifies it. A result describes the code at its commit.\n\n";
    const std::vector<HostEvidence> hosts = hosts_of(evidence);
    std::set<std::string_view> capabilities;
    for (const GateEntry& entry : catalog)
        capabilities.insert(entry.info->qualifies.begin(), entry.info->qualifies.end());
    TextTable table({"capability", "gate", "verdict", "host", "sample", "date, commit"});
    for (const std::string_view capability : capabilities) {
        for (const GateEntry& entry : catalog) {
            const auto& units = entry.info->qualifies;
            if (std::find(units.begin(), units.end(), capability) != units.end())
                status_rows(table, capability, *entry.info, hosts);
        }
    }
    return text + table.markdown();
}

Result<std::string> render_readme(const Evidence& evidence, std::string_view readme) {
    const auto begin = readme.find(figures_begin);
    const auto end = readme.find(figures_end);
    const bool once = count_of(readme, figures_begin) == 1 && count_of(readme, figures_end) == 1;
    if (!once || end < begin) {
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
