// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <system_error>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/result_links.hpp>

#include "framework/host/host_text_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

fs::path links_folder() {
    const fs::path hosts = user_results_folder();
    return hosts.empty() ? hosts : hosts.parent_path() / "links";
}

} // namespace

Result<void> link_results(const fs::path& hosts) {
    const fs::path links = links_folder();
    struct stat home {};
    if (links.empty() || ::stat(nearest_existing(links).c_str(), &home) != 0 ||
        home.st_uid != ::geteuid())
        return {};
    std::error_code error;
    const fs::path target = fs::canonical(hosts, error);
    const fs::path link = links / to_hex(sha256(target.string())).substr(0, 16);
    if (!error) fs::create_directories(links, error);
    if (!error) fs::create_directory_symlink(target, link, error);
    if (!error || error == std::errc::file_exists) return {};
    return Error::from_errno(error.value(), "create " + link.string());
}

std::vector<fs::path> linked_results() {
    const fs::path links = links_folder();
    std::vector<fs::path> folders;
    if (links.empty()) return folders;
    for (const std::string& name : list_directory(links).value_or({})) {
        std::error_code gone;
        fs::path folder = fs::canonical(links / name, gone);
        if (!gone) folders.push_back(std::move(folder));
    }
    return folders;
}

void add_result_folder(std::vector<fs::path>& folders, const fs::path& folder) {
    const auto same = [&](const fs::path& other) {
        std::error_code absent;
        return other == folder || fs::equivalent(other, folder, absent);
    };
    if (std::ranges::none_of(folders, same)) folders.push_back(folder);
}

} // namespace promtact::gates
