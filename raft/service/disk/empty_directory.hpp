// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>

#include <promtact/base/result.hpp>

namespace promtact::service {

/// Creates the directory, or durably removes the files in it. An existing directory is kept:
/// without a journal, a removed one can come back after a power cut, with entries that lead to the
/// files which have taken its inodes since.
Result<void> make_empty_directory(const std::string& path);

} // namespace promtact::service
