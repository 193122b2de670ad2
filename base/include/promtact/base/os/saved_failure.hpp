// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets a failure that root saved be used by another user, in another place.
#pragma once

#include <filesystem>
#include <span>
#include <string>

#include <promtact/base/result.hpp>

namespace promtact {

/// The commands of a saved test.
struct SavedCommands {
    std::filesystem::path file{};          // that holds them
    std::filesystem::path directory{};     // where that file says they run; absolute
    std::span<std::string* const> words{}; // arguments, paths and shell scripts
    bool in_image = false;                 // absolute paths need not exist on the host
};

/// Writes the directory, and the existing files that the words name, beside `file` with the
/// extension ".origin". Each path there ends in a NUL.
Result<void> save_origin(const SavedCommands& commands);

/// Returns the directory to run the commands in, and corrects absolute paths in their words. That
/// is `directory` if it has their files. Otherwise it is the best match among the original one and
/// its namesakes in the working directory and around `file`. Without an origin file, as in
/// releases up to 0.3.0, the commands are taken to need the words that look like programs.
/// Errors: not_found, naming a file without which the commands would fail for the wrong reason
Result<std::filesystem::path> follow_move(const SavedCommands& commands);

} // namespace promtact
