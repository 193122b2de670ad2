// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iostream>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/cli/umbrella.hpp>
#include <promtact/sim/sim_main.hpp>

#include "serve_internal.hpp"

namespace promtact::sim {
namespace {

/// `promtact chaos` starts the program without arguments, and writes its first line to a pipe.
bool has_piped_input() {
    struct stat input {};
    return ::fstat(STDIN_FILENO, &input) == 0 && S_ISFIFO(input.st_mode) && std::cin.peek() == '{';
}

auto bound_to(const Tool& tool, int (*run)(const Tool&, std::span<const std::string>)) {
    return [tool, run](std::span<const std::string> arguments) { return run(tool, arguments); };
}

} // namespace

std::vector<harness::Command> commands(const Tool& tool) {
    const auto with = [&tool](auto run) { return bound_to(tool, run); };
    return {
        {"diff", "show the first difference between two recorded runs", "", with(run_diff)},
        {"regress", "run saved failures as regression tests", "", with(run_regress)},
        {"replay", "replay a recorded run and check that it matches", "", with(run_replay)},
        {"shrink", "reduce a failing run to a small test case", "", with(run_shrink)},
        {"simulate", "run a scenario under virtual time", "", with(run_simulate)},
        {"sweep", "run many seeds of a scenario on all cores", "", with(run_sweep)},
    };
}

int sim_main(int argc, char** argv, std::vector<Protocol> protocols) {
    PROMTACT_ASSERT(argc > 0);
    PROMTACT_ASSERT(!protocols.empty());
    const std::vector<std::string> words(argv, argv + argc);
    const std::string program = words.front().substr(words.front().find_last_of('/') + 1);
    const Tool tool{.program = program, .protocols = std::move(protocols)};
    std::vector<harness::Command> all = commands(tool);
    if (tool.protocols.front().serve) {
        if (words.size() == 1 && has_piped_input()) return run_node(tool, {});
        all.insert(
            all.end(),
            {{"client", "send a request to the served nodes", "", bound_to(tool, run_client)},
             {"init", "create the data directory of a new node", "", bound_to(tool, run_init)},
             {"node", "run one node for `promtact chaos`", "", bound_to(tool, run_node)},
             {"serve", "run one node with real files and TCP", "", bound_to(tool, run_serve)}});
        std::ranges::sort(all, {}, &harness::Command::name);
    }
    return harness::run_umbrella(words, {.name = program, .commands = all});
}

} // namespace promtact::sim
