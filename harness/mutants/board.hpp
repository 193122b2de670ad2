// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The scoreboard as it grows. With a file it is kept there row by row, so that one that was
// interrupted goes on, and a mistake that changed is all that is looked for again.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/scoreboard/scoreboard.hpp>

#include "score.hpp"

namespace promtact::raft_mutants {

class Board {
  public:
    /// path: empty, or of a file that may be there. Errors: those of load_scores()
    static Result<Board> open(std::filesystem::path path);

    /// The row of that mistake and strategy when it need not be looked for again: it is of this
    /// catalogue, and found or not found with as much time.
    [[nodiscard]] const gates::Score*
    standing(unsigned number, sim::StrategyKind strategy, const ScoreOptions& options) const;
    /// Whether the catalogue's present text of the mistake has witnesses by another strategy, whose
    /// row stays when that of this one is replaced.
    [[nodiscard]] bool has_witnesses(unsigned number, sim::StrategyKind but) const;
    /// All rows, in the order of the catalogue.
    [[nodiscard]] const std::vector<gates::Score>& scores() const noexcept { return scores_; }
    /// In place of an older one. Durable: with a file, yes
    Result<void> add(gates::Score score);

  private:
    explicit Board(std::filesystem::path path) : path_(std::move(path)) {}

    std::filesystem::path path_;
    std::vector<gates::Score> scores_{};
};

/// A line for a person.
std::string line_of(const gates::Score& score);
/// From 0, as in name_of(); nothing for one that is in the catalogue no more.
std::optional<unsigned> number_of(std::string_view name);
/// Prints a tally or what is missing, and returns the exit code. It is 0 if `percent` of the
/// mutants and all hard ones were killed, and unmodified Raft passed.
int check_scores(const std::vector<gates::Score>& scores, std::uint64_t percent = 98);

/// The command; its exit code.
int run_score(std::span<const std::string> arguments);

} // namespace promtact::raft_mutants
