// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The order in which a search tries crash states: each group once before any group twice.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include <promtact/posix/candidates.hpp>

#include "explore/io_errors_internal.hpp"
#include "trial/subject_internal.hpp"

namespace promtact::durability {

/// Everything that needs another recording comes after the groups of the first.
inline constexpr std::uint8_t later_rank = 7;
/// With default limits, a pass needs every task up to this rank.
inline constexpr std::uint8_t essential_rank = later_rank + 2;

/// One crash state of one recording.
struct Member {
    const Scenario* scenario = nullptr;
    posix::Candidate candidate{};
};

/// Crash states that are alike. `members` is a sample of them that starts with the earliest.
struct Group {
    std::vector<Member> members{};
    std::uint64_t total = 0;
    std::uint64_t damage = 0;
    std::uint64_t position = 0; // among the groups of its recording
    std::uint32_t taken = 0;
    std::uint8_t rank = 0;
    std::uint32_t order = 0; // within its rank
    bool queued = false;
    bool classic = false;       // a kind of state that even the smallest budget includes
    std::uint32_t failures = 0; // a second one shows that assuming a repair has not helped
    bool checked = false;       // a member was, rather than taken and skipped
};
using Groups = std::map<std::uint64_t, Group>;

/// Keeps at most `sample_max` members of each group, and only those in the subject's focus.
Groups groups_of(const Subject& subject, const Scenario& scenario, std::uint64_t sample_max);

/// What a worker does next: a trial of `member`, or else a run of the writer with `fault` or
/// `error`.
struct Task {
    Member member{};
    Check check = Check::checker;
    posix::SyncFault fault{};
    std::uint64_t number = 0; // in the order of take()
    Group* group = nullptr;   // null unless the member stands for it
    bool brief = false;       // the run with the fault adds no groups
    ErrorToInject error{};
    std::uint64_t reads_to_fail = 0; // at most, in restarts like this task's
};

/// Not thread-safe.
class Schedule {
  public:
    explicit Schedule(std::uint64_t seed) : seed_(seed) {}

    void add(Groups&& groups);
    /// Lower ranks come first.
    void add(const Task& task, std::uint8_t rank);
    /// Before everything else.
    void add_first(const Task& task);
    /// Syncs to fail, by their number in the recording. The first few are essential; the others
    /// take turns with the states.
    void add_failed_syncs(const std::vector<std::uint64_t>& syncs);
    /// From now on, the remaining syncs come before any state that is not essential.
    void prefer_failed_syncs() noexcept { prefers_syncs_ = true; }
    [[nodiscard]] bool has_syncs_to_fail() const noexcept { return !syncs_.empty(); }
    /// Drops what has not been taken. The groups still count.
    void drop_waiting();
    std::optional<Task> take();
    /// Whether the next task is the first that fails a sync.
    [[nodiscard]] bool begins_failed_syncs() const;
    /// Whether every group and every other task has been taken once, up to that rank.
    [[nodiscard]] bool tried_once(std::uint8_t rank = UINT8_MAX) const;
    /// Whether each likely kind of damage has been taken once.
    [[nodiscard]] bool tried_the_urgent() const;
    void count(StateCounts& counts) const;

  private:
    struct Turn {
        std::uint32_t round = 0;
        std::uint8_t rank = 0;
        std::uint32_t order = 0;
        std::uint64_t group_size = 0;
        std::uint64_t arrival = 0;

        friend auto operator<=>(const Turn&, const Turn&) = default;
    };

    void enqueue(Group& group);
    void advance_classics();

    std::uint64_t seed_;
    std::uint64_t arrivals_ = 0;
    std::uint64_t taken_ = 0;
    Groups groups_{};
    std::map<Turn, Task> queue_{};
    std::deque<Task> syncs_{};
    std::uint64_t since_sync_ = 0; // tasks
    bool prefers_syncs_ = false;
    bool failed_a_sync_ = false;
};

} // namespace promtact::durability
