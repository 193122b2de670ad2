// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Delta debugging. Source: Zeller, Hildebrandt, Simplifying and Isolating Failure-Inducing Input,
// IEEE Transactions on Software Engineering 28 (2002), section 3
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace promtact::sim {

/// A subset of the items that still fails and of which none can be left out alone, or what is
/// smallest when over() is true. fails(subset) is never asked about all.
template <class Item, class Fails, class Over>
std::vector<Item> minimise(std::vector<Item> items, Fails fails, Over over) {
    if (items.empty() || fails(std::vector<Item>{})) return {};
    // Each pass goes on where it left something out: to begin anew would ask the same again.
    for (std::size_t size = (items.size() + 1) / 2; items.size() >= 2;) {
        bool smaller = false;
        for (std::size_t begin = 0; begin < items.size();) {
            if (over()) return items;
            const auto first = items.begin() + static_cast<std::ptrdiff_t>(begin);
            const auto last =
                items.begin() + static_cast<std::ptrdiff_t>(std::min(begin + size, items.size()));
            std::vector<Item> rest(items.begin(), first);
            rest.insert(rest.end(), last, items.end());
            if (!rest.empty() && fails(rest)) {
                items = std::move(rest);
                smaller = true;
            } else {
                begin += size;
            }
        }
        if (size == 1 && !smaller) break;
        const std::size_t half = (items.size() + 1) / 2;
        size = std::max<std::size_t>(smaller ? std::min(size, half) : size / 2, 1);
    }
    return items;
}

} // namespace promtact::sim
