// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Directory trees whose symbolic links are meant for another root.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>

#include <promtact/base/result.hpp>

namespace promtact::sandbox {

/// Where `path` leads if `top` is the root: relative to that, and free of symbolic links. Unlike
/// RESOLVE_IN_ROOT, this passes through names that do not exist. Unset, with errno, for a loop.
std::optional<std::filesystem::path>
resolve_inside(const std::filesystem::path& top, const std::filesystem::path& path);

/// Whether to copy an entry. An error ends the copy.
using CopyFilter = std::function<Result<bool>(const std::filesystem::path&)>;

/// Copies a file or a directory with its owners, modes and times, and follows no link. Sockets,
/// pipes and devices are left out. Requires: `to` is absent or empty. Errors: by errno
Result<void> copy_files(
    const std::filesystem::path& from, const std::filesystem::path& to,
    const CopyFilter& wanted = {});

} // namespace promtact::sandbox
