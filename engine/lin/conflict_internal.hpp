// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds a small set of answered steps that has no legal order even when every other update is
// optional. Such a set proves a violation without a search of the whole history, and explains it.
#pragma once

#include <span>
#include <vector>

#include "search_internal.hpp"

namespace promtact::lin::detail {

/// The first step that needs a value of which every write was either too late or certainly
/// overwritten, preceded by the step that shows the overwriting. Empty if there is none, or if the
/// problem has appends. It takes O(n log n) time, and also works when values repeat.
std::vector<Index> find_stale_read(const Problem& problem);

/// Sets are ascending indices into Problem::steps. Lifetime: the arguments outlive the finder.
class ConflictFinder {
  public:
    ConflictFinder(const HistoryView& history, const Problem& problem, Meter& meter, Work limit)
        : history_(history), problem_(problem), meter_(meter), limit_(limit) {}

    /// The answered steps within `radius` positions of a suspect's invocation or completion.
    [[nodiscard]] std::vector<Index> around(std::span<const Index> suspects, Index radius) const;
    /// A conflict in a growing window around the suspects; empty if none is found in time.
    std::vector<Index> find(std::span<const Index> suspects);
    /// Removes steps for as long as the rest is still a conflict.
    std::vector<Index> shrink(std::vector<Index> conflict);

  private:
    std::vector<bool> relevant_values(std::span<const Index> kept);
    Problem relax(std::span<const Index> kept);
    bool is_conflict(std::span<const Index> kept);

    const HistoryView& history_;
    const Problem& problem_;
    Meter& meter_;
    Work limit_;
};

} // namespace promtact::lin::detail
