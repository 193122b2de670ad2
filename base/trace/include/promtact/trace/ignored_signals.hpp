// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The kernel discards a signal that a process ignores, such as the SIGCHLD of most programs, unless
// the process is traced. Then the signal ends a wait with EINTR, or a transfer with a short count.
// The tracer makes the thread perform the rest of such a call.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include <promtact/trace/shared_tracer.hpp>

namespace promtact::process {

/// Used by the tracer's thread. Requires: PTRACE_SEIZE with PTRACE_O_TRACESYSGOOD
class IgnoredSignals final : public TracerGuest {
  public:
    /// `on_change` is called when the program can still notice the signal. The start of a timed
    /// wait is unknown, so its timeout counts from the first signal; and a few calls, such as
    /// sendfile(), stay short. Lifetime: `next`, which gets all other stops, is null or outlives it
    explicit IgnoredSignals(std::function<void()> on_change, TracerGuest* next = nullptr);
    ~IgnoredSignals() override;

    bool take(int thread, int status) override;
    void before_wait() override;

  private:
    class Remainder;
    class HandlerReturns;

    bool begin(int thread, int signal);

    std::function<void()> on_change_;
    TracerGuest* next_;
    std::map<int, std::unique_ptr<Remainder>> calls_; // by thread
    std::unique_ptr<HandlerReturns> handlers_;
};

} // namespace promtact::process
