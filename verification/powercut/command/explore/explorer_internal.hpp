// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks crash states on several stations at once, and records the runs that follow from them.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>

#include <promtact/posix/cause.hpp>

#include "explain/accepted_internal.hpp"
#include "explore/schedule_internal.hpp"
#include "explore/search_rules_internal.hpp"

namespace promtact::durability {

/// Its methods are called by one thread.
class Explorer {
  public:
    /// Starts from the first recording, and from faults at each kind of sync in it.
    Explorer(const Subject& subject, const Scenario& first, const Enough& enough);

    /// Returns at the first failure, when nothing is left, or when `done` says so. `done` is called
    /// by one worker at a time, and may use the queries below.
    Result<std::optional<Lead>> run(std::span<Station> stations, const std::function<bool()>& done);
    [[nodiscard]] std::uint64_t checked() const noexcept { return counts_.checked; }
    [[nodiscard]] Coverage coverage(std::chrono::nanoseconds elapsed = {}) const {
        return {
            checked(),
            elapsed,
            schedule_.tried_the_urgent(),
            schedule_.tried_once(essential_rank),
            schedule_.tried_once(),
            schedule_.has_syncs_to_fail(),
            failed_syncs_.size()};
    }
    void prefer_failed_syncs() { schedule_.prefer_failed_syncs(); }

    /// Replaces the remaining work with up to `runs` I/O errors, and one failed sync of each kind
    /// unless the search has had those. Without `cuts`, a later crash loses nothing else.
    void turn_to_errors(const std::set<posix::Inode>& read, std::uint64_t runs, bool cuts);
    /// Injects no further error like this one.
    void skip_errors_like(const posix::Model& model, posix::Index error);

    enum class Scope : std::uint8_t { everywhere, call_stack, scenario };
    /// Goes on as if the cause had been repaired within the scope, so that it hides no other.
    /// With `exact`, it assumes the least repair that would do, and only within those limits.
    void assume_repaired(
        const Scenario& scenario, const posix::Cause& cause, Scope scope,
        std::optional<Limits> exact);
    /// The crash without the losses that were assumed repaired. Empty if it is in a known window.
    [[nodiscard]] std::optional<posix::Crash>
    without_known_causes(const Scenario& scenario, posix::Crash crash) const;
    [[nodiscard]] StateCounts counts() const;

  private:
    void add_faults(const posix::Model& model);
    void work(Station& station, const std::function<bool()>& done);
    Result<void> perform(Station& station, const Task& task);
    Result<void> check_state(Station& station, const Task& task);
    Result<void> run_with_fault(Station& station, const Task& task);
    Result<void> schedule_failed_reads(Station& station, const Task& task);
    Result<void> start_with_failed_read(Station& station, const Task& task);
    Result<void>
    check_error(Station& station, const Task& task, Scenario scenario, bool restart_failed);
    void schedule_restart(const Task& task);
    void follow_up(const Task& task, const posix::Crash& crash, Checked checked);
    const Scenario& add(const Task& task, Scenario scenario);

    const Subject& subject_;
    const Scenario& first_;
    Enough enough_;
    std::set<std::uint64_t> repaired_{};  // changes only while no worker runs
    std::set<std::uint64_t> witnesses_{}; // likewise; the sites of repaired orderings
    std::set<Limits> limits_{};           // likewise; those of all repairs
    bool cuts_after_errors_ = true;       // likewise

    std::mutex mutex_; // guards the rest
    std::condition_variable changed_;
    Schedule schedule_;
    std::deque<Scenario> scenarios_{};
    std::set<std::uint64_t> seen_{}; // states, damage that a writer has met, and recoveries
    std::set<std::uint64_t> failed_syncs_{};
    StateCounts counts_{};
    std::uint64_t recoveries_ = 0;
    std::uint64_t early_restarts_ = 0;
    std::set<std::uint64_t> in_flight_{};   // tasks
    std::map<std::uint64_t, Lead> leads_{}; // by task, so that the workers' speed does not matter
    std::optional<Error> error_{};
};

} // namespace promtact::durability
