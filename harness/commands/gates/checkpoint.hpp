// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// gates run --checkpoint: a file with the path of the campaign that the next run continues.
#pragma once

#include <filesystem>

#include <promtact/base/result.hpp>

namespace promtact::harness {

/// The campaign that the file names; empty if `file` is empty, absent or has no content.
/// Errors: the file cannot be written, or holds anything else
Result<std::filesystem::path> read_checkpoint(const std::filesystem::path& file);

/// Does nothing if `file` is empty. Errors: those of writing
Result<void>
write_checkpoint(const std::filesystem::path& file, const std::filesystem::path& campaign);

} // namespace promtact::harness
