// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The test of one crash, on the model and on a real file system alike.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "executor_internal.hpp"
#include "rig_internal.hpp"

namespace promtact::powercut {

/// A recording of the writer ends at this line, unless `load` asks for more than a second.
inline constexpr std::uint64_t recorded_lines_max = 10'000;
/// How long a restarted writer runs.
Enough few_lines(const Plan& plan);
/// Longer than any run under sampled cuts, in which the writer may have failed late.
Enough longest_run(const Plan& plan);

/// How a crash state is put to the test.
enum class Check : std::uint8_t {
    checker,
    restart, // the writer runs on it first, and has to recover by itself
};

/// The result of a check, and what its first command did to the files.
struct Checked {
    Outcome outcome{};
    crash_model::Recording recording{};
    OutsideHistory outside{};
};

/// A disk as a crash has left it. `run` is the writer's {run}, and `lines` are acknowledged.
class Trial {
  public:
    virtual ~Trial() = default;

    /// Does the program survive? `enough` ends a restarted writer.
    Result<Outcome> test(Check check, std::uint64_t run, std::string lines, const Enough& enough);

    virtual Result<Outcome> run_checker(std::uint64_t run, const std::string& lines) = 0;
    /// Adds the writer's lines, and then reboots without losing anything.
    virtual Result<Outcome>
    run_writer(std::uint64_t run, std::string& lines, const Enough& enough) = 0;
    virtual Result<crash_model::Image> files() = 0;
    /// Writes the disk and the files outside as of the crash, and names that disk in `plan`.
    virtual Result<void> save(Plan& plan, const std::filesystem::path& directory) = 0;
    /// The latest output of a command.
    [[nodiscard]] virtual std::filesystem::path log(Role role) const = 0;
};

/// On a state of the model.
class ModelTrial final : public Trial {
  public:
    ModelTrial(Executor& executor, crash_model::Image disk, sandbox::Layer outside)
        : executor_(executor), disk_(std::move(disk)), outside_(std::move(outside)) {}

    Result<Outcome> run_checker(std::uint64_t run, const std::string& lines) override;
    Result<Outcome>
    run_writer(std::uint64_t run, std::string& lines, const Enough& enough) override;
    Result<crash_model::Image> files() override { return disk_; }
    Result<void> save(Plan& plan, const std::filesystem::path& directory) override;
    [[nodiscard]] std::filesystem::path log(Role role) const override {
        return executor_.log(role);
    }

    std::optional<Checked> first{}; // of the commands that have run

  private:
    Executor& executor_;
    crash_model::Image disk_;
    sandbox::Layer outside_;
};

/// On a real file system.
class RealTrial final : public Trial {
  public:
    RealTrial(Rig& rig, const Plan& plan, const RunOptions& options)
        : rig_(rig), plan_(plan), options_(options) {}

    /// The setup or the checker. A cut of the power ends it, and is no failure.
    Result<Outcome> run(Role role, std::uint64_t run, const std::string& lines);
    Result<Outcome> run_checker(std::uint64_t run, const std::string& lines) override;
    Result<Outcome>
    run_writer(std::uint64_t run, std::string& lines, const Enough& enough) override;
    Result<crash_model::Image> files() override;
    Result<void> save(Plan& plan, const std::filesystem::path& directory) override;
    [[nodiscard]] std::filesystem::path log(Role role) const override {
        return log_of(name_of(role));
    }

  private:
    Result<Outcome> outcome_of(Role role, std::optional<int> code);

    Rig& rig_;
    const Plan& plan_;
    const RunOptions& options_;
};

/// Of a command that has failed. An empty `code` means a timeout.
std::string symptom_of(Role role, std::optional<int> code, std::chrono::nanoseconds timeout);

} // namespace promtact::powercut
