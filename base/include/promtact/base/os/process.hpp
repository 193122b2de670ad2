// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Starts, signals and waits for other programs. No shell is involved, and a signal never reaches
// an unrelated process that has reused the pid.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::process {

/// What to start. The program gets its own process group, default signal handling, and no
/// descriptors other than the standard three and `keep`.
struct Options {
    std::vector<std::string> argv{};
    std::string program{};                  // default argv[0]; without a slash, looked up in PATH
    std::vector<std::string> environment{}; // NAME=value; overrides inherited variables
    bool inherit_environment = true;
    std::filesystem::path directory{};         // working directory; default ours
    std::filesystem::path input = "/dev/null"; // empty: our standard input
    std::filesystem::path log{};               // stdout and stderr are appended here; default ours
    int out = -1;                              // descriptor for stdout; overrides `log`
    int err = -1;                              // descriptor for stderr; overrides `log`
    std::vector<int> keep{};                   // inherited under the same numbers
    std::vector<int> namespaces{};             // joined with setns(2), in this order
    /// False: the kernel kills the program when the THREAD that started it ends. True: it runs in
    /// its own session and outlives us after Process::release().
    bool detached = false;
    /// Runs in the child just before exec and returns 0 or an errno. If the caller has other
    /// threads, it may only make async-signal-safe calls.
    std::function<int()> before_exec{};
    /// A child that has not reached exec by then is killed.
    std::chrono::milliseconds start_timeout = std::chrono::minutes(10);
};

/// How a process ended.
struct Exit {
    int code = -1; // 128 + n after signal n; -1 for an attached process, whose status is not ours
    std::chrono::microseconds cpu{}; // user plus system time
};

/// What a running process has consumed.
struct Usage {
    std::uint64_t resident_bytes = 0;
    std::chrono::milliseconds cpu{};
};

/// A running or finished program. Destroying a started process kills its process group and reaps
/// it; destroying an attached one leaves it running. Not thread-safe.
class Process {
  public:
    /// Returns once the program has been executed.
    /// Errors: not_found, denied and others, naming the step that failed; timeout.
    /// Requires: !options.argv.empty()
    static Result<Process> start(const Options& options);
    /// Finds a process from its identity(), typically read from a pid file.
    /// Errors: not_found if it has ended; invalid_argument if the text is not an identity.
    static Result<Process> attach(std::string_view identity);

    Process(Process&& other) noexcept;
    Process& operator=(Process&& other) noexcept;
    ~Process();

    [[nodiscard]] int pid() const noexcept { return pid_; }
    /// One line with the pid, start time and boot id. Together they are never reused.
    Result<std::string> identity() const;
    /// Errors: not_found if the process has ended.
    Result<Usage> usage() const;
    /// Does nothing if the process has ended. Errors: denied.
    Result<void> signal(int number);
    /// Empty if the process is still running after `timeout`. May be called repeatedly.
    std::optional<Exit> wait(std::chrono::milliseconds timeout);
    [[nodiscard]] bool running() { return !wait({}); }
    /// Sends SIGKILL, to the whole group of a started process, and waits.
    Exit kill();
    /// Sends SIGTERM (resuming a paused process), then SIGKILL after `grace`.
    Exit terminate(std::chrono::milliseconds grace);
    /// Stops the destructor from killing the process.
    void release() noexcept { owned_ = false; }

  private:
    Process(int pid, bool child);

    int pid_;
    UniqueFd pidfd_;
    bool child_;
    bool owned_;
    std::optional<Exit> exit_{};
};

/// Bounds for run().
struct Limits {
    std::chrono::milliseconds timeout{60'000};
    std::size_t output_max = std::size_t{16} << 20; // stdout plus stderr
    /// If set, receives stdout as it arrives and Output::out stays empty.
    std::function<void(std::string_view)> on_output{};
};

/// The result of run().
struct Output {
    int exit_code = 0; // 128 + n after signal n
    std::string out{};
    std::string err{};
    std::chrono::microseconds cpu{};
};

/// Runs a program to its end, capturing stdout and stderr unless `out` or `err` is set.
/// Errors: those of start(); timeout or out_of_range at a limit, after killing the process group.
Result<Output> run(Options options, const Limits& limits = {});

/// The absolute path of the executable that start() would run. Errors: not_found.
Result<std::filesystem::path> find_program(const std::string& name);

/// The path of the running executable.
std::filesystem::path this_program();

} // namespace promtact::process
