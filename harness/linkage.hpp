// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What differs between the ordinary program and the portable file. Both are linked from the same
// objects, one with linkage.cpp and the other with portable/linkage.cpp.
#pragma once

#include <string>
#include <vector>

#include <promtact/cli/command.hpp>

namespace promtact::harness {

/// Sets up the libraries. Requires: no other thread exists yet
void prepare_libraries();

/// The commands that only this kind of program has.
std::vector<Command> linkage_commands();

/// Lines for the end of the help, or nothing.
std::string linkage_footer();

} // namespace promtact::harness
