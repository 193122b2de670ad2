// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the benchmarks of the umbrella share: flags, the end, exit codes. `command` is the words
// after promtact, for example "bench storage".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/gates/record.hpp>

#include "commands/evidence/started.hpp"

namespace promtact::harness {

struct BenchCommon {
    std::string directory = ".";
    std::string out{};
    std::string host{};
    std::string seed = "0x4A2C";
    bool json = false;
    std::uint64_t seed_value = 0;
};

void add_bench_flags(FlagSet& flags, BenchCommon& common);
/// What is wrong with the common flags; fills in the seed.
std::optional<std::string> bench_contradiction(BenchCommon& common);

/// 77 for what the host lacks or forbids, else 1.
int bench_exit_of(const Error& error);
/// Prints the error, after "unsupported: " if its exit code is 77, and returns that code.
int bench_fail(std::string_view command, const Error& error);

/// The choice of a flag that has this name, if any.
template <class Enum>
std::optional<Enum> choice_named(std::string_view name, std::initializer_list<Enum> choices) {
    for (const Enum choice : choices)
        if (to_string(choice) == name) return choice;
    return std::nullopt;
}

/// Publishes the records and prints them, or the text. Returns 1 if that or a record failed, 5 if
/// one is inconclusive, and otherwise 0.
int bench_conclude(
    const std::string& command, const BenchCommon& common, std::vector<gates::GateRecord> records,
    std::string text, const Started& started);

} // namespace promtact::harness
