// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Less that clients do, as a whole: runs become short before single commands are looked at.
#pragma once

#include <algorithm>
#include <vector>

#include <promtact/base/scenario.hpp>

namespace promtact::sim {

/// Workloads that ask for less than this one in a run of so many steps, the least first: an earlier
/// end, fewer clients, one key.
inline std::vector<Workload> smaller_workloads(const Workload& all, std::uint64_t steps) {
    std::vector<Workload> smaller;
    const auto add = [&](auto member, auto value) {
        Workload one = all;
        one.*member = value;
        smaller.push_back(one);
    };
    const Step end = std::min(all.end, Step(steps));
    if (end > all.start) {
        const std::uint64_t length = end - all.start;
        for (std::uint64_t part = 16; part > 1; part /= 2)
            if (length >= part) add(&Workload::end, all.start + length / part);
    }
    for (std::uint32_t part = 16; part > 1; part /= 2)
        if (all.clients >= part) add(&Workload::clients, all.clients / part);
    if (all.keys > 1) add(&Workload::keys, std::uint32_t{1});
    return smaller;
}

} // namespace promtact::sim
