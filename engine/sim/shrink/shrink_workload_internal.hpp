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

/// Workloads that may reach a stall with fewer requests. All go on to the end, as its bound needs.
inline std::vector<Workload> workloads_for_stall(const Workload& all, std::uint64_t steps) {
    std::vector<Workload> others = smaller_workloads(all, steps);
    std::erase_if(others, [&all](const Workload& one) { return one.end != all.end; });
    const Step end = std::min(all.end, Step(steps));
    for (std::uint64_t later = end > all.start ? (end - all.start) / 2 : 0; later > 0; later /= 2)
        others.emplace_back(all).start = all.start + later;
    // Mostly one kind of request leads to the stall. No kind is added that the scenario lacks.
    if (all.reads == Ppm{} || all.reads == Ppm(Ppm::one)) return others;
    for (const Ppm reads : {Ppm(100'000), Ppm(900'000)})
        if (reads != all.reads) others.emplace_back(all).reads = reads;
    return others;
}

} // namespace promtact::sim
