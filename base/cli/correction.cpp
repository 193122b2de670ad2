// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "correction.hpp"

#include <algorithm>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>

namespace promtact::harness {
namespace {

// Where files are operands too, those are Promtact's own outputs, which all name their schema.
bool is_config_file(const std::string& word, const Syntax& syntax) {
    if (!word.ends_with(".json")) return false;
    if (syntax.positionals_max == 0) return true;
    if (file_kind(word) != FileKind::regular) return false;
    JsonProblems ignored;
    const auto json = parse_json(read_text_file(word, Bytes{4U << 20}).value_or(""), ignored);
    return json && json->find("nodes") != nullptr && json->find("schema") == nullptr;
}

// An operand such as the directory `test` may have the name of a program. Where there are no
// operands, `./app` is meant as one even if it has not been built yet.
bool is_program(const std::string& word, const Syntax& syntax) {
    const bool operand = syntax.positionals_max > 0 && word.find('/') == std::string::npos &&
                         file_kind(word) != FileKind::absent;
    const bool unbuilt = syntax.positionals_max == 0 && word.find('/') != std::string::npos &&
                         word.find('.', word.rfind('/')) == std::string::npos &&
                         file_kind(word) != FileKind::directory;
    return unbuilt || (!operand && process::find_program(word).has_value());
}

bool is_forgotten_directory(const std::string& word, const Syntax& syntax) {
    return syntax.positionals_max == 0 && !syntax.lacks_program && syntax.takes_directory &&
           file_kind(word) == FileKind::directory;
}

} // namespace

std::optional<std::vector<std::string>>
corrected_words(std::span<const std::string> words, const Syntax& syntax) {
    if (std::ranges::count(words, "--") > 0) return std::nullopt;
    const std::vector<std::size_t> places = syntax.split(words).positionals;
    std::vector<std::string> corrected;
    std::span<const std::string> program;
    for (std::size_t at = 0; at < words.size() && program.empty(); ++at) {
        const bool positional = std::ranges::binary_search(places, at);
        if (positional && is_config_file(words[at], syntax)) {
            corrected.insert(corrected.end(), {"-c", words[at]});
        } else if (positional && is_forgotten_directory(words[at], syntax)) {
            corrected.insert(corrected.end(), {"--directory", words[at]});
        } else if (positional && syntax.lacks_program && is_program(words[at], syntax)) {
            program = words.subspan(at);
        } else {
            corrected.push_back(words[at]);
        }
    }
    const SplitWords parsed = syntax.split(corrected);
    if (parsed.problem || parsed.positionals.size() > syntax.positionals_max) return std::nullopt;
    if (!program.empty()) corrected.emplace_back("--");
    corrected.insert(corrected.end(), program.begin(), program.end());
    if (corrected.size() == words.size()) return std::nullopt;
    return corrected;
}

} // namespace promtact::harness
