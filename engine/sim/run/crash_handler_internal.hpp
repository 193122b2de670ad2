// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A last action for a process that the protocol is about to end.
#pragma once

#include <csignal>
#include <functional>
#include <utility>
#include <vector>

namespace promtact::sim {

/// While it lives, a fatal signal or an exit during a run first calls `action`, once. If that
/// returns, the process dies as it would have. Forked children do not call it. Main thread only.
class CrashHandler {
  public:
    /// on_alarm: SIGALRM counts as fatal too.
    explicit CrashHandler(std::function<void()> action, bool on_alarm = false);
    ~CrashHandler();
    CrashHandler(const CrashHandler&) = delete;
    CrashHandler& operator=(const CrashHandler&) = delete;

    /// Calls the action of the current handler, if any.
    static void notify();

  private:
    static void on_signal(int signal, siginfo_t* info, void* context);
    void uninstall();

    static inline CrashHandler* current = nullptr;
    CrashHandler* outer_;
    std::function<void()> action_;
    int process_;
    std::vector<char> stack_; // the protocol may have overflowed its own
    stack_t previous_stack_{};
    std::vector<std::pair<int, struct sigaction>> previous_{};
};

/// Returns work(). If work() crashes, a copy of this process forked beforehand runs fallback(), and
/// this process exits with its result. So work() runs at full speed, and where a debugger sees it.
int with_fallback(const std::function<int()>& work, const std::function<int()>& fallback);

} // namespace promtact::sim
