// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstddef>
#include <utility>

#include "run/link_order_internal.hpp"
#include "shrink_workload_internal.hpp"
#include "simpler_scenario_internal.hpp"

namespace promtact::sim {
std::vector<Scenario> simpler_scenarios(const Scenario& scenario) {
    std::vector<Scenario> simpler;
    const auto add = [&](auto change) {
        simpler.push_back(scenario);
        change(simpler.back());
    };
    if (scenario.restart_every.value > 0) add([](Scenario& one) { one.restart_every = {}; });
    const std::size_t faults = scenario.faults.size();
    // Of many the halves first, then one by one.
    for (const std::size_t size : {faults / 2, std::size_t{1}}) {
        if (size == 0) continue;
        for (std::size_t first = 0; first + size <= faults; first += size) {
            add([first, size](Scenario& one) {
                const auto begin = one.faults.begin() + static_cast<std::ptrdiff_t>(first);
                const auto end = begin + static_cast<std::ptrdiff_t>(size);
                one.faults.erase(std::stable_partition(begin, end, orders_links), end);
            });
            if (simpler.back().faults.size() == faults) simpler.pop_back();
        }
    }
    for (std::size_t i = 0; i < scenario.operations.size(); ++i) {
        add([i](Scenario& one) {
            one.operations.erase(one.operations.begin() + static_cast<std::ptrdiff_t>(i));
        });
    }
    if (scenario.workload) {
        for (const Workload& workload : smaller_workloads(*scenario.workload, scenario.steps))
            add([&](Scenario& one) { one.workload = workload; });
    }
    if (scenario.propose_every.value > 0) add([](Scenario& one) { one.propose_every.value *= 4; });
    return simpler;
}

} // namespace promtact::sim
