// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <csignal>
#include <utility>
#include <vector>

namespace promtact {

struct InterruptOptions {
    bool quit = false; // SIGQUIT is a stop signal too, and leaves no core file
    /// The second signal only makes received() return SIGKILL, so that the process can still give
    /// its files to the user. The third ends it.
    bool stay = false;
};

/// While it lives, SIGINT, SIGTERM or SIGHUP asks for an orderly end, and a later one ends the
/// process. A signal that was ignored, as under nohup, stays ignored. SIGPIPE is ignored.
///
/// `timeout` and sudo deliver one signal twice, so a repeat within 200 ms does not count. A later
/// SIGHUP never counts, because the shell and the kernel may each send one for a closed terminal.
class InterruptGuard {
  public:
    explicit InterruptGuard(InterruptOptions options = {});
    ~InterruptGuard();
    InterruptGuard(const InterruptGuard&) = delete;
    InterruptGuard& operator=(const InterruptGuard&) = delete;

    /// The first signal since the process began, or 0. Any thread may call it.
    [[nodiscard]] static int received() noexcept;
    [[nodiscard]] static bool seen() noexcept { return received() != 0; }

  private:
    std::vector<std::pair<int, struct sigaction>> before_{};
};

/// The exit code of an interrupted command: 128 plus the first signal. It is that of SIGINT if
/// only a child got the signal.
[[nodiscard]] int exit_interrupted() noexcept;

} // namespace promtact
