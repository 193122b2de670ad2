// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>

#include "mixes_internal.hpp"

namespace promtact::chaos {
namespace {

// The read-back takes a read for each fresh key and node, so a long run spreads them out.
void add_fresh_keys(const Plan& plan, std::span<workload::Mix> mixes) {
    constexpr std::uint64_t interval_min_ns = 200'000'000;
    constexpr std::uint64_t keys_max = 10'000;
    const Cluster& cluster = plan.cluster;
    if (plan.workload || !cluster.fresh_keys.value_or(true)) return;
    const std::uint64_t run_ns = plan.scenario.steps * plan.scenario.tick_ns;
    for (workload::Mix& mix : mixes) {
        if (mix.reads.value == Ppm::one) continue;
        mix.fresh_interval_ns = std::max(interval_min_ns, run_ns / keys_max * mixes.size());
        mix.checks_fresh_keys = !cluster.fresh_keys && !cluster.client_command.empty();
    }
}

} // namespace

workload::ValueSizes value_sizes_of(const Plan& plan) {
    // About 4 MiB/s by default, which leaves 2 CPUs room for two clusters of 3 nodes.
    constexpr std::uint64_t spread_min_ns = 30'000'000'000;
    const Scenario& scenario = plan.scenario;
    const std::uint64_t steps =
        std::min(scenario.workload.value_or(Workload{}).end.value(), scenario.steps);
    return {
        plan.load.value_bytes, plan.load.total_bytes,
        std::max(spread_min_ns, steps * scenario.tick_ns)};
}

std::vector<workload::Mix> mixes_of(const Plan& plan) {
    const Scenario& scenario = plan.scenario;
    std::vector<workload::Mix> mixes;
    if (const auto& load = scenario.workload) {
        const workload::Mix mix{
            .keys = load->keys,
            .reads = load->reads,
            .deletes = load->deletes,
            .compare_and_sets =
                load->compare_and_sets.value_or(Ppm(plan.cluster.cas ? Ppm::one / 3 : 0)),
            .interval_ns = 1'000'000'000 / plan.cluster.rate,
            .start_ns = load->start.value() * scenario.tick_ns,
            .end_ns = std::min(load->end.value(), scenario.steps) * scenario.tick_ns,
            .completed_min = plan.cluster.operations_min,
            .burst = plan.load.burst};
        mixes.assign(load->clients, mix);
    }
    if (scenario.propose_every.value > 0) {
        mixes.push_back(
            {.interval_ns = scenario.propose_every.value * scenario.tick_ns,
             .end_ns = scenario.steps * scenario.tick_ns});
    }
    const std::vector<ClientSeat> seats = client_seats(plan);
    for (std::size_t client = 0; client < mixes.size(); ++client) {
        mixes[client].read_only = seats[client].read_only;
        if (seats[client].read_only) mixes[client].reads = Ppm(Ppm::one);
    }
    add_fresh_keys(plan, mixes);
    return mixes;
}

} // namespace promtact::chaos
