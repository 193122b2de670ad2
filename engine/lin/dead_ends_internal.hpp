// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The search's memory of states from which no linearization exists.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "problem_internal.hpp"

namespace promtact::lin::detail {

struct Fingerprint {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
};

/// The condition that at least `used` steps of a pool of optional steps have been taken.
struct Shortage {
    Index pool = 0;
    Index used = 0;
};

/// A fingerprint does not cover the optional steps that were taken. Instead, an entry lists the
/// shortages that the failure depended on. One entry then rules out many subsets of the timed-out
/// operations, which would otherwise each be searched.
class DeadEnds {
  public:
    void add(Fingerprint state, std::span<const Shortage> shortages) {
        entries_.push_back(
            {.state = state,
             .first = shortages_.size(),
             .count = static_cast<Index>(shortages.size())});
        shortages_.insert(shortages_.end(), shortages.begin(), shortages.end());
        if (entries_.size() <= buckets_.size()) return link(entries_.size() - 1);
        buckets_.assign(std::max<std::size_t>(64, 4 * buckets_.size()), none);
        for (std::size_t i = 0; i < entries_.size(); ++i)
            link(i);
    }

    /// The shortages of an entry for `state` for all of which `holds` is true.
    template <class Holds>
    std::optional<std::span<const Shortage>> find(Fingerprint state, Holds holds) const {
        if (buckets_.empty()) return std::nullopt;
        for (Index i = buckets_[bucket(state)]; i != none; i = entries_[i].next) {
            if (entries_[i].state != state) continue;
            const auto all = std::span(shortages_).subspan(entries_[i].first, entries_[i].count);
            if (std::all_of(all.begin(), all.end(), holds)) return all;
        }
        return std::nullopt;
    }

  private:
    struct Entry {
        Fingerprint state{};
        std::size_t first = 0; // in shortages_
        Index count = 0;
        Index next = none; // in the same bucket
    };
    [[nodiscard]] std::size_t bucket(Fingerprint state) const noexcept {
        return state.low & (buckets_.size() - 1);
    }
    void link(std::size_t entry) {
        Index& head = buckets_[bucket(entries_[entry].state)];
        entries_[entry].next = head;
        head = static_cast<Index>(entry);
    }

    std::vector<Entry> entries_{};
    std::vector<Index> buckets_{};
    std::vector<Shortage> shortages_{};
};

} // namespace promtact::lin::detail
