// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A signal interrupts a thread that waits for the seccomp listener, and a handler without
// SA_RESTART turns that into EINTR. Only a tracer can make the kernel repeat the call instead.
// Tracing can be noticed too, so a process is traced only from such a handler to its next exec.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>

#include <linux/seccomp.h>

#include "store_stepper_internal.hpp"

namespace promtact::crash_model {

/// Used by the thread that serves the listener, while the given call waits for its answer.
class SignalGuard {
  public:
    explicit SignalGuard(Recorder& recorder);
    SignalGuard(SignalGuard&& other) noexcept;
    SignalGuard& operator=(SignalGuard&&) = delete;
    ~SignalGuard();

    /// Traces the caller's process if the new handler would interrupt calls.
    void before_sigaction(const seccomp_notif& call);
    /// A thread has one tracer, so ours gives way to the program's, such as LeakSanitizer.
    void before_ptrace(const seccomp_notif& call);
    /// Call this for every notification. True if a signal has interrupted the call before it, and
    /// nothing kept that from failing with EINTR in the caller's process.
    bool follows_failed_call(int listener, const seccomp_notif& call);
    /// If there is a stepper, traces the caller's process for it.
    void before_mapping(const seccomp_notif& call);
    /// Requires: the programs have ended
    void reset(std::unique_ptr<StoreStepper> stepper);

  private:
    class Tracer;

    bool start_tracer(int caller);
    void leave_unguarded(int thread, std::uint64_t signals);

    Recorder& recorder_;
    std::unique_ptr<StoreStepper> stepper_{}; // outlives the tracers
    std::list<Tracer> tracers_;
    std::map<int, std::uint64_t> unguarded_{}; // by process: the signals that interrupt it
    std::map<int, std::uint64_t> last_ids_{};  // by listener
};

} // namespace promtact::crash_model
