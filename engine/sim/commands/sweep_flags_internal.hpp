// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What sweep is told: its flags, which of them go together, and the options they are.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/cli/conclusion.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/sim/sim_main.hpp>
#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// The default of --faults under the strategy "mixed". A lease that followers forget when they
/// restart was found with 20, and missed with 4.
inline constexpr std::uint64_t mixed_faults_default = 20;

/// The flags of sweep.
struct SweepFlags {
    std::string config{};
    std::string protocol{};
    std::string from = "1";
    std::uint64_t seeds = 1000;
    std::string time{};
    std::uint64_t jobs = 0; // one for each core
    std::string shard = "0/1";
    std::string strategy = "mixed";
    std::uint64_t faults = mixed_faults_default;
    std::string weights{};
    std::uint64_t delay_max = StrategyOptions{}.delay_max;
    std::string bounds{};
    std::uint64_t twin_every = 16;
    std::string out{};
    bool resume = false;
    std::string corpus{};
    std::uint64_t shrink_runs = 10'000'000;
    std::string shrink_time = "30s";
    std::uint64_t seed_seconds = 60;
    bool keep_going = false;
    bool verbose = false;
    bool json = false;
    harness::ReportFiles reports{};
    std::vector<std::string> merged{};
};
void define(harness::FlagSet& set, const Tool& tool, SweepFlags& flags);

/// What is wrong with the flags of seeds taken together: one of them would be ignored. Empty:
/// nothing.
std::string together(const harness::FlagSet& set, const SweepFlags& flags);

/// All but the shard. Errors: invalid_argument, naming the flag
Result<SweepOptions> options_of(const SweepFlags& flags);

} // namespace promtact::sim
