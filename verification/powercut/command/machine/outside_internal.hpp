// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files outside {data}. Commands write them to an overlay, and no crash loses them: a crash state
// has them as they were at its moment.
#pragma once

#include <atomic>
#include <mutex>

#include <promtact/durability/runner.hpp>
#include <promtact/sandbox/overlay.hpp>

#include "machine/checker_files_internal.hpp"

namespace promtact::durability {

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
    /// A check has changed these paths of `view`. Returns those for which it wants a sample.
    std::vector<std::string> note_check(
        const std::set<std::string>& changed, const sandbox::Layer& before,
        const sandbox::Overlay& view);
    void note_sample(CheckSample sample);
    void note_opened(const std::vector<std::string>& paths);
    void note_unprotected(const std::set<std::string>& places);
    /// A check failed, but perhaps on files outside that never existed together with its disk.
    void note_undecided();
    /// Adds its warnings; false after note_undecided(). Later checks add to logs and to nothing
    /// else.
    bool close(Report& report);
    /// Writes the checker's files to the host. Call it once, when no command runs any more.
    void deliver(const RunOptions& options, Report& report);

  private:
    [[nodiscard]] bool is_scratch(const std::filesystem::path& path) const;
    [[nodiscard]] bool belongs_to_program(const std::filesystem::path& path, bool log) const;
    bool note_text(
        const std::string& path, const sandbox::Layer& before, std::string_view after,
        CheckerFile& file) const;
    void keep_within_memory();
    std::map<std::string, sandbox::Delivery> deliveries(std::vector<std::string>& discarded) const;

    const Plan& plan_;
    std::string checker_; // its words
    timespec began_{};
    std::mutex mutex_;                // guards the rest
    std::set<std::string> written_{}; // by the setup, the writer or the command
    sandbox::Layer directories_{};    // those among them
    std::set<std::string> used_{};    // those that a check has opened or changed
    std::map<std::string, CheckerFile> files_{};
    std::vector<CheckSample> samples_{};
    std::uint64_t bytes_ = 0; // of the last versions
    std::uint64_t part_bytes_ = 0;
    bool files_dropped_ = false;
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

/// The overlay of one station or rig. The recorder's thread shares it with the owner's.
class Outside {
  public:
    Outside(const sandbox::OverlayOptions& options, OutsideLedger& ledger)
        : ledger_(ledger), bytes_max_(options.bytes_max), overlay_(options) {}

    /// Starts a history. See sandbox::Overlay::show().
    Result<void> boot(sandbox::Layer files, const std::function<Result<void>()>& prepare);
    /// A command starts, after the previous one has ended.
    void start(bool checker);
    /// Call it after files() or end(), if a check has ended by itself. The ledger may want `disk`.
    void offer_sample(
        const std::function<Result<posix::Image>()>& disk, const std::string& lines,
        std::uint64_t run);
    /// For posix::RecordOptions::before_operation.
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
    void watch_files();
    std::vector<std::string> take_opened();

    OutsideLedger& ledger_;
    std::uint64_t bytes_max_;
    std::atomic<std::chrono::nanoseconds> delay_{};
    std::mutex mutex_; // guards the rest
    sandbox::Overlay overlay_;
    bool running_ = false;
    bool checker_ = false;
    std::set<std::string> changed_{};           // by the running command
    sandbox::Layer before_{};                   // the latest check
    std::vector<std::string> unsampled_{};      // its files that may be logs
    UniqueFd opens_{};                          // inotify
    std::multimap<int, std::string> watched_{}; // by watch, or -1 if none could be set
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

} // namespace promtact::durability
