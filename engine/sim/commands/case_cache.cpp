// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <map>
#include <span>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/cli/outputs.hpp>

#include "case_cache_internal.hpp"
#include "command_common_internal.hpp"
#include "run/user_cache_internal.hpp"

namespace promtact::sim {

std::optional<std::filesystem::path> cache_case(std::string_view text) {
    constexpr std::size_t cases_max = 50;
    constexpr std::size_t digits = 12;
    const std::filesystem::path directory = user_cache_directory("cases");
    if (directory.empty() || !make_corpus(directory.string())) return std::nullopt;
    const auto names = list_directory(directory);
    if (!names) return std::nullopt;
    const harness::Recogniser is_case = harness::marked_with(case_mark);
    std::error_code ignored; // another sweep may be removing the same files
    std::multimap<std::filesystem::file_time_type, std::filesystem::path> by_age;
    for (const std::string& name : *names) {
        const bool ours =
            name.find_first_not_of("0123456789abcdef") == digits && name.substr(digits) == ".json";
        if (ours) {
            by_age.emplace(
                std::filesystem::last_write_time(directory / name, ignored), directory / name);
        }
    }
    for (; by_age.size() >= cases_max; by_age.erase(by_age.begin())) {
        if (is_case(by_age.begin()->second))
            std::filesystem::remove(by_age.begin()->second, ignored);
    }
    std::filesystem::path path =
        directory / (to_hex(digest128(std::as_bytes(std::span(text)))).substr(0, digits) + ".json");
    if (!harness::replace_output({path, is_case}, text)) return std::nullopt;
    return path;
}

} // namespace promtact::sim
