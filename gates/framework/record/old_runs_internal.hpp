// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives a summary to the campaigns of releases up to 0.9.0, which stored none.
#pragma once

#include <set>
#include <string>
#include <vector>

#include <promtact/gates/standing.hpp>

namespace promtact::gates {

/// Those releases merged the earlier results into each stored verdict. A stored pass therefore
/// stands for the runs before it, and any other run is judged by its own results.
/// Requires: the campaigns come newest first
class OldRuns {
  public:
    /// False if a newer run of the same command stands for this one. `first` is any of its results.
    [[nodiscard]] bool wants(const std::filesystem::path& place, const GateRecord& first) const;
    PastRun take(const std::filesystem::path& place, const Campaign& campaign);

  private:
    std::set<std::string> commands_{};
    std::vector<PastRun> passes_{};
};

} // namespace promtact::gates
