// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps the latest failures of sweeps without --corpus, so that `replay` can run them in a
// debugger.
#pragma once

#include <filesystem>
#include <optional>
#include <string_view>

namespace promtact::sim {

/// Saves a case, and removes the oldest ones. Nothing if the user's cache cannot be written.
std::optional<std::filesystem::path> cache_case(std::string_view text);

} // namespace promtact::sim
