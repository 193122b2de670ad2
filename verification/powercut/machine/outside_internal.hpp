// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files outside {data}. Commands write them to an overlay, and no crash loses them: a crash state
// has them as they were at its moment.
#pragma once

#include <atomic>
#include <mutex>

#include <promtact/powercut/runner.hpp>
#include <promtact/sandbox/overlay.hpp>

#include "check_changes_internal.hpp"
#include "file_uses_internal.hpp"
#include "file_watch_internal.hpp"

namespace promtact::powercut {

/// Where layers have the files of the plan's root.
inline const std::string root_graft = "/run/promtact-powercut/root";

/// Whether every boot starts without this file.
bool is_volatile(const std::string& path);

/// Who wrote which file outside, in a whole run. Threads may share it.
class OutsideLedger {
  public:
    explicit OutsideLedger(const Plan& plan);

    /// The setup, the writer or the command has changed these paths, and left `layer`.
    void note_program(const std::set<std::string>& changed, const sandbox::Layer& layer);
    /// A check has changed these paths of `view`. Returns an index if it wants a sample of it.
    std::optional<std::size_t> note_check(
        const std::set<std::string>& changed, const sandbox::Layer& before,
        const sandbox::Overlay& view, bool finished);
    void note_sample(std::size_t index, CheckSample sample);
    void note_opened(const FileEvents& opens);
    void note_unprotected(const std::set<std::string>& places);
    /// A check failed, but perhaps on files outside that never existed together with its disk.
    void note_undecided();
    /// Adds its warnings; false after note_undecided(). Later checks replace no earlier report.
    bool close(Report& report);
    /// Writes the checker's files to the host. Call it once, when no command runs any more.
    void deliver(const RunOptions& options, Report& report);

  private:
    [[nodiscard]] bool is_scratch(const std::filesystem::path& path) const;
    [[nodiscard]] bool belongs_to_program(const std::filesystem::path& path, bool log) const;
    [[nodiscard]] bool depends_on_program(
        const CheckChanges& check, const std::string& path, const FileUses& uses) const;
    [[nodiscard]] bool is_store(const std::string& directory) const;
    [[nodiscard]] bool wants_sample(const CheckChanges& check) const;
    [[nodiscard]] sandbox::Layer common_files() const;
    [[nodiscard]] bool ran_alone() const;
    void separate(CheckChanges& check, const FileUses& uses, sandbox::Deliveries& recovery) const;

    const Plan& plan_;
    std::string checker_;                 // its words
    std::mutex mutex_;                    // guards the rest
    std::set<std::string> written_{};     // by the setup, the writer or the command
    std::set<std::string> directories_{}; // those among them
    std::set<std::string> used_{};        // those that a check has opened or changed
    CheckJournal journal_;
    std::vector<CheckSample> samples_{};
    std::set<std::string> sampled_{}; // the paths to which a sample adds content
    bool closed_ = false;
    std::set<std::string> unprotected_{};
    bool undecided_ = false;
};

/// The files outside at each crash point of a recording.
struct OutsideHistory {
    sandbox::LayerHistory layers{};
    std::vector<std::pair<std::uint64_t, std::uint64_t>> unsure{}; // first and last points

    [[nodiscard]] bool is_sure(std::uint64_t point) const;
};

/// What a check did to the files that it found.
struct CheckEvents {
    FileEvents first{}; // among reads and writes
    FileEvents reads{}; // only after Outside::only_observe()
};

/// The overlay of one executor or rig. The recorder's thread shares it with the owner's.
class Outside {
  public:
    Outside(const sandbox::OverlayOptions& options, OutsideLedger& ledger)
        : ledger_(ledger), bytes_max_(options.bytes_max), overlay_(options) {}

    /// Starts a history. See sandbox::Overlay::show().
    Result<void> boot(sandbox::Layer files, const std::function<Result<void>()>& prepare);
    /// A command starts, after the previous one has ended.
    void start(bool checker);
    /// It has ended with this code. Without one, or without this call, it counts as killed.
    void note_exit(std::optional<int> code);
    /// Later checks are watched more closely, and the ledger does not get their changes.
    void only_observe();
    /// Of the latest check. Call it after files() or end().
    CheckEvents events();
    /// Call it after files() or end(), if a check has ended by itself. The ledger may want `disk`.
    void offer_sample(
        const std::function<Result<crash_model::Image>()>& disk, const std::string& lines,
        std::uint64_t run);
    /// For crash_model::RecordOptions::before_operation.
    void before_operation(std::uint64_t index);
    /// A clock for timeouts, which leaves out the time spent there.
    [[nodiscard]] std::chrono::steady_clock::time_point now() const {
        return std::chrono::steady_clock::now() - delay_.load();
    }
    /// Requires: no command runs. Errors: out_of_range at the memory limit
    Result<sandbox::Layer> files();
    /// The same holds here.
    Result<OutsideHistory> end();

  private:
    sandbox::LayerScan scan(bool thorough, std::uint64_t point);
    void settle();
    void settle_check();

    OutsideLedger& ledger_;
    std::uint64_t bytes_max_;
    std::atomic<std::chrono::nanoseconds> delay_{};
    std::mutex mutex_; // guards the rest
    sandbox::Overlay overlay_;
    bool running_ = false;
    bool checker_ = false;
    bool finished_ = false;
    bool observes_ = false;
    std::set<std::string> changed_{};        // by the running command
    sandbox::Layer before_{};                // the latest check
    std::optional<std::size_t> unsampled_{}; // its index, if the ledger wants a sample
    FileWatch opens_{IN_OPEN};
    FileWatch firsts_{read_events | write_events};
    FileWatch reads_{read_events};
    CheckEvents events_{};
    OutsideHistory history_{};
    std::uint64_t next_point_ = 0;  // the first that follows the latest operation
    std::uint64_t compared_at_ = 0; // the point of the latest thorough scan
    std::optional<Error> error_{};
};

/// Writes outside.layer into a failure's directory, unless `files` is empty.
Result<void>
save_outside(const Plan& plan, sandbox::Layer files, const std::filesystem::path& directory);
/// Errors: format; those of reading the file
Result<sandbox::Layer> load_outside(const Plan& plan, const std::filesystem::path& directory);

} // namespace promtact::powercut
