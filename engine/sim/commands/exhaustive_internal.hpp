// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sweep --strategy exhaustive: every order of events instead of seeds.
#pragma once

#include <string>
#include <string_view>

#include <promtact/cli/conclusion.hpp>
#include <promtact/sim/search.hpp>
#include <promtact/sim/sim_main.hpp>

#include "sweep_flags_internal.hpp"

namespace promtact::sim {

inline constexpr std::string_view exhaustive_name = "exhaustive";

/// Searches, prints what was found, keeps it where the flags say. Returns the exit code.
Result<int> run_exhaustive(const Tool& tool, SweepFlags flags, harness::Conclusion& conclusion);

/// replay of a search's file: its path once more, compared state by state.
Result<int>
replay_search(const Tool& tool, const std::string& path, const std::string& text, bool json);

/// What was searched and found, one line a fact.
std::string text_of(const SearchReport& report);
/// The path to a violation, action by action, with what the nodes say where that changes.
std::string path_text(const SearchReport& report);

} // namespace promtact::sim
