// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps the native code of a runtime's program from real servers and files.
//
// A seccomp filter, which needs no privilege, passes each such call to the simulator. All succeed
// until the runtime asks to be confined, so a wrapper or a debugger can set itself up. The runtime
// lifts the confinement to write caches and coverage. Unlike ptrace, this leaves the process free
// for a debugger and for the audit's tracer. It guards against accidents, and not against an
// attacker.
//
// Once the listener is closed, each of those calls fails for good. So a process that leaves the
// program's group, such as the daemon of a build tool, is killed when its confinement ends.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

#include "escapes_internal.hpp"

namespace promtact::sim::program {

/// With 1, a runtime may run without confinement. Otherwise its processes get 0, at which one that
/// is not confined answers hello without loading the program.
inline constexpr const char* unconfined_variable = "PROMTACT_ALLOW_UNCONFINED";

/// Has the kernel send SIGKILL to the group once the other end of the pipe is closed.
/// PR_SET_PDEATHSIG alone would spare what a wrapper such as `go run` has started.
bool kill_on_hangup(int pipe_end, int group);

/// Of one Child, and used by its thread. It does nothing unless it has been prepared.
class Confinement {
  public:
    /// Before the fork.
    Result<void> prepare();
    /// Between fork and exec. Returns 0 or an errno, and also 0 if the kernel has no such filter.
    [[nodiscard]] int install() const;
    /// After the exec. root: the process that was started
    void take_over(int root);

    /// To be polled for input; negative if there is nothing to serve.
    [[nodiscard]] int descriptor() const { return escape_ ? -1 : listener_.get(); }
    /// After a poll has reported it. readable: it was not only a hangup
    void serve(bool readable);
    /// Kills the process groups that the program has made.
    void end_groups() { lifelines_.clear(); }

    /// The first call that was refused. Its thread waits in it until the process is ended.
    [[nodiscard]] const std::optional<Escape>& escape() const { return escape_; }
    /// Sends that thread a fatal signal, at which Python prints where it is.
    void ask_for_traceback() const;
    [[nodiscard]] bool was_asked_for() const { return runtime_ != 0; }
    /// Why the kernel has refused the filter; empty if it has not.
    [[nodiscard]] const std::string& why_absent() const { return why_absent_; }

  private:
    [[nodiscard]] bool is_confined(int thread) const;
    /// Returns 0 or an errno.
    int tie_group(int leader);

    trace::SeccompProgram filter_{};
    UniqueFd sender_{}; // these two carry the listener out of the new process
    UniqueFd receiver_{};
    UniqueFd listener_{};
    std::multimap<int, std::array<UniqueFd, 2>> lifelines_{}; // pipes, by the group's leader
    int root_ = 0;
    int runtime_ = 0; // the first process that has asked to be confined
    bool suspended_ = true;
    int released_ = 0; // a thread
    int escaping_ = 0; // a thread
    std::optional<Escape> escape_{};
    std::string why_absent_{};
};

} // namespace promtact::sim::program
