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

/// Used by one thread, apart from its own.
/// Lifetime: every sandbox that it has started must have been killed before it is destroyed.
class Tracers {
  public:
    /// The programs keep the host's clock.
    Tracers() = default;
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

  protected:
    explicit Tracers(bool shifts) : shifts_(shifts) {}
    /// Steps the wall clock, and moves the deadlines of waits and timers.
    void jump(std::int64_t ns);
    [[nodiscard]] const process::TracedClock& state() const { return state_; }

  private:
    struct Tracer {
        std::atomic<bool> done = false;
        std::atomic<std::int64_t> followed_ns = 0;
        std::thread thread{};
    };
    bool shifts_ = false;
    std::atomic<bool> changed_call_ = false;
    process::TracedClock state_{.before_signal = crash_model::restart_watched_call};
    std::list<Tracer> tracers_{}; // one for each sandbox
};

} // namespace promtact::chaos
