// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "board.hpp"

#include <algorithm>
#include <cstdio>
#include <map>

#include <promtact/base/build_info.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/outputs.hpp>

#include "mutants.hpp"

namespace promtact::raft_mutants {
namespace {

/// Whether it speaks of the mistake as the catalogue has it now.
bool is_of(const gates::Score& score, unsigned number) {
    if (score.mutant != name_of(number)) return false;
    return number == 0 || score.digest == all()[number - 1].digest;
}

/// Says of every mistake without a row that it is still to be looked for: a board that was
/// interrupted must not look like a whole one.
void note_missing(std::vector<gates::Score>& scores) {
    for (unsigned number = 0; number <= all().size(); ++number) {
        if (number > 0 && !all()[number - 1].absent.empty()) continue;
        const auto is_its_row = [number](const gates::Score& row) { return is_of(row, number); };
        if (std::ranges::none_of(scores, is_its_row)) scores.push_back(blank_score(number));
    }
}

} // namespace

Result<Board> Board::open(std::filesystem::path path) {
    Board board(std::move(path));
    if (board.path_.empty()) return board;
    PROMTACT_TRY_ASSIGN(board.scores_, gates::load_scores(board.path_));
    std::erase_if(board.scores_, [](const gates::Score& score) {
        const auto number = number_of(score.mutant);
        return !number || !is_of(score, *number);
    });
    return board;
}

const gates::Score*
Board::standing(unsigned number, sim::StrategyKind strategy, const ScoreOptions& options) const {
    const auto limit = static_cast<std::uint64_t>(options.limit.count());
    for (const gates::Score& score : scores_) {
        if (score.strategy != sim::to_string(strategy) || !is_of(score, number)) continue;
        if (score.dirty && !build_info().dirty) continue;
        if (score.killed || score.limit_ns >= limit) return &score;
    }
    return nullptr;
}

bool Board::has_witnesses(unsigned number, sim::StrategyKind but) const {
    return std::any_of(scores_.begin(), scores_.end(), [&](const gates::Score& score) {
        return is_of(score, number) && score.runs > 0 && score.strategy != sim::to_string(but);
    });
}

Result<void> Board::add(gates::Score score) {
    std::erase_if(scores_, [&score](const gates::Score& other) {
        const bool same = other.strategy == score.strategy || other.limit_ns == 0;
        return other.mutant == score.mutant && same;
    });
    scores_.push_back(std::move(score));
    note_missing(scores_);
    std::ranges::stable_sort(
        scores_, {}, [](const gates::Score& one) { return number_of(one.mutant); });
    if (path_.empty()) return {};
    return harness::write_output(path_, std::string_view(gates::to_json(scores_)));
}

std::optional<unsigned> number_of(std::string_view name) {
    for (unsigned number = 0; number <= all().size(); ++number)
        if (name_of(number) == name) return number;
    return std::nullopt;
}

std::string line_of(const gates::Score& score) {
    const std::string_view alone = gates::alone_in(score);
    return format_text(
        "{:<5} {:<9} {:<7} {:>9} ms {:>8} seeds  {}{}{}", score.mutant,
        score.killed ? "killed" : "alive", score.strategy, score.processor_ns / 1'000'000,
        score.seeds, score.property, score.small ? format_text(", small: {}", *score.small) : "",
        alone.empty() ? "" : format_text(", alone: {}", alone));
}

int check_scores(const std::vector<gates::Score>& scores, std::uint64_t percent) {
    std::map<unsigned, bool> killed;
    for (const gates::Score& score : scores) {
        const auto number = number_of(score.mutant);
        if (number) killed[*number] = killed[*number] || score.killed;
    }
    std::string text;
    if (killed.contains(0) && killed.at(0)) text += "unmodified Raft violated a property\n";
    killed.erase(0);
    std::uint64_t found = 0;
    for (const auto& [number, dead] : killed) {
        found += dead ? 1 : 0;
        const Mutant& mutant = all()[number - 1];
        if (!dead && mutant.hard)
            text += format_text("{} is marked hard and survived\n", mutant.name);
    }
    const bool enough = found * 100 >= killed.size() * percent;
    const bool passed = enough && text.empty();
    if (passed || !enough) {
        text += format_text(
            "{} of {} {}were killed, {} % are required\n", found, killed.size(),
            passed ? "mutants " : "", percent);
    }
    std::fputs(text.c_str(), stdout);
    return passed ? 0 : 1;
}

} // namespace promtact::raft_mutants
