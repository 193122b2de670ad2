// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recognises a command that looks in the test directory for a file of the user's directory.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include <promtact/posix/tree.hpp>

#include "machine/commands_internal.hpp"

namespace promtact::durability {

/// The command's words that name such a file, each with a version that has the absolute path.
/// `disk` is what the command found.
std::vector<std::pair<std::string, std::string>>
absolute_words(const Plan& plan, Role role, const posix::Tree& disk);

} // namespace promtact::durability
