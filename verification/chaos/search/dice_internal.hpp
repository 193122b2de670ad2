// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The random choices for one run.
#pragma once

#include <algorithm>
#include <cmath>
#include <numeric>
#include <vector>

#include <promtact/base/choice.hpp>

namespace promtact::chaos {

class Dice {
  public:
    Dice(std::uint64_t seed, std::uint64_t stream) : choices_(seed, user_purpose(4), stream) {}

    std::uint64_t below(std::uint64_t bound) { return choices_.below({next_++}, bound); }
    bool one_in(std::uint64_t count) { return below(count) == 0; }
    /// Each doubling from `low` to `high` is equally likely. Requires: 0 < low <= high
    std::uint64_t scale(std::uint64_t low, std::uint64_t high) {
        const double ratio = static_cast<double>(high) / static_cast<double>(low);
        const double factor = std::pow(ratio, static_cast<double>(below(1001)) / 1000);
        return static_cast<std::uint64_t>(static_cast<double>(low) * factor);
    }
    /// Requires: it is not empty
    template <class Range>
    const typename Range::value_type& one_of(const Range& all) {
        return *std::next(all.begin(), static_cast<std::ptrdiff_t>(below(all.size())));
    }
    /// An index, in proportion to the weights. Requires: one is positive
    std::size_t pick(const std::vector<std::uint64_t>& weights) {
        std::size_t index = 0;
        for (auto at = below(std::reduce(weights.begin(), weights.end())); at >= weights[index];)
            at -= weights[index++];
        return index;
    }

  private:
    ChoiceStream choices_;
    std::uint64_t next_ = 0;
};

} // namespace promtact::chaos
