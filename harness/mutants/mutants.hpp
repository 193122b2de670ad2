// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The catalogue, as a table.
#pragma once

#include <span>
#include <string_view>

namespace promtact::raft_mutants {

struct Mutant {
    std::string_view name{};
    std::string_view title{};
    std::string_view kind{}; // safety, liveness, recovery
    bool hard = false;
    std::string_view digest{}; // of its text in the catalogue
    std::string_view absent{}; // why it cannot be switched on; empty when it can
};

/// In the order of the catalogue; the first has the number 1.
std::span<const Mutant> all() noexcept;

} // namespace promtact::raft_mutants
