// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Makes a failing run small while the same property fails in the same way.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include <promtact/sim/recording.hpp>

namespace promtact::sim {

/// How large a case is, in each of the ways in which it is made smaller.
struct CaseSize {
    std::size_t faults = 0;
    std::size_t commands = 0; // of clients
    std::size_t restarts = 0;
    std::uint32_t nodes = 0;
    std::uint64_t steps = 0;
    std::size_t fates = 0; // messages that were lost, delayed, copied or damaged
    /// What there is to understand: everything but nodes and steps.
    [[nodiscard]] std::size_t weight() const noexcept {
        return faults + commands + restarts + fates;
    }
    friend bool operator==(const CaseSize&, const CaseSize&) = default;
};

/// Whether two runs broke the same property in the same way: verdict, property and key; for an
/// error of the protocol its text.
bool same_failure(const Outcome& a, const Outcome& b);
/// The bound on progress that was broken, if one was: a run that keeps it does not fail like this.
std::string bound_of(const Outcome& outcome);

/// How far it got.
struct ShrinkState {
    const Case& smallest;
    CaseSize before{};
    CaseSize now{};
    std::uint64_t runs = 0;
};

struct ShrinkOptions {
    std::uint64_t runs_max = 20'000;
    /// Told after every run that made it smaller.
    std::function<void(const ShrinkState& state)> progress{};
    /// Asked before every run; true ends it with what is the smallest so far. It is shrunk in two
    /// ways, one after the other: the first may take `percent` = 50 of what there is to spend.
    std::function<bool(unsigned percent)> give_up{};
};

struct ShrinkReport {
    Recording small{};
    CaseSize before{};
    CaseSize after{};
    std::uint64_t runs = 0;
    bool finished = true; // false: runs_max or give_up came first
};

/// Requires: the case fails or is stuck or in error
ShrinkReport
shrink(const Protocol& protocol, const Case& failing, const ShrinkOptions& options = {});

/// Looks for a smaller one near a case that is small: gives a few of its messages another fate,
/// late by at most `delay_max` steps, makes small what fails alike, and goes on from there until
/// many tries in a row were in vain. Source: Lourenco, Martin, Stutzle, Iterated Local Search
/// (2003)
ShrinkReport shrink_near(
    const Protocol& protocol, ShrinkReport small, std::uint64_t delay_max,
    const ShrinkOptions& options);

} // namespace promtact::sim
