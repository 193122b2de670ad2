// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A program in a network namespace, under a small init in a PID namespace of its own. Signals reach
// everything the program has started, and all of it dies when we do, even by SIGKILL. This contains
// processes; it is not a security boundary.
#pragma once

#include <promtact/base/os/process.hpp>
#include <promtact/netns/namespace.hpp>

namespace promtact::sandbox {

/// One thread at a time, which need not be the one that started it.
class Sandbox {
  public:
    /// `input`, if given, becomes the program's standard input. A program that inherits ours
    /// (options.input is empty) gets our terminal once it reads from it or changes its modes, in a
    /// call of exit_code(). Until then, Ctrl-C reaches us instead. options.before_exec runs first,
    /// outside the PID namespace. Errors: those of Process::start()
    /// `inside` runs last, in the process that becomes the program, and returns 0 or an errno. It
    /// may only make async-signal-safe calls.
    static Result<Sandbox> start(
        const netns::Namespace& where, process::Options options, int input = -1,
        const std::function<int()>& inside = {});
    Sandbox(Sandbox&&) noexcept = default;
    ~Sandbox() { kill(); }

    /// The program's exit code, or 128 + n after signal n. Empty while it runs.
    std::optional<int> exit_code(std::chrono::milliseconds wait = {});
    /// Whether exit_code() has given the program our terminal.
    [[nodiscard]] bool has_terminal() const { return has_terminal_; }
    /// The /proc of its PID namespace, as a path of the host. Requires: it runs
    [[nodiscard]] std::filesystem::path proc() const {
        return std::filesystem::path("/proc") / std::to_string(keeper_.pid()) / "root" / "proc";
    }
    /// SIGKILL. Returns once every process is gone, so that files and ports are free again.
    void kill();
    /// Returns once SIGKILL is pending for every process, without waiting for any to end.
    void send_kill();
    /// The same for any signal.
    void send_signal(int signal);
    /// Signals the program's process group, as a terminal would. A process that does not catch
    /// `signal` gets SIGINT instead, which is the only one on which Python unwinds.
    void interrupt(int signal);
    /// SIGSTOP. Returns true once the kernel has reported every process as stopped.
    bool pause();
    /// SIGCONT.
    void resume();

  private:
    Sandbox(process::Process keeper, UniqueFd control, bool terminal) noexcept
        : keeper_(std::move(keeper)), control_(std::move(control)), terminal_(terminal) {}

    void offer_terminal();
    /// Whether the program's process group has stopped to use the terminal. `program` is its pid in
    /// our namespace.
    [[nodiscard]] bool awaits_terminal(int program) const;

    process::Process keeper_;
    UniqueFd control_;
    bool terminal_; // we have been in its foreground, and return there
    bool offers_terminal_ = false;
    bool has_terminal_ = false;
};

/// Options for a user's command: our standard streams and terminal.
process::Options foreground(std::vector<std::string> argv);

/// "exited with code 3" or "was killed by signal 11".
std::string describe_exit(int code);

/// The last few kilobytes of a file; empty if it cannot be read.
std::string log_tail(const std::filesystem::path& file);

} // namespace promtact::sandbox
