// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs a program under an init of its own, as Sandbox does, but without copying our address
// space. Three copies would cost more than all the rest of a crash state, and grow with the
// recording.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>

#include <promtact/base/os/process.hpp>

namespace promtact::sandbox {

/// Belongs to one thread, on whose stack it lives. Its processes die with that thread.
class Launch {
  public:
    Launch() = default;
    Launch(const Launch&) = delete;
    Launch& operator=(const Launch&) = delete;
    ~Launch() { kill(); }

    /// Honours argv, program, environment, input, log, out, namespaces and before_exec, which must
    /// enter a private mount namespace. `inside` runs last. Both must be async-signal-safe, and
    /// share our memory. Errors: those of process::Process::start()
    Result<void> start(const process::Options& options, const std::function<int()>& inside);
    /// See the methods of Sandbox with these names.
    std::optional<int> exit_code(std::chrono::milliseconds wait);
    void send_kill();
    void kill();

  private:
    struct Setup;
    static int run_init(void* argument);
    static int run_program(void* argument);

    alignas(16) std::array<std::byte, 128U << 10> init_stack_;
    alignas(16) std::array<std::byte, 128U << 10> program_stack_;
    int pid_ = -1;
    UniqueFd pidfd_{};
    UniqueFd control_{};
    std::optional<int> code_{};
};

} // namespace promtact::sandbox
