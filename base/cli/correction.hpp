// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a refused command line probably meant. It is only shown, and never run.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "argv.hpp"

namespace promtact::harness {

/// What a command takes.
struct Syntax {
    std::span<const FlagName> names{};
    std::size_t positionals_max = 0;
    bool lacks_program = false; // it takes `-- COMMAND`, and got none
};

/// The words with a forgotten `-c` before a JSON file, `--directory` before a directory, or `--`
/// before a program. nullopt if none is missing, or if the flags would still be wrong. Looks at the
/// named files.
std::optional<std::vector<std::string>>
corrected_words(std::span<const std::string> words, const Syntax& syntax);

} // namespace promtact::harness
