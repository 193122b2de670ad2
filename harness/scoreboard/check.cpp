// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>

#include "pages_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view shared_file = "harness/mutants/shared_oracles.txt";
constexpr std::string_view scoreboard_remedy =
    ": run `raft_mutants score --out results/hosts`, then `make evidence`";

class ScoreCheck {
  public:
    ScoreCheck(const fs::path& root, const std::vector<HostScores>& boards, Findings& findings)
        : root_(root), findings_(findings) {
        for (const HostScores& board : boards)
            scores_.append_range(board.scores);
    }

    void mutants(std::string_view catalogue) {
        std::set<std::string_view> known{scoreboard_control};
        const std::vector<ListedMutant> listed = listed_mutants(catalogue);
        for (const ListedMutant& mutant : listed) {
            if (mutant.absent) continue;
            known.insert(mutant.name);
            if (is_scored(mutant, scores_)) continue;
            pending_ = true;
            findings_.notes.push_back(format_text(
                "{}: {} is not yet rerun{}", catalogue_file, mutant.name, scoreboard_remedy));
        }
        for (const Score& score : scores_) {
            if (!known.contains(score.mutant)) {
                say(catalogue_file, score.mutant + " has a score but is not in the catalogue",
                    true);
            }
        }
    }

    /// Mistakes of an interrupted board; what the rest lacks is no finding yet.
    [[nodiscard]] bool is_unfinished() const {
        const auto missing = std::ranges::count(scores_, std::uint64_t{0}, &Score::limit_ns);
        if (missing == 0) return false;
        findings_.notes.push_back(format_text(
            "{}: {} mutants are not yet run, so the oracles are not checked{}", scoreboard_file,
            missing, scoreboard_remedy));
        return true;
    }

    void control() {
        if (!std::ranges::contains(scores_, scoreboard_control, &Score::mutant))
            say(scoreboard_file, "unmodified Raft was not tried", true);
        for (const Score& score : scores_) {
            if (score.mutant == scoreboard_control && score.killed)
                say(scoreboard_file, "unmodified Raft breaks \"" + score.property + "\"");
        }
    }

    /// Each judges alone at least once, or is listed with a reason; and not both.
    void oracles(std::span<const std::string_view> all) {
        const std::map<std::string, std::string> shared = read_shared();
        std::map<std::string_view, std::string_view> alone;
        for (const Score& score : scores_)
            if (score.killed) alone.emplace(alone_in(score), score.mutant);
        for (const std::string_view oracle : all) {
            const std::string name = "\"" + std::string(oracle) + "\"";
            const bool excused = shared.contains(std::string(oracle));
            const auto found = alone.find(oracle);
            if (found == alone.end() && !excused) {
                // A mutant that is still to be run may be the one that this oracle kills.
                (pending_ ? findings_.notes : findings_.problems)
                    .push_back(
                        std::string(scoreboard_file) + ": no mutant is killed by " + name +
                        " alone" + std::string(scoreboard_remedy));
            }
            if (found != alone.end() && excused)
                say(shared_file, name + " alone finds " + std::string(found->second));
        }
        for (const auto& [oracle, reason] : shared) {
            if (std::find(all.begin(), all.end(), oracle) == all.end())
                say(shared_file, "nothing judges \"" + oracle + "\"");
        }
    }

    void origin(History& history) {
        std::set<std::string_view> seen;
        for (const Score& score : scores_) {
            if (score.dirty || score.commit == "unknown") {
                say(scoreboard_file, score.mutant + " comes from a tree with uncommitted changes",
                    true);
            } else if (
                seen.insert(score.commit).second &&
                history.ancestry(score.commit) == Ancestry::stranger) {
                findings_.notes.push_back(format_text(
                    "{}: commit {} is not an ancestor of this tree", scoreboard_file,
                    score.commit));
            }
        }
    }

  private:
    void say(std::string_view file, const std::string& what, bool again = false) {
        findings_.problems.push_back(
            format_text("{}: {}{}", file, what, again ? scoreboard_remedy : ""));
    }
    /// Lines "sentence: reason".
    std::map<std::string, std::string> read_shared() {
        std::map<std::string, std::string> shared;
        const auto text = read_text_file(root_ / shared_file, scoreboard_bytes_max);
        if (!text) return shared;
        std::string_view rest = *text;
        while (!rest.empty()) {
            const std::size_t end = std::min(rest.find('\n'), rest.size());
            const std::string_view line = rest.substr(0, end);
            rest.remove_prefix(std::min(end + 1, rest.size()));
            if (line.empty() || line.starts_with('#')) continue;
            const std::size_t colon = line.find(": ");
            if (colon == std::string_view::npos || colon + 2 == line.size()) {
                say(shared_file, "\"" + std::string(line) + "\" gives no reason");
            } else {
                shared.emplace(line.substr(0, colon), line.substr(colon + 2));
            }
        }
        return shared;
    }

    const fs::path& root_;
    Findings& findings_;
    std::vector<Score> scores_{};
    bool pending_ = false;
};

/// An edit of the catalogue changes that line, and must not fail the check.
std::string without_pending_line(std::string page) {
    const std::size_t at = page.find(pending_prefix);
    return at == std::string::npos ? page : page.erase(at, page.find('\n', at) - at);
}

} // namespace

Findings check_scoreboards(
    const fs::path& root, History& history, std::span<const std::string_view> oracles) {
    const auto catalogue = read_text_file(root / catalogue_file, scoreboard_bytes_max);
    const auto boards = catalogue ? load_boards(root) : catalogue.error();
    if (!boards) return {.problems = {describe(boards.error())}};
    Findings findings;
    for (const HostScores& board : *boards) {
        const std::string page = read_text_file(board.page, scoreboard_bytes_max).value_or({});
        if (without_pending_line(page) == without_pending_line(board.text)) continue;
        findings.problems.push_back(
            board.page.string() + ": differs from the scores: run `make evidence`");
    }
    if (std::ranges::all_of(*boards, [](const HostScores& one) { return one.scores.empty(); })) {
        findings.notes.push_back(format_text(
            "{}: no host has one yet, so mutants and oracles are not checked{}", scoreboard_file,
            scoreboard_remedy));
        return findings;
    }
    ScoreCheck check(root, *boards, findings);
    check.mutants(*catalogue);
    check.control();
    if (!check.is_unfinished()) check.oracles(oracles);
    check.origin(history);
    return findings;
}

} // namespace promtact::gates
