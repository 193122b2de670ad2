// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reports and saved cases quote a command's input, which may hold passwords. A process runs one
// command, so one private input makes all of its outputs private.
#pragma once

#include <atomic>
#include <filesystem>
#include <span>

#include <promtact/base/os/private_files.hpp>

namespace promtact {

/// Whether some user cannot read one of the files of note_inputs().
inline std::atomic<bool> has_private_input = false;

/// Notes the files that the command reads. Paths that do not exist are skipped.
inline void note_inputs(std::span<const std::filesystem::path> inputs) {
    for (const std::filesystem::path& input : inputs) {
        std::error_code absent;
        if (std::filesystem::exists(input, absent) && !is_world_readable(input))
            has_private_input = true;
    }
}

} // namespace promtact
