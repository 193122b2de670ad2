// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The order of a search. ../../README.md explains it.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/powercut/finding.hpp>

#include "io_errors_internal.hpp"

namespace promtact::powercut {

struct Scenario;

/// The checker runs on a crash state.
struct State {
    const Scenario* scenario = nullptr;
    crash_model::Candidate candidate{};
};
/// The writer runs on it too.
struct Restart {
    State state{};
};
/// A recorded run is repeated with SIGKILL or an error.
struct Fault {
    const Scenario* base = nullptr;
    crash_model::SyncFault sync{};
    ErrorToInject error{};
    bool stacks = false;              // reading them takes longer than the run
    std::uint64_t stepped_stores = 0; // instead of a fault; see RecordOptions
    bool patient = false;             // see Executor
};
/// The checker runs on a part of the stores to mappings that came between two calls.
struct SomeStores {
    const Scenario* scenario = nullptr;
    crash_model::Index from = 0; // their write-backs
    crash_model::Index to = 0;
};
using Task = std::variant<State, Restart, Fault, SomeStores>;

/// The kinds of damage.
enum class Work : std::uint8_t {
    missing_sync, // a state loses what an acknowledgement, a sync or a rename has overtaken
    window,       // it loses nothing
    tear,
    reordering,
    restart, // on a state that has lost nothing
    damaged_restart,
    kill, // at a sync, with a restart in the same boot
    full_disk,
    failed_sync,
    failed_call,
};

/// A cell of the table of shares.
struct Lane {
    Phase phase{};
    Work work{};
    Hazard history = Hazard::kill; // of the error that came before a state

    [[nodiscard]] bool checks_states() const { return work <= Work::reordering; }
    [[nodiscard]] bool injects_errors() const { return work >= Work::full_disk; }
    [[nodiscard]] Hazard hazard() const;
    [[nodiscard]] std::uint64_t share() const;
    friend auto operator<=>(const Lane&, const Lane&) = default;
};

/// What a task is the first of in its lane.
enum class Depth : std::uint8_t { call_site, kind, group, repeat };

/// Tasks that are alike. `tasks` is a sample of them that starts with the earliest.
struct Group {
    Lane lane{};
    std::uint64_t key = 0;                     // equal ones merge
    std::uint64_t site = 0;                    // a call stack, and the kind of file
    std::uint64_t kind = 0;                    // that, and what happens to the call
    std::uint64_t rank = 0;                    // the lower, the likelier to fail
    std::uint64_t total = 0;                   // among equal ranks, the rarest is first
    const crash_model::Model* model = nullptr; // with `op`, names the call
    crash_model::Index op = crash_model::never;
    std::vector<Task> tasks{};
    /// The tasks of a long run are slow. Each takes this part of Schedule::allowance.
    std::uint64_t cost = 0;

    Depth depth{}; // of its first task; `kind` in a new group puts it behind the call sites
    std::uint32_t taken = 0;
    std::uint32_t failures = 0;        // a second one shows that assuming a repair has not helped
    bool checked = false;              // a task was, rather than taken and skipped
    std::uint32_t repeats_checked = 0; // further faults that fired
};

/// Each lane gets its share of the tasks, and no group is repeated while another waits. Not
/// thread-safe.
class Schedule {
  public:
    struct Turn {
        Task task{};
        Group* group = nullptr;
        std::uint64_t number = 0; // ascending
        bool repeat = false;      // the group has had a turn before
    };
    /// Whether the budget has room for such a task. Requires: if so, also at a lesser depth
    using Allows = std::function<bool(Lane, Depth)>;

    /// Once each for crash states, for failed opens and reads, and for the other faults. A group
    /// that it cannot pay for is not reached.
    static constexpr std::uint64_t allowance = 1'000'000;

    explicit Schedule(std::uint64_t seed) : seed_(seed) {}

    void add(std::vector<Group> groups);
    std::optional<Turn> take(const Allows& allows);
    [[nodiscard]] const std::map<std::uint64_t, Group>& groups() const { return groups_; }

  private:
    struct Queue {
        std::multimap<std::array<std::uint64_t, 5>, Group*> waiting{};
        std::map<std::uint64_t, std::uint64_t> groups_of_kind{};
        std::map<std::uint64_t, std::uint64_t> kinds_of_site{};
        std::uint64_t spent = 0;
    };

    std::uint64_t& allowance_for(const Group& group);

    std::uint64_t seed_;
    std::array<std::uint64_t, 3> allowances_{allowance, allowance, allowance};
    std::uint64_t taken_ = 0;
    std::map<std::uint64_t, Group> groups_{};
    std::map<Lane, Queue> lanes_{};
    std::map<std::pair<Work, std::uint64_t>, Phase> first_phase_{}; // of each kind
};

} // namespace promtact::powercut
