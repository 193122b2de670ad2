// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sets of what is numbered from 1: commands, restarts.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

namespace promtact::sim {

/// Numbers 1..count without those in `out`.
inline std::vector<std::uint64_t> numbers(std::uint64_t count, const std::set<std::uint64_t>& out) {
    std::vector<std::uint64_t> all;
    for (std::uint64_t number = 1; number <= count; ++number)
        if (out.count(number) == 0) all.push_back(number);
    return all;
}

/// All of 1..count that are not in `kept`.
inline std::set<std::uint64_t>
all_but(std::uint64_t count, const std::vector<std::uint64_t>& kept) {
    std::set<std::uint64_t> out;
    for (std::uint64_t number = 1; number <= count; ++number)
        out.insert(number);
    for (const std::uint64_t number : kept)
        out.erase(number);
    return out;
}

} // namespace promtact::sim
