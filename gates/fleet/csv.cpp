// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// RFC 4180, with text that a spreadsheet leaves alone.
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/fleet/fleet.hpp>

#include "cells_internal.hpp"

namespace promtact::gates {
namespace fleet_sheet {
namespace {

bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// Formulas, numbers, times and errors start with no letter, but truth values and "mar-1" do.
bool needs_apostrophe(std::string_view text) {
    if (text.empty()) return false;
    std::string word(text.begin(), std::ranges::find_if_not(text, is_letter));
    const std::string_view rest = text.substr(word.size());
    for (char& c : word)
        c = static_cast<char>(c | 0x20);
    if (word.empty() || ((word == "true" || word == "false") && rest.empty())) return true;
    if (word.size() < 3 || rest.find_first_not_of("0123456789-/., ") != std::string_view::npos)
        return false;
    constexpr std::array<std::string_view, 12> months{
        "january", "february", "march",     "april",   "may",      "june",
        "july",    "august",   "september", "october", "november", "december"};
    return std::ranges::any_of(
        months, [&](std::string_view month) { return month.starts_with(word); });
}

std::string text_cell(std::string_view text) {
    std::string cell = needs_apostrophe(text) ? "\"'" : "\"";
    for (std::size_t at = 0; at < text.size(); ++at) {
        cell.append(text[at] == '"' ? 2 : 1, text[at]);
        // Where the separator is a semicolon, a spreadsheet starts a cell here despite the quotes.
        if (text[at] != ';') continue;
        const std::size_t next = text.find_first_not_of(" \"", at + 1);
        if (next != std::string_view::npos &&
            std::string_view("=+-@").find(text[next]) != std::string_view::npos)
            cell += '\'';
    }
    return cell + "\"";
}

std::string keys_of(std::span<const Metric> metrics, std::string_view prefix = {}) {
    std::string keys;
    for (const Metric& metric : metrics)
        keys.append(",").append(prefix).append(metric.key);
    return keys;
}

std::string numbers_of(std::span<const Metric> metrics, const MetricValues& values) {
    std::string cells;
    for (const Metric& metric : metrics) {
        const auto found = values.find(metric.key);
        cells += found == values.end() ? "," : "," + std::to_string(found->second);
    }
    return cells;
}

std::string text_cells(std::initializer_list<std::string_view> texts) {
    return strings::joined(texts, ",", text_cell);
}

} // namespace
} // namespace fleet_sheet

std::string fleet_csv(const Fleet& fleet) {
    std::string csv = "host,status,reason,outliers,disk,network,kernel,filesystem,device,measured_"
                      "at,paths,bad_paths" +
                      fleet_sheet::keys_of(disk_metrics) +
                      fleet_sheet::keys_of(path_metrics, "worst_") +
                      ",hardware,carried_writes_per_second\r\n";
    const HostVerdict none;
    for (const FleetHost& host : fleet.hosts) {
        const HostVerdict& verdict = host.verdict ? *host.verdict : none;
        csv += fleet_sheet::text_cells(
            {host.name, to_string(host.status), host.reason, strings::joined(host.outliers, "; "),
             host.verdict ? to_string(verdict.disk.answer) : "",
             host.verdict ? to_string(verdict.network.answer) : "", verdict.kernel,
             verdict.filesystem, verdict.device});
        csv +=
            "," + verdict.disk_measured_at + "," + std::to_string(host.paths) + "," +
            std::to_string(host.bad_paths) +
            fleet_sheet::numbers_of(disk_metrics, verdict.metrics) +
            fleet_sheet::numbers_of(path_metrics, host.worst_path) + "," +
            fleet_sheet::text_cell(host.verdict ? to_string(fleet::hardware_result(verdict)) : "") +
            "," + (verdict.load ? std::to_string(verdict.load->rate) : "") + "\r\n";
    }
    return csv;
}

std::string fleet_paths_csv(const Fleet& fleet) {
    std::string csv = "from,to,address,answer,reason,counts_against,warnings,outliers" +
                      fleet_sheet::keys_of(path_metrics) + "\r\n";
    for (const FleetPath& path : fleet.paths) {
        const PathVerdict& measured = path.measured;
        csv += fleet_sheet::text_cells(
            {path.from, path.to, measured.address, to_string(measured.fitness.answer),
             measured.fitness.reason, path.blamed, strings::joined(measured.warnings, "; "),
             strings::joined(path.outliers, "; ")});
        csv += fleet_sheet::numbers_of(path_metrics, measured.metrics) + "\r\n";
    }
    return csv;
}

} // namespace promtact::gates
