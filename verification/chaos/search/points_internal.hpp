// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The points of a test's traffic at which a search tries a ConnectionFault, one in each run.
#pragma once

#include <deque>

#include "kinds_internal.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos {

class TrafficPoints {
  public:
    /// Takes the kinds that are connection faults out of `kinds`.
    explicit TrafficPoints(std::vector<Kind>& kinds);

    /// Whether it has any kind.
    [[nodiscard]] bool wanted() const { return !tallies_.empty(); }
    /// Lists this shard's points among the requests of the run without faults.
    void choose(const std::vector<TestRequest>& requests, const SearchOptions& options);
    /// Lists them anew, a few times at most, if a test has passed with too few requests to meet its
    /// fault, as when only its first run creates a schema. Returns whether it did.
    bool choose_again(const Report& report, const SearchOptions& options);
    /// Whether a point is left of a kind that has had no run.
    [[nodiscard]] bool has_untried_kind() const;
    [[nodiscard]] std::size_t left() const { return queue_.size(); }
    [[nodiscard]] std::size_t taken() const { return taken_; }
    /// Requires: left() > 0
    Item take();
    /// Counts the run of an item of take().
    void note(const Item& item, const TrialRun& trial);
    /// Adds a kind and a row of the checklist for each of its kinds. Requires: shrinking is over
    void add_to(SearchReport& report) const;

  private:
    struct Tally {
        KindCoverage coverage{};
        std::uint64_t points = 0;
        std::uint64_t survived = 0;
        ChecklistRow row{}; // of the first failure, or else of the best run
    };

    std::map<ConnectionMode, Tally> tallies_{};
    std::deque<ConnectionFault> queue_{};
    std::size_t taken_ = 0;
    std::size_t requests_ = 0; // among which they were chosen
    std::size_t choices_ = 0;
};

} // namespace promtact::chaos
