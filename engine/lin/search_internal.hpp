// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Depth-first search for a linearization of one key. README.md explains its reductions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "dead_ends_internal.hpp"
#include "value_lists_internal.hpp"
#include "zones_internal.hpp"

namespace promtact::lin::detail {

/// In the units of CheckOptions: states bound the memory, looks the time.
struct Work {
    std::uint64_t states = 0;
    std::uint64_t looks = 0;
};

/// Counts the work of all searches of one check.
class Meter {
  public:
    /// Lifetime: `give_up` outlives the meter.
    explicit Meter(const std::function<bool()>& give_up) : give_up_(give_up) {}

    /// The limit that allows `more` work from now on.
    [[nodiscard]] Work after(Work more) const noexcept {
        return {spent.states + more.states, spent.looks + more.looks};
    }
    bool reached(Work limit) {
        constexpr std::uint64_t ask_every = 1'000'000; // looks
        if (spent.looks >= ask_at_ && give_up_ && !gave_up_) {
            ask_at_ = spent.looks + ask_every;
            gave_up_ = give_up_();
        }
        return gave_up_ || spent.states > limit.states || spent.looks > limit.looks;
    }

    Work spent{};

  private:
    const std::function<bool()>& give_up_;
    std::uint64_t ask_at_ = 0;
    bool gave_up_ = false;
};

/// Which move a search tries first. It changes the time that a search takes, not its verdict.
enum class Guide : std::uint8_t {
    deadline,   // the block that is due first
    invocation, // needs no backtracking if the store applies requests as they arrive
    completion, // likewise if it applies them just before it replies
};

class Search {
  public:
    /// `zones` may be empty. Then the search also follows orders that strand a later read.
    /// Lifetime: `meter` outlives the search.
    Search(Problem problem, Zones zones, Meter& meter, Guide guide = Guide::deadline);

    /// After budget_exhausted, another call continues the search.
    Verdict run(Work limit);
    /// Looks for a legal order only. When stuck, it undoes many moves without trying their
    /// alternatives, so a failure proves nothing. Do not call run() afterwards.
    bool probe(Work limit);

    [[nodiscard]] const Problem& problem() const noexcept { return problem_; }
    [[nodiscard]] const Zones& zones() const noexcept { return zones_; }
    /// The step with the latest completion that the search has come up against.
    [[nodiscard]] Index frontier() const noexcept { return frontier_; }

  private:
    /// Interchangeable optional steps. They are taken in order of invocation.
    struct Pool {
        Index first = 0; // in pooled_
        Index size = 0;
        Index used = 0;
        Index next_writer = none; // the next pool that makes the same value
    };
    /// The kinds of move from a state, in the order in which they are tried.
    enum class Stage : std::uint8_t { fresh, leading, required, wanted, any_optional, closed };
    /// A state on the current path.
    struct Level {
        Time clock = 0;    // the latest `begin` on the path; kept only in a relaxed problem
        Index step = none; // that led here
        Index pool = none; // of that step, if it is optional
        Value value = absent;
        Index urgent = none;   // the remaining required step that ends first
        Index first_block = 0; // the first that has not started
        Index cursor = none;   // position within the stage
        Index shortages = 0;   // where this level's part of shortages_ begins
        Index stranded = none; // a step that needs `value` before it can be written again
        Value aim = none;      // with appends: what the next read in the guide's order returned
        bool strands_several = false;
        Stage stage = Stage::fresh;
    };
    using Rank = std::pair<Time, Index>;

    void build_value_lists();
    void build_pools();
    [[nodiscard]] const Step& step(Index index) const { return problem_.steps[index]; }
    [[nodiscard]] Index sentinel() const { return static_cast<Index>(problem_.steps.size()); }
    template <class Visit>
    void for_enabled(const Level& level, Visit visit);
    Value apply(const Step& next, Value before);
    [[nodiscard]] Fingerprint fingerprint(const Level& level) const;

    bool advance();
    Index survey(Level& level);
    bool is_known_dead_end(const Level& level);
    bool strands_a_read(const Level& level);
    void find_stranded(Level& level);
    [[nodiscard]] bool loses_value(const Level& level, Index next) const;
    [[nodiscard]] Index leader(const Level& level) const;
    Value find_aim(const Level& level);
    bool approaches_aim(const Level& level, const Step& next);
    bool leader_fits(const Level& level);
    bool take_towards_aim(Level& level);
    [[nodiscard]] bool may_start_block(const Level& level, Index head) const;
    Rank rank(const Level& level, Index index);
    bool take_required(Level& level);
    bool any_change_may_help(const Level& level);
    bool take_wanted(Level& level, bool leader_only);
    bool take_any_optional(Level& level);
    bool take_from_pool(const Level& level, Index pool);

    void set_taken(Index index, bool taken);
    void push(Index index, Index pool, Value after);
    void pop();

    Problem problem_;
    Zones zones_;
    Meter& meter_;
    Guide guide_;
    bool patient_ = false; // a leader that does not fit waits until the guide's order makes it fit
    std::vector<Link> links_;     // the remaining required steps, as a ring through sentinel()
    ValueLists needers_{};        // those that need each value, by `end`
    ValueLists makers_{};         // those that make it, by `begin`
    std::vector<Index> by_end_{}; // the required steps, if a guide needs them
    std::vector<bool> taken_;
    Fingerprint taken_hash_{};
    std::vector<Index> pooled_{};
    std::vector<Pool> pools_{};         // by the `begin` of their first step
    std::vector<Index> first_writer_{}; // by value: a pool
    std::vector<Value> wanted_{};       // scratch space of take_wanted()
    std::vector<Level> path_{};
    std::vector<Shortage> shortages_{}; // that the failures below each level depended on
    DeadEnds dead_ends_{};
    Index frontier_ = none;
};

} // namespace promtact::lin::detail
