// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files that a machine sees in place of the host's.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::sandbox {

/// A file, and the text that it shows.
struct Cover {
    std::filesystem::path file;
    std::string text;
};

/// Mounts each text over its file, and skips the files that the host lacks.
/// Requires: the thread is on a Machine, on which no program is starting
Result<void> cover_files(const std::vector<Cover>& covers);

} // namespace promtact::sandbox
