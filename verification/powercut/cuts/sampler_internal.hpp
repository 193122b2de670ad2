// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sampled cuts on real file systems: the current disk, the commands that run on
// it, and whose fault it is when one of them fails.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include <promtact/block/file_changes.hpp>
#include <promtact/powercut/runner.hpp>

#include "session_internal.hpp"
#include "trial/trial_internal.hpp"

namespace promtact::powercut {

/// The latest thing done to the program on this disk that may explain a failure.
enum class Suspect : std::uint8_t { none, sigkill, power_cut };

struct CutRecord {
    Failure facts{};
    Result<block::FileTree> view = block::FileTree{}; // what the program saw at the cut
    std::size_t acknowledged_bytes = 0;
    sandbox::Layer outside{};
};

/// What the writer took from its start to its first line.
struct StartCost {
    block::Counters requests{};
    std::chrono::nanoseconds time{};
};

/// Used by one thread.
class Sampler {
  public:
    explicit Sampler(Session& shared) : session(shared) {}

    Rig& rig() { return *rig_; }
    block::Volume& volume() { return rig_->volume(); }
    Writer& writer() { return *writer_; }
    /// True once waiting for a command has become pointless.
    bool over() { return !volume().powered() || options.interrupted(); }
    block::Counters requests_since(const block::Counters& before);

    /// Replaces the disk with a saved one, or with a new one that the setup has prepared.
    Step open_disk(block::FileSystem kind, const std::filesystem::path& image);
    Step new_disk(block::FileSystem kind);
    void close_disk();
    /// Reboots and loses nothing.
    Step restart_cleanly();

    /// On the current disk, with all lines that were acknowledged there.
    Result<Outcome> run_command(Role role);
    RealTrial trial() { return {*rig_, plan, options}; }
    /// Blames the checker unless it succeeds or the power fails.
    Step check();

    Step launch_writer();
    /// Returns once the writer has acknowledged something, or the power has failed.
    Step await_first_line();
    Step start_writer();
    /// Call this while the disk has power or holds its requests: a line printed later may stand
    /// for a discarded write.
    Step take_lines_and_kill();
    Step write_for(std::chrono::nanoseconds time);

    /// An empty `code` means a timeout.
    Step blame(Role role, std::optional<int> code);
    /// Ends what still runs. The failure's output is still to be read.
    void stop(const Step& ending);

    Session& session;
    const Plan& plan = session.plan;
    const RunOptions& options = session.options;
    Report& report = session.report;
    std::uint64_t run = 0; // the writer's latest {run}
    StartCost last_start{};
    /// The checker accepts a disk as the setup leaves it, so it can check a store's creation.
    bool accepts_unused_disk = false;

    std::set<std::string> changed_paths{}; // by the cuts of a failure; diagnose() finds them

    // About the current disk:
    Suspect suspect = Suspect::none;
    std::optional<CutRecord> last_cut{};
    std::optional<CutRecord> unchecked_cut{}; // the one before it; the volume has pinned its image

  private:
    Step still_valid();
    void note_memory();
    void note_failure(std::string_view role);

    std::optional<Rig> rig_{};
    std::optional<Writer> writer_{};
    block::Counters requests_at_launch_{};
    std::chrono::steady_clock::time_point launched_{};
};

/// Runs the checker on an unused disk, after a run that lost nothing, and after one that lost
/// everything. Sets `first_start` to the cost of the writer's start on an unused disk.
Step run_controls(Sampler& sampler, StartCost& first_start);
/// Makes the plan's cuts and checks them.
Step run_cuts(Sampler& sampler, const StartCost& first_start);
/// Adds to the report of a saved failure what its cuts changed, and which of them did the harm.
/// Replaces the sampler's disk.
void diagnose(Sampler& sampler);

} // namespace promtact::powercut
