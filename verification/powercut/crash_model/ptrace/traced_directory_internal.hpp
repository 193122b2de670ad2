// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The recorder that needs no privilege. Programs work in a real directory, and seccomp and ptrace
// report their calls. It also keeps them from changing the host by accident.
#pragma once

#include <memory>

#include <promtact/base/os/process.hpp>
#include <promtact/crash_model/mount.hpp>

#include "overlay_internal.hpp"

namespace promtact::crash_model {

/// A call that was made to fail, because it would have reached the host or escaped the recording.
struct RefusedCall {
    std::string what{};
    std::string remedy{};
    bool decisive = false; // the program may go on, but not as it does under FUSE
};

/// How a command has ended.
struct TracedRun {
    std::optional<int> code{}; // empty if it was stopped
    std::vector<RefusedCall> refused{};
    bool missed_error = false; // RecordOptions::error was meant for a page of a mapping
    bool idle_mapping = false; // a writable one showed no change, but a store may have been undone
    bool used_overlay = false; // without Tracing::lookups, that has ended the command
};

/// The frequent calls at which a command stops.
struct Tracing {
    bool reads = false;  // otherwise Recording::read is incomplete
    bool lookups = true; // may be left out while the overlay is empty, until it is needed
};

/// What may have happened to files in the work directory that are not recorded.
enum class PrivateChanges : std::uint8_t { none, by_calls, by_stores };

/// Used by one thread at a time. Members without a comment are like those of Mount.
class TracedDirectory {
  public:
    /// The tree appears as `work`/disk. Programs may also write elsewhere in `work`, and below
    /// `shared`. Their other changes go to overlay(). Requires: all paths are canonical. Errors:
    /// unsupported, naming what is missing
    static Result<TracedDirectory> create(const std::string& work, std::vector<std::string> shared);
    TracedDirectory(TracedDirectory&& other) noexcept;
    TracedDirectory& operator=(TracedDirectory&&) = delete;
    ~TracedDirectory();

    void begin(Image start, const RecordOptions& options);
    void await_test();
    /// Runs a command until it ends, the recording does, or `stop` says so.
    /// Errors: those of starting it, and of writing the tree
    Result<TracedRun>
    run(const process::Options& command, Tracing tracing, const std::function<bool()>& stop);
    /// Errors: also unsupported, if the directory differs from the recording
    Result<Recording> end();
    /// Since the previous call. RecordOptions::before_operation may call it.
    PrivateChanges take_private_changes();

    /// Use it between commands, or from RecordOptions::before_operation.
    traced::Overlay& overlay() noexcept;

    bool test_said_done();
    [[nodiscard]] int output() const noexcept;
    [[nodiscard]] Status status() const noexcept;
    /// Includes the time for comparing mapped files.
    [[nodiscard]] std::chrono::nanoseconds stack_delay() const noexcept;
    [[nodiscard]] std::set<Difference> differences() const;
    void add(Call call, std::string_view line);
    std::string lines();

  private:
    struct State;
    explicit TracedDirectory(std::unique_ptr<State> state) noexcept;
    std::unique_ptr<State> state_;
};

} // namespace promtact::crash_model
