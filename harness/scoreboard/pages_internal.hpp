// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>
#include <vector>

#include <promtact/base/units.hpp>
#include <promtact/scoreboard/pages.hpp>

namespace promtact::gates {

inline constexpr const char* catalogue_file = "harness/mutants/catalogue.txt";
inline constexpr Bytes scoreboard_bytes_max{std::uint64_t{16} << 20};
/// Starts the only generated line that depends on the sources.
inline constexpr std::string_view pending_prefix = "Added or edited, and not yet rerun: ";

/// The mutation-testing results of a host.
struct HostScores {
    std::vector<Score> scores{};
    std::filesystem::path page{};
    std::string text{}; // what the page should hold; empty for a host without scores
};

/// Whether one of the scores is of the mutant as the catalogue has it now.
bool is_scored(const ListedMutant& mutant, const std::vector<Score>& scores);

/// One for each folder of results/hosts. Errors: those of load_scores()
Result<std::vector<HostScores>> load_boards(const std::filesystem::path& root);

} // namespace promtact::gates
