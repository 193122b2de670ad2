// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Prints simulated runs of one mutant of the core, for `promtact verify --model core_mutants`.
#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

#include <promtact/base/numbers.hpp>
#include <promtact/tla/traces.hpp>

#include "chosen.hpp"
#include "mutants.hpp"

int main(int argc, char** argv) {
    namespace mutants = promtact::raft_mutants;
    std::vector<std::string> words(argv, argv + argc);
    words.resize(4);
    const auto all = mutants::all();
    const auto mutant = std::ranges::find(all, words[1], &mutants::Mutant::name);
    const auto seed = promtact::parse_u64(words[2]);
    const auto runs = promtact::parse_u64(words[3]);
    if (argc != 4 || mutant == all.end() || !seed || !runs) {
        std::fputs("usage: raft_mutant_traces CATALOGUE_ID FIRST_SEED RUNS\n", stderr);
        return 2;
    }
    mutants::choose(static_cast<unsigned>(mutant - all.begin()) + 1);
    const auto traces = promtact::tla::export_traces(*seed, *runs);
    if (!traces) {
        std::fprintf(stderr, "%s\n", traces.error().context.c_str());
        return 1;
    }
    return std::fputs(traces->c_str(), stdout) < 0 || std::fflush(stdout) != 0 ? 1 : 0;
}
