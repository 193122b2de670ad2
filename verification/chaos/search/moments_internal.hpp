// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the runs have shown: how fast the cluster reacts, and the moments at which to begin a fault.
#pragma once

#include <set>

#include <promtact/search/search.hpp>

#include "kinds_internal.hpp"
#include "outcomes_internal.hpp"

namespace promtact::chaos {

/// Levels below this one end before the cluster reacts.
inline constexpr std::size_t first_long_level = 2;
inline constexpr std::size_t last_level = 5;

struct Pace {
    std::uint64_t reaction_ns = 0; // from the loss of a leader to its successor
    std::uint64_t recovery_ns = 0; // from the start of a node until it serves
    std::uint64_t run_ns = 0;      // of the file

    /// 1/8, 1/2, 2, 4, 8 and 16 reactions. The last is at least half of the file's run.
    [[nodiscard]] std::uint64_t length_ns(std::size_t level) const {
        if (level < first_long_level) return reaction_ns / (level == 0 ? 8 : 2);
        return std::max(reaction_ns << (level - 1), level == last_level ? run_ns / 2 : 0);
    }
};

class PaceMeter {
  public:
    explicit PaceMeter(std::uint64_t run_ns) : run_ns_(run_ns) {}

    void learn(const Report& report);
    /// What has not been seen counts as a tenth of the file's run.
    [[nodiscard]] Pace pace() const;
    [[nodiscard]] bool measured() const { return !reactions_.empty(); }

  private:
    std::uint64_t run_ns_;
    std::vector<std::uint64_t> reactions_{};
    std::vector<std::uint64_t> recoveries_{};
};

/// A fault that leads to an event.
struct Prelude {
    FaultChoice fault{};
    bool ended = false; // before the event came
    friend bool operator==(const Prelude&, const Prelude&) = default;
};

/// How an event comes about in one position.
struct Occasion {
    std::optional<std::uint64_t> period_ns{}; // set if it needs no fault
    std::uint64_t value_bytes = 0;            // the smallest drawn size under which it needs none
    std::vector<Prelude> preludes{};
};

struct Moment {
    std::size_t id = 0;
    std::string name{};          // "rename `snap/db`"; empty unless it was observed
    std::optional<Trigger> on{}; // unset: any time. `begin` and `end` are the prelude's
    std::map<std::size_t, Occasion> positions{};
    std::uint64_t sightings = 0; // by run and node. What has only 1 may have a random name
    bool in_bursts = false;      // one operation may make the call several times
    bool at_startup = true;      // it has only followed the start of its node
};

/// All that the runs have shown. Lifetime: the arguments outlive it
class Observations {
  public:
    /// Begins with the moments that every cluster has.
    Observations(
        const Plan& plan, const std::vector<Kind>& kinds, const std::vector<Position>& positions);

    /// `outcomes` has one for each item. Returns how many events have now been seen twice.
    std::uint64_t learn(
        const std::vector<Item>& items, std::span<const ItemOutcome> outcomes, const Report& report,
        std::uint64_t value_bytes);
    /// Sets SearchReport::rotated, replaced and removed.
    void add_files_to(SearchReport& report) const;

    std::map<std::string, Moment> moments{};
    bool traced = false;                                    // so calls can be held
    std::map<std::size_t, std::set<std::uint16_t>> ports{}; // by group
    /// By procedure: the shortest time that each of its steps has taken.
    std::map<std::string, std::vector<std::uint64_t>> steps_ns{};

  private:
    Moment& moment(const std::string& key, std::optional<Trigger> on);
    void note_steps(const Report& report);
    void note_misses(const std::vector<Item>& items, std::span<const ItemOutcome> outcomes);
    [[nodiscard]] std::optional<Prelude> prelude_of(
        const SeenEvent& event, const std::vector<Item>& items,
        std::span<const ItemOutcome> outcomes, const Report& report) const;

    const Plan& plan_;
    const std::vector<Kind>& kinds_;
    const std::vector<Position>& positions_;
};

} // namespace promtact::chaos
