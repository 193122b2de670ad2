// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Is this host qualified for what a program is about to do? Answered from result files alone, so
// that a service can refuse a host without linking a single gate.
#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/profile.hpp>

namespace promtact::gates {

struct HostVerdict;

struct Qualification {
    bool qualified = false;
    /// One sentence: which result qualifies, or why none does and what to run.
    std::string reason{};
    std::filesystem::path campaign{}; // of the result that decided; empty when there is none
    bool undecided = false;           // it is not qualified only for lack of a conclusive result
};

/// The overall answer of a verdict.
Qualification qualification_of(const HostVerdict& verdict);

/// Is this host qualified for a consensus log below `directory`? The stored verdict that counts,
/// and the present mount. The directory need not exist yet. folders: from result_folders()
Qualification qualify_storage(
    const std::filesystem::path& directory, std::span<const std::filesystem::path> folders);
/// The same for another profile than the default.
Qualification qualify_storage_for(
    const Profile& profile, const std::filesystem::path& directory,
    std::span<const std::filesystem::path> folders);

/// The directory that the gates and the probe examine if none is named: the first writable one of
/// the current directory, $HOME and /var/tmp; otherwise the current directory.
std::filesystem::path default_storage_directory();

/// Where results go outside a checkout: $XDG_STATE_HOME/promtact/hosts, by default below
/// ~/.local/state. Empty if the environment names neither.
std::filesystem::path user_results_folder();

/// Where results are looked for: `named` (folders with colons between), else PROMTACT_RESULTS, else
/// results/hosts, user_results_folder() and those of `make gates`. DIR stands for any DIR/hosts.
std::vector<std::filesystem::path> result_folders(std::string_view named);

} // namespace promtact::gates
