// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/sha256.hpp>
#include <promtact/gates/scoreboard.hpp>

namespace promtact::gates {
namespace {

constexpr std::string_view mutant_heading = "## ";
constexpr std::size_t digest_digits = 16;

std::string_view trimmed(std::string_view line) {
    const std::size_t end = line.find_last_not_of(" \t\r");
    return end == std::string_view::npos ? std::string_view() : line.substr(0, end + 1);
}

} // namespace

std::vector<ListedMutant> listed_mutants(std::string_view catalogue) {
    std::vector<ListedMutant> all;
    std::string section;
    bool inside = false;
    const auto close = [&] {
        if (!inside) return;
        section.resize(section.find_last_not_of('\n') + 1);
        all.back().digest = to_hex(sha256(section)).substr(0, digest_digits);
        section.clear();
        inside = false;
    };
    while (!catalogue.empty()) {
        const std::size_t end = std::min(catalogue.find('\n'), catalogue.size());
        const std::string_view line = trimmed(catalogue.substr(0, end));
        catalogue.remove_prefix(std::min(end + 1, catalogue.size()));
        if (line.starts_with(mutant_heading) || line.starts_with("# ")) close();
        if (line.starts_with(mutant_heading)) {
            const std::string_view rest = line.substr(mutant_heading.size());
            all.push_back({.name = std::string(rest.substr(0, rest.find(' ')))});
            inside = true;
        }
        if (!inside) continue;
        section += line;
        section += '\n';
        if (line.starts_with("not applicable: ")) all.back().absent = true;
    }
    close();
    return all;
}

} // namespace promtact::gates
