// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The Python and npm packages of engine/runtimes, which are part of the program.
#pragma once

#include <span>
#include <string_view>

namespace promtact::sim::program {

/// A file, by its path below engine/runtimes.
struct PackageFile {
    std::string_view path{};
    std::string_view text{};
};
/// Of both packages.
std::span<const PackageFile> package_files();

/// Unpacks them into the user's cache, and appends them to PYTHONPATH and NODE_PATH of this
/// process, so that the programs that it starts need no install. A failure is only a warning on
/// stderr, since most programs in other languages need neither. Requires: no other thread runs
void offer_packages();

} // namespace promtact::sim::program
