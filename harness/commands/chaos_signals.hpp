// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <array>

namespace promtact::harness {

/// While it lives, SIGINT, SIGTERM, SIGHUP or SIGQUIT asks for an orderly end, and a later one
/// ends the process. `timeout` and sudo deliver one signal twice, so a repeat within 200 ms does
/// not count.
class ChaosSignals {
  public:
    /// With `stay`, the second signal only makes received() return SIGKILL, so that the process
    /// can still give its files to the user. The third ends it.
    explicit ChaosSignals(bool stay);
    ~ChaosSignals();
    ChaosSignals(const ChaosSignals&) = delete;
    ChaosSignals& operator=(const ChaosSignals&) = delete;

    /// For a test on our terminal, which would go on without its network if Ctrl-Z stopped us.
    static void ignore_suspension() noexcept;

    /// The first signal since the process began, or 0. Any thread may call it.
    [[nodiscard]] static int received() noexcept;

  private:
    std::array<void (*)(int), 5> before_{};
};

} // namespace promtact::harness
