// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// mutants: the scoreboard. Mistakes are built only into a program of the tests, which does the
// work.
#include "mutants.hpp"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <string>
#include <vector>

#include <unistd.h>

#include <promtact/base/os/process.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/flags.hpp>

namespace promtact::harness {
namespace {

/// Where the program that knows all flags is missing.
constexpr std::string_view mutants_footer =
    R"(This command needs the source tree. It runs raft_mutants, a second build of Raft that is not
installed and is not beside this program. From the root of the source tree:

examples:
  make build TARGET='promtact raft_mutants'
  build/dev/bin/promtact mutants R1 Q3

exit codes:
  77  unsupported: raft_mutants is not built
)";
constexpr int exit_unsupported = 77;

std::string mutants_program() {
    return (process::this_program().parent_path() / "raft_mutants").string();
}

} // namespace

bool mutants_built() {
    return ::access(mutants_program().c_str(), X_OK) == 0;
}

int run_mutants(std::span<const std::string> arguments) {
    const std::string program = mutants_program();
    if (mutants_built()) {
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
         " is not built (cmake --build DIR --target raft_mutants). It is not installed: build and "
         "run it in the source tree.\n")
            .c_str(),
        stderr);
    return exit_unsupported;
}

} // namespace promtact::harness
