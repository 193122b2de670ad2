// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Holds a program's threads at the file calls that spring a trap. A held thread is in a ptrace
// stop, which no signal but SIGKILL ends, so its call never fails with EINTR.
#pragma once

#include <ctime>

#include <promtact/trace/shared_tracer.hpp>

#include "file_call_internal.hpp"

namespace promtact::chaos {

/// Created and used by the tracer's thread. Lifetime: `traps` outlives it.
class CallHolder final : public process::TracerGuest {
  public:
    CallHolder(CallTraps& traps, NodePlaces places) : traps_(traps), places_(std::move(places)) {}
    ~CallHolder() override;

    /// While a thread is held, `signal` interrupts the tracer's wait. Returns 0 or an errno.
    int wake_with(int signal);
    bool take(int thread, int status) override;
    void before_wait() override;

  private:
    void begin_call(const FileCall& call);
    bool end_call(int thread, bool succeeded);
    void resume(int thread) const;

    CallTraps& traps_;
    NodePlaces places_;
    std::optional<timer_t> timer_{};
    bool ticking_ = false;
    bool executed_ = false;        // until then, the run's thread waits for the process
    std::map<int, Event> calls_{}; // by thread, of the calls whose result is awaited
    std::set<int> held_{};
    std::vector<FileCall> queued_{}; // they came while the node was about to be killed
};

} // namespace promtact::chaos
