// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a refused command line probably meant. It is only shown, and never run.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace promtact::harness {

struct SplitWords {
    std::optional<std::string> problem{};   // the first thing wrong, as a sentence
    std::vector<std::size_t> positionals{}; // the indexes of the positional words before it
};

/// What a command takes.
struct Syntax {
    std::function<SplitWords(std::span<const std::string>)> split{};
    std::size_t positionals_max = 0;
    bool takes_directory = false;
    bool lacks_program = false; // it takes `-- COMMAND`, and got none
};

/// The words with a forgotten `-c` before a JSON file, `--directory` before a directory, or `--`
/// before a program. nullopt if none is missing, or if the flags would still be wrong. Looks at the
/// named files.
std::optional<std::vector<std::string>>
corrected_words(std::span<const std::string> words, const Syntax& syntax);

} // namespace promtact::harness
