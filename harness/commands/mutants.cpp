// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// mutants: the scoreboard. Mistakes are built only into a program of the tests, which does the
// work.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <string>
#include <vector>

#include <unistd.h>

#include <promtact/harness/command.hpp>
#include <promtact/harness/flags.hpp>

namespace promtact::harness {
namespace {

/// Where the program that knows all flags is missing.
constexpr std::string_view mutants_footer =
    R"(All flags are those of raft_mutants, which is not built beside this program.

examples:
  cmake --build DIR --target raft_mutants
  promtact mutants R1 Q3

exit codes:
  77  unsupported: raft_mutants is not built
)";
constexpr int exit_unsupported = 77;

} // namespace

int run_mutants(std::span<const std::string> arguments) {
    std::error_code failed;
    const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", failed);
    const std::string program = (self.parent_path() / "raft_mutants").string();
    if (!failed && ::access(program.c_str(), X_OK) == 0) {
        std::vector<std::string> words{program, "score"};
        words.insert(words.end(), arguments.begin(), arguments.end());
        std::vector<char*> argv;
        argv.reserve(words.size() + 1);
        for (std::string& word : words)
            argv.push_back(word.data());
        argv.push_back(nullptr);
        std::fflush(nullptr);
        ::execv(program.c_str(), argv.data());
    }
    // Whatever else is said, only help can be given.
    const bool asks = std::ranges::any_of(arguments, [](const std::string& word) {
        return word == "-h" || word == "-help" || word == "--help";
    });
    if (asks) {
        FlagSet set(
            "promtact mutants",
            "Injects one bug at a time into Raft and reports which mutants are killed.");
        set.footer(mutants_footer);
        return set.parse(std::vector<std::string>{"-h"}).value_or(0);
    }
    std::fputs(
        ("promtact mutants: unsupported: " + program +
         " is not built (cmake --build DIR --target raft_mutants)\n")
            .c_str(),
        stderr);
    return exit_unsupported;
}

} // namespace promtact::harness
