// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `make gates` writes into its checkout. A link beside user_results_folder() lets commands in other
// directories find those results, and leaves one copy of them.
#pragma once

#include <filesystem>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::gates {

/// Links an existing folder of hosts. Does nothing for a user without a home, or in the home of
/// another user, as under `sudo -E`. Errors: those of creating the link
Result<void> link_results(const std::filesystem::path& hosts);

/// The linked folders that still exist.
std::vector<std::filesystem::path> linked_results();

/// Appends `folder` unless `folders` has it under any name, so that no result counts twice.
void add_result_folder(
    std::vector<std::filesystem::path>& folders, const std::filesystem::path& folder);

} // namespace promtact::gates
