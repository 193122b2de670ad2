// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `replay --break`: stops the debugger that runs this process.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// One stop in one run, by SIGTRAP.
class Breakpoint {
  public:
    /// where: a step or "failure". For "failure", it first runs the case in a child process.
    /// Errors: `where` is neither; no debugger is attached; the run has no such step or failure
    static Result<Breakpoint>
    at(const std::string& where, const Protocol& protocol, const Case& run);

    /// Call it directly before the run, with 0, and after each step.
    void after_step(std::uint64_t step);
    /// Call it after the run. It says so if the stop was not reached.
    void finish() const;

  private:
    std::optional<std::uint64_t> before_step_{};
    bool in_check_ = false;
};

} // namespace promtact::sim
