// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <promtact/base/text/format.hpp>
#include <promtact/engine/testing/equivalence.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view engine_equivalence_qualified[] = {"engine"};
constexpr std::uint64_t engine_seeds_quick = 60; // of each shape
constexpr std::uint64_t engine_seeds_full = 1000;

} // namespace

const GateInfo engine_equivalence_info{
    .id = "engine_equivalence",
    .tier = Tier::protocol,
    .title = "Simulation engine: differential test against a naive engine",
    .qualifies = engine_equivalence_qualified,
    .budget = std::chrono::seconds{5},
    .full_budget = std::chrono::minutes{10},
    .establishes =
        "in 7 configurations with loss, delay, duplication, partitions, crashes and restarts, both "
        "engines have equal traces, node states and numbers of messages in flight at every step",
    .does_not_establish =
        "anything about a protocol or the decision function, which both engines share",
    .control = "another_seed",
    .control_breaks = "the second engine is given the next seed; their traces must differ",
    .remedy = "run the test EngineEquivalence with the shape and seed of the reason"};

Result<GateReport> run_engine_equivalence(const GateContext& context) {
    using engine::testing::first_difference;
    const std::uint64_t seeds = context.quick() ? engine_seeds_quick : engine_seeds_full;
    GateReport report;
    std::uint64_t runs = 0;
    std::uint64_t delivered = 0;
    for (const engine::testing::Shape& shape : engine::testing::shapes()) {
        context.step(shape.name);
        const bool chance = shape.drop_ppm > 0 || shape.max_delay > 0;
        for (std::uint64_t n = 0; n < seeds && report.reason.empty(); ++n, ++runs) {
            if (n > 0 && context.out_of_time()) break;
            const std::uint64_t seed = context.options().seed + n;
            const std::uint64_t other = context.sabotaged() && chance ? seed + 1 : seed;
            const auto difference = first_difference(shape, seed, other, delivered);
            if (difference) report.reason = *difference;
        }
    }
    context.step("check the results");
    report.parameters = {{"seeds_per_shape", seeds}, sample_parameter(context)};
    report.measurements = {
        count_measurement("runs", "each by both engines", runs),
        count_measurement("delivered", "messages on which they agreed", delivered)};
    if (report.reason.empty() && delivered < runs * 100)
        report.reason = "only " + std::to_string(delivered) + " messages were delivered";
    return concluded(
        std::move(report),
        format_text("{} runs, {} deliveries: equal at every step", runs, delivered));
}

} // namespace promtact::gates
