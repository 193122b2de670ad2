// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recognises a command that looks in the test directory for a file of the user's directory.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include <promtact/crash_model/tree.hpp>

#include "machine/commands_internal.hpp"

namespace promtact::powercut {

/// Only code may stay on the host. Data there would not be tested, and could be overwritten.
struct PathAdvice {
    /// The words that name a program or a script, each with a version that has the absolute path.
    std::vector<std::pair<std::string, std::string>> corrections{};
    std::string copy{}; // a shell command that brings the first other file to the test directory
};

/// `disk` is what the command found.
PathAdvice advise_on_paths(const Plan& plan, Role role, const crash_model::Tree& disk);

} // namespace promtact::powercut
