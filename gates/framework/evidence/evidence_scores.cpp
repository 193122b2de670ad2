// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The scoreboard as a page: a row for each mistake and strategy, and what each oracle is good for.
#include <map>
#include <set>

#include <promtact/base/text.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "evidence_pages_internal.hpp"

namespace promtact::gates {
namespace {

/// How many mistakes were found, whatever the strategy.
std::string summary(const std::vector<Score>& scores) {
    std::map<std::string_view, bool> found;
    std::uint64_t missing = 0;
    std::uint64_t least = ~std::uint64_t{0};
    for (const Score& score : scores) {
        if (score.mutant == scoreboard_control) continue;
        if (score.limit_ns == 0) {
            ++missing;
            continue;
        }
        found[score.mutant] = found[score.mutant] || score.killed;
    }
    std::uint64_t killed = 0;
    std::set<std::string> alive;
    for (const auto& [mutant, dead] : found) {
        killed += dead ? 1 : 0;
        if (!dead) alive.emplace(mutant);
    }
    for (const Score& score : scores)
        if (alive.contains(score.mutant)) least = std::min(least, score.limit_ns);
    std::string text =
        std::to_string(killed) + " of " + std::to_string(found.size()) + " mutants were killed.";
    if (!alive.empty()) {
        text += " Survived at least " + duration_text(least) +
                " of CPU time each: " + strings::joined(alive) + ".";
    }
    if (missing > 0) text += " Not yet run: " + std::to_string(missing) + ".";
    return text + "\n\n";
}

std::string score_rows(const std::vector<Score>& scores) {
    TextTable table(
        {"mutant", "strategy", "killed", "by", "CPU time", "seeds", "shrunk size", "commit"});
    for (const Score& score : scores) {
        table.row(
            {markdown_escaped(score.mutant), markdown_escaped(score.strategy),
             score.limit_ns == 0 ? "not yet run"
             : score.killed      ? "yes"
                                 : "no",
             markdown_escaped(score.property), duration_text(score.processor_ns),
             grouped(score.seeds), score.small ? grouped(*score.small) : "",
             score.commit.substr(0, 12)});
    }
    return table.markdown({4, 5, 6});
}

std::string oracle_rows(const std::vector<Score>& scores) {
    struct Oracle {
        std::set<std::string> first{};
        std::set<std::string> also{};
        std::set<std::string> alone{};
    };
    std::map<std::string, Oracle> oracles;
    for (const Score& score : scores) {
        if (score.mutant == scoreboard_control || !score.killed) continue;
        oracles[score.property].first.insert(score.mutant);
        for (const Sighting& sighting : score.seen)
            oracles[sighting.property].also.insert(score.mutant);
        if (const std::string_view alone = alone_in(score); !alone.empty())
            oracles[std::string(alone)].alone.insert(score.mutant);
    }
    TextTable table({"property", "violated first by", "violated by", "killed by it alone"});
    for (const auto& [property, oracle] : oracles) {
        table.row(
            {markdown_escaped(property), markdown_escaped(strings::joined(oracle.first)),
             markdown_escaped(strings::joined(oracle.also)),
             markdown_escaped(strings::joined(oracle.alone))});
    }
    return table.markdown();
}

} // namespace

Document scores_page(const HostScores& board) {
    std::string text =
        generated_banner() +
        "# Mutation testing of Raft\n\n"
        "On " +
        board.host +
        ", by `promtact mutants`. The mutants are defined in the "
        "[catalogue](../../../harness/mutants/catalogue.txt).\n\n" +
        summary(board.scores) + std::string(pending_prefix) +
        (board.pending.empty() ? "none" : markdown_escaped(strings::joined(board.pending))) +
        ".\n\n## Properties\n\n" + oracle_rows(board.scores) + "\n## Mutants\n\n" +
        score_rows(board.scores);
    return {
        std::filesystem::path("results/hosts") / board.host / scores_page_name, std::move(text)};
}

} // namespace promtact::gates
