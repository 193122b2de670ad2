// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files of the TLA+ specification, and the checks that they define.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::tla {

/// File contents by path, relative to verification/tla.
using Specification = std::map<std::string, std::string>;

/// The copy compiled into this library.
Specification builtin_specification();

/// Errors: those of reading, including a missing module or a file above 1 MiB.
Result<Specification> load_specification(const std::filesystem::path& directory);

/// TLC must accept models and traces, and reject both kinds of mutant.
enum class Group : std::uint8_t { models, mutants, traces, core_mutants };
std::string_view to_string(Group group) noexcept;

/// One run of TLC.
struct Check {
    std::string name{}; // of a core mutant: its ID in the mutant catalogue
    Group group = Group::models;
    std::string config{}; // path in the specification
    std::string summary{};

    [[nodiscard]] bool replays() const noexcept {
        return group == Group::traces || group == Group::core_mutants;
    }
    [[nodiscard]] std::string root_module() const {
        return replays() ? "RaftTrace.tla" : "RaftModels.tla";
    }
};

/// The checks that a comma-separated list of names, groups or "all" selects, each once.
/// Errors: invalid_argument listing the known names.
Result<std::vector<Check>> select_checks(const Specification& files, std::string_view names);

/// SHA-256 of Raft.tla, the check's root module and its configuration, concatenated.
std::string specification_hash(const Specification& files, const Check& check);

} // namespace promtact::tla
