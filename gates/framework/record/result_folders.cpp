// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which directory the gates examine by default, and where their results are.
#include <algorithm>
#include <ranges>
#include <system_error>

#include <promtact/base/os/env.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/result_links.hpp>
#include <promtact/gates/temp_directory.hpp>

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view default_folder = "results/hosts";

} // namespace

fs::path default_storage_directory() {
    std::error_code ignored;
    fs::path current = fs::current_path(ignored);
    const fs::path home = environment_value("HOME").value_or("");
    for (const fs::path& directory : {current, home, fs::path("/var/tmp")}) {
        if (directory.is_absolute() && TempDirectory::create(directory))
            return fs::weakly_canonical(directory, ignored);
    }
    return current;
}

fs::path user_results_folder() {
    fs::path state = environment_value("XDG_STATE_HOME").value_or("");
    if (!state.is_absolute())
        state = fs::path(environment_value("HOME").value_or("")) / ".local/state";
    return state.is_absolute() ? state / "promtact/hosts" : fs::path();
}

std::vector<fs::path> result_folders(std::string_view named) {
    std::string text(named);
    if (text.empty()) text = environment_value("PROMTACT_RESULTS").value_or("");
    std::vector<fs::path> folders;
    if (text.empty()) {
        folders.emplace_back(default_folder);
        std::error_code absent;
        if (fs::is_directory(user_results_folder(), absent))
            folders.push_back(user_results_folder());
        for (const fs::path& linked : linked_results())
            add_result_folder(folders, linked);
    }
    for (const auto part : std::views::split(text, ':')) {
        if (part.empty()) continue;
        const fs::path folder = std::string_view(part);
        std::error_code error;
        folders.push_back(fs::is_directory(folder / "hosts", error) ? folder / "hosts" : folder);
    }
    return folders;
}

} // namespace promtact::gates
