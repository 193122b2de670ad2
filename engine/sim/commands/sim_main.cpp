// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <iostream>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/cli/umbrella.hpp>
#include <promtact/sim/sim_main.hpp>

#include "command_common_internal.hpp"

namespace promtact::sim {
namespace {

/// A node program is started without arguments, and gets its first event through a pipe.
bool has_piped_input() {
    struct stat input {};
    return ::fstat(STDIN_FILENO, &input) == 0 && S_ISFIFO(input.st_mode) && std::cin.peek() == '{';
}

int run_node(const Tool& tool, std::span<const std::string> arguments) {
    std::string name = tool.protocols.front().name;
    harness::FlagSet set(
        tool.program + " node",
        "Runs one node as a node program, which reads events from stdin and answers on stdout.");
    std::vector<std::string> names;
    names.reserve(tool.protocols.size());
    for (const Protocol& protocol : tool.protocols)
        names.push_back(protocol.name);
    set.choice("protocol", name, names, "protocol to run, which the scenario must name too");
    set.footer(footer(tool, {"node"}, "  0  the input ended\n  2  usage or a bad event\n"));
    if (const auto exit = set.parse(arguments)) return *exit;
    const Protocol& protocol = *find_protocol(tool, name);
    return protocol.serve ? protocol.serve() : refuse(tool, name + " is not a sim::Node");
}

} // namespace

std::vector<harness::Command> commands(const Tool& tool) {
    const auto with = [&tool](int (*run)(const Tool&, std::span<const std::string>)) {
        return [tool, run](std::span<const std::string> arguments) { return run(tool, arguments); };
    };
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
    if (!tool.protocols.front().serve)
        return harness::run_umbrella(words, {.name = program, .commands = all});
    if (words.size() == 1 && has_piped_input()) return tool.protocols.front().serve();
    all.insert(
        all.begin() + 1, // sorted by name
        {"node", "run one node as a node program, for `promtact chaos`", "",
         [&tool](std::span<const std::string> arguments) { return run_node(tool, arguments); }});
    return harness::run_umbrella(words, {.name = program, .commands = all});
}

} // namespace promtact::sim
