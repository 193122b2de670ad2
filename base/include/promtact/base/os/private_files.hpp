// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A command that runs as root saves copies of files that may be secret. They belong to the
// invoking user: the one who ran `sudo`, or else the effective one.
#pragma once

#include <filesystem>
#include <functional>
#include <span>

#include <promtact/base/result.hpp>

namespace promtact {

/// Gives a file or directory that this process has created to the invoking user. It keeps its mode.
/// Follows no link, and ignores a file system without owners.
void give_to_invoker(const std::filesystem::path& path);

/// Creates a directory and its parents for the invoking user, with the modes of the umask.
Result<void> create_invoker_directories(const std::filesystem::path& directory);

/// Gives the paths to the invoking user, and closes them to all others. Removes set-id bits and all
/// access to devices. Leaves alone what is behind a symbolic link, and a file that also has a name
/// outside `paths`. Requires: a directory comes before its contents
void make_private(std::span<const std::filesystem::path> paths);

/// Calls `create` with the umask 077, on a thread that has a umask of its own, and waits for it.
/// Where unshare() is forbidden, the umask is the process's.
Result<void> create_privately(const std::function<Result<void>()>& create);

/// Whether every user may read the file, by its mode and those of the directories above it.
bool is_world_readable(const std::filesystem::path& file);

} // namespace promtact
