// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The threads that trace a node's programs, to shift their clock or to hold their file calls.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <mutex>
#include <set>
#include <thread>

#include <promtact/crash_model/mount.hpp>
#include <promtact/sandbox/sandbox.hpp>
#include <promtact/trace/clock_tracer.hpp>

#include "file_call_internal.hpp"

namespace promtact::chaos {

/// Whether a clock fault of the plan can fall on the node.
bool needs_own_clock(const Plan& plan, std::uint32_t node);
/// Errors, if the plan has clock faults: unsupported except on x86-64 and arm64; denied if
/// the host forbids ptrace or seccomp
Result<void> check_clock_support(const Plan& plan, const netns::Namespace& where);

/// Used by one thread, apart from its own.
/// Lifetime: every sandbox that it has started must have been killed before it is destroyed.
class Tracers {
  public:
    /// With `shifts`, the programs read a wall clock of their own instead of the host's.
    explicit Tracers(bool shifts = false) : shifts_(shifts) {}
    Tracers(const Tracers&) = delete;
    Tracers& operator=(const Tracers&) = delete;
    ~Tracers();

    /// Errors, which name `users`: unsupported except on x86-64 and arm64; denied if the
    /// host forbids ptrace or seccomp
    Result<void> check_host(const netns::Namespace& where, const std::string& users);
    /// Like Sandbox::start(), and traces the program with all its descendants.
    /// Lifetime: `traps` is null, or outlives this object.
    Result<sandbox::Sandbox> start(
        const netns::Namespace& where, process::Options options, const std::function<int()>& inside,
        CallTraps* traps = nullptr, const NodePlaces& places = {});
    /// See IgnoredSignals.
    [[nodiscard]] bool changed_call() const { return changed_call_; }

    [[nodiscard]] bool shifts() const { return shifts_; }
    /// Steps the wall clock, and moves the deadlines of waits and timers. Requires: shifts()
    void jump(std::int64_t ns);
    /// How often a process has read the clock.
    [[nodiscard]] std::uint64_t reads() const noexcept { return state_.reads; }
    /// Whether a process may have used the host's clock, as a 32-bit program does.
    [[nodiscard]] bool missed() const noexcept { return state_.missed; }
    /// Whether a jump has left a timer at its old deadline.
    [[nodiscard]] bool timer_missed() const noexcept { return state_.timer_missed; }

  private:
    struct Tracer {
        std::atomic<bool> done = false;
        std::atomic<std::int64_t> followed_ns = 0;
        std::thread thread{};
    };
    bool shifts_;
    std::atomic<bool> changed_call_ = false;
    process::TracedClock state_{.before_signal = crash_model::restart_watched_call};
    std::list<Tracer> tracers_{}; // one for each sandbox
};

} // namespace promtact::chaos
