// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One modelled disk, and the means to run the plan's commands on it.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include <promtact/netns/fabric.hpp>
#include <promtact/powercut/runner.hpp>
#include <promtact/sandbox/machine.hpp>
#include <promtact/sandbox/sandbox.hpp>

#include "machine/commands_internal.hpp"

namespace promtact::powercut {

/// A running writer and the complete lines that it has printed.
class Writer {
  public:
    Writer(sandbox::Sandbox sandbox, UniqueFd output)
        : sandbox_(std::move(sandbox)), output_(std::move(output)) {}

    /// Collects lines until `done`, the timeout, the writer's exit or 8 MiB of output.
    void collect(std::chrono::nanoseconds timeout, const std::function<bool()>& done);
    [[nodiscard]] std::string_view lines() const {
        return std::string_view(text_).substr(0, text_.rfind('\n') + 1);
    }
    [[nodiscard]] std::optional<int> exit_code() const { return exit_code_; }
    void pause() { sandbox_.pause(); }
    /// Also releases the disk, once the writer can no longer act on its answers.
    void kill(block::Volume& volume);

  private:
    void drain();

    sandbox::Sandbox sandbox_;
    UniqueFd output_;
    std::string text_{};
    std::optional<int> exit_code_{};
};

/// Mounts the tmpfs that holds the disk's mount point, the logs and {acks}, in a private namespace.
Result<void> prepare_work_directory();
/// Each start of the command replaces its log.
std::filesystem::path log_of(std::string_view role);
/// Sets the failure's output to the end of its command's log.
void read_output(Failure& failure, std::size_t lines_max);

class Rig {
  public:
    /// Requires: prepare_work_directory(); only one rig at a time
    static Result<Rig> create(
        const Plan& plan, OutsideLedger& ledger, block::FileSystem kind,
        const std::filesystem::path& image = {});

    [[nodiscard]] block::Volume& volume() noexcept { return volume_; }
    [[nodiscard]] block::FileSystem kind() const noexcept { return kind_; }

    /// Later commands get a new boot id, /run, /dev/shm and IPC namespace. Each command gets a new
    /// network in any case.
    void reboot() { machine_.reset(); }
    /// The same, after the disk got a new image. Requires: no command runs
    Result<void> reboot_after_cut();
    /// The files outside {data} that belong to that image.
    [[nodiscard]] const sandbox::Layer& outside_at_cut() const noexcept { return outside_at_cut_; }
    /// Replaces them, and reboots with them.
    void restore_outside(const sandbox::Layer& files);
    /// As the next command will find them. Requires: no command runs
    Result<sandbox::Layer> outside();
    /// Withdraws a trigger that has not fired.
    void disarm() { volume_.arm({.count = UINT32_MAX}); }
    Result<Writer> start_writer(std::uint64_t run);
    /// Runs a command with the acknowledged lines as its input. Empty if it was stopped, by the
    /// timeout or by `stop`.
    Result<std::optional<int>>
    run_to_end(Role role, std::uint64_t run, const std::function<bool()>& stop);
    /// Sets the cut's changes to the differences between `view` and the files now.
    Result<void> compare_files(const block::FileTree& view, Failure& cut) const;
    /// Whether the file system has too little space left to blame a program for failing.
    [[nodiscard]] bool nearly_full() const;

    std::chrono::nanoseconds timeout;
    std::string acknowledged{}; // whole lines, from every run on this disk
    /// Runs in each command just before exec, like the `inside` function of a sandbox.
    std::function<int()> before_exec{};

  private:
    Rig(const Plan& plan, netns::Fabric fabric, block::FileSystem kind, block::Volume volume,
        BootImage base)
        : timeout(plan.timeout), plan_(plan), fabric_(std::move(fabric)), kind_(kind),
          volume_(std::move(volume)), base_(std::move(base)) {}
    Result<sandbox::Sandbox> start(Role role, std::uint64_t run, int out);

    const Plan& plan_;
    netns::Fabric fabric_;
    bool network_used_ = false;
    block::FileSystem kind_;
    block::Volume volume_;
    BootImage base_;
    std::optional<sandbox::Machine> machine_{};
    sandbox::Layer outside_at_cut_{};
    bool restores_outside_ = false; // at the next boot
};

} // namespace promtact::powercut
