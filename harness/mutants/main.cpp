// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// raft_mutants score ...: which mistakes are found. The commands of the simulator with --protocol
// E1 and so on: one of them.
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/sim/sim_main.hpp>

#include "board.hpp"
#include "protocols.hpp"

int main(int argc, char** argv) {
    if (argc > 1 && std::string_view(argv[1]) == "score") {
        const std::vector<std::string> words(argv + 2, argv + argc);
        return promtact::raft_mutants::run_score(words);
    }
    return promtact::sim::sim_main(argc, argv, promtact::raft_mutants::protocols());
}
