// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets a search go on as if the known causes had been repaired, so that they hide no other.
#pragma once

#include <optional>
#include <set>

#include <promtact/crash_model/cause.hpp>

#include "explain/accepted_internal.hpp"
#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// How far a repair is assumed to go.
struct Reach {
    enum class Scope : std::uint8_t { everywhere, call_stack, scenario };
    Scope scope{};
    Limits limits = 0;
    bool least = false;       // only what would just do
    bool portability = false; // it rules out no state that Linux can leave
    std::string file{};       // that the built-in check rejects; a window excuses no other
};

/// Threads may share it while nothing is added.
class Repairs {
  public:
    /// `only_linux` turns every crash into one that Linux can leave.
    explicit Repairs(bool only_linux) : only_linux_(only_linux) {}

    void assume(const Scenario& scenario, const crash_model::Cause& cause, const Reach& reach);
    /// The crash without the losses that were assumed repaired. Empty if it is in a known window
    /// of `file`, which is as in Reach.
    [[nodiscard]] std::optional<crash_model::Crash>
    apply(const Scenario& scenario, crash_model::Crash crash, std::string_view file = {}) const;
    [[nodiscard]] bool
    in_window(const Scenario& scenario, crash_model::Index point, std::string_view file = {}) const;
    /// Whether the crash loses the operation that closed a known window. If that is a write, the
    /// window's other operations on the same file count too.
    [[nodiscard]] bool reopens_window(
        const Scenario& scenario, const crash_model::Crash& crash, std::string_view file) const;

  private:
    class Lookup;
    [[nodiscard]] crash_model::Crash
    without_losses(const Scenario& scenario, crash_model::Crash crash, bool portability) const;

    bool only_linux_;
    std::set<std::uint64_t> repaired_{};
    std::set<std::uint64_t> witnesses_{}; // the sites of repaired orderings
    std::set<Limits> limits_{};           // those of all repairs
};

} // namespace promtact::powercut
