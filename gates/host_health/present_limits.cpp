// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/catalog/present_limits.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "host_health/rules_internal.hpp"

namespace promtact::gates {

std::vector<Check> present_limits(const std::filesystem::path& directory, const Profile& profile) {
    // The free memory is left out, because a running server may rightly have taken it.
    constexpr std::string_view limits[] = {"free_space",    "free_inodes", "open_files",
                                           "free_tasks",    "file_size",   "cpu_limit",
                                           "address_space", "cpu_time",    "filesystem_type"};
    std::vector<Check> checks = host_health::check_host(
        {.settings = host_health::read_settings({}),
         .limits = host_health::read_limits(directory),
         .profile = profile,
         .filesystem = inspect_storage(directory).mount.filesystem});
    std::erase_if(checks, [&](const Check& row) {
        return row.result == CheckResult::not_run || std::ranges::count(limits, row.id) == 0;
    });
    return checks;
}

} // namespace promtact::gates
