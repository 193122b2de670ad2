// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include "zones_internal.hpp"

namespace promtact::lin::detail {
namespace {

/// Each stage returns false after it has recorded a conflict.
class ZoneTest {
  public:
    explicit ZoneTest(Problem& problem)
        : problem_(problem), steps_(problem.steps), uses_(problem.values.size()),
          next_read_(steps_.size(), none), placed_(steps_.size(), false) {}

    Zones run() && {
        find_writers();
        require_observed_writers();
        if (!link_observers() || !build_blocks() || !order_blocks()) return std::move(zones_);
        zones_.linearizable = !ambiguous_ && !problem_.has_mismatches;
        if (zones_.linearizable) return std::move(zones_);
        std::erase_if(zones_.blocks, [](const Block& block) { return block.head == none; });
        zones_.block_of.assign(steps_.size(), none);
        for (Index i = 0; i < zones_.blocks.size(); ++i)
            zones_.block_of[zones_.blocks[i].head] = i;
        return std::move(zones_);
    }

  private:
    struct Use {
        Index writers = 0; // the initial state counts as one
        Index writer = none;
        Index first_read = none; // continues in next_read_
        Index swap = none;       // that replaces the value
    };

    [[nodiscard]] bool is_unique(Value value) const {
        return value != none && uses_[value].writers == 1;
    }
    bool refute(std::vector<Index> conflict) {
        std::erase(conflict, none);
        zones_.conflict = std::move(conflict);
        return false;
    }

    void find_writers() {
        uses_[problem_.initial].writers = 1;
        for (Index i = 0; i < steps_.size(); ++i) {
            if (steps_[i].makes == none) continue;
            ++uses_[steps_[i].makes].writers;
            uses_[steps_[i].makes].writer = i;
        }
    }

    void require_observed_writers() {
        for (const Step& step : steps_) {
            for (Value value = step.required ? step.needs() : none; is_unique(value);) {
                const Index writer = uses_[value].writer;
                if (writer == none || steps_[writer].required) break;
                steps_[writer].required = true;
                value = steps_[writer].needs();
            }
        }
    }

    bool link_observers() {
        for (Index i = 0; i < steps_.size(); ++i) {
            if (!steps_[i].required || steps_[i].needs() == none) continue;
            Use& use = uses_[steps_[i].needs()];
            if (use.writers == 0) return refute({i});
            if (use.writers > 1) {
                ambiguous_ = true;
            } else if (steps_[i].action == Action::read) {
                next_read_[i] = std::exchange(use.first_read, i);
            } else if (const Index other = std::exchange(use.swap, i); other != none) {
                return refute({other, i});
            }
        }
        return true;
    }

    /// Adds step `index`, which must take effect after step `after`.
    bool place(Block& block, Index index, Index after) {
        const Step& step = steps_[index];
        if (after != none && step.end < steps_[after].begin) return refute({index, after});
        placed_[index] = true;
        if (step.end < block.first_end) {
            block.first_end = step.end;
            block.ends_first = index;
        }
        if (step.begin > block.last_begin) {
            block.last_begin = step.begin;
            block.begins_last = index;
        }
        return true;
    }

    bool add_chain(Block block, Value value) {
        while (is_unique(value)) {
            const Use& use = uses_[value];
            const Index before_reads = block.begins_last;
            for (Index read = use.first_read; read != none; read = next_read_[read])
                if (!place(block, read, before_reads)) return false;
            if (use.swap == none) break;
            if (!place(block, use.swap, block.begins_last)) return false;
            value = steps_[use.swap].makes;
        }
        zones_.blocks.push_back(block);
        return true;
    }

    bool build_blocks() {
        if (!add_chain({.first_end = 0}, problem_.initial)) return false;
        for (Index i = 0; i < steps_.size(); ++i) {
            const Step& step = steps_[i];
            if (!step.required || step.action == Action::mismatch || is_unique(step.needs()))
                continue;
            Block block{.head = i};
            if (!place(block, i, none) || !add_chain(block, step.makes)) return false;
        }
        // No chain reaches swaps that depend on each other in a cycle.
        for (Index i = 0; i < steps_.size(); ++i) {
            if (steps_[i].required && steps_[i].needs() != none && !placed_[i])
                return refute({i, uses_[steps_[i].needs()].writer});
        }
        return true;
    }

    /// If "must precede" has a cycle, it has one of two blocks.
    bool order_blocks() {
        std::vector<Block>& blocks = zones_.blocks;
        std::sort(blocks.begin(), blocks.end(), [](const Block& a, const Block& b) {
            return std::pair(a.first_end, a.head) < std::pair(b.first_end, b.head);
        });
        std::vector<Index> latest(blocks.size(), 0); // the greatest last_begin of each prefix
        for (Index i = 1; i < blocks.size(); ++i) {
            const Block& block = blocks[i];
            latest[i] = block.last_begin > blocks[latest[i - 1]].last_begin ? i : latest[i - 1];
            // Never empty: the block of the initial value precedes all others.
            const auto predecessors_end =
                std::partition_point(blocks.begin() + 1, blocks.begin() + i, [&](const Block& one) {
                    return one.first_end < block.last_begin;
                });
            const auto count = static_cast<std::size_t>(predecessors_end - blocks.begin());
            const Block& other = blocks[latest[count - 1]];
            if (block.first_end < other.last_begin) {
                return refute(
                    {other.ends_first, block.begins_last, block.ends_first, other.begins_last});
            }
        }
        return true;
    }

    const Problem& problem_;
    std::vector<Step>& steps_;
    std::vector<Use> uses_; // by value
    std::vector<Index> next_read_;
    std::vector<bool> placed_;
    bool ambiguous_ = false; // an observed value has several writers
    Zones zones_{};
};

} // namespace

Zones test_zones(Problem& problem) {
    if (problem.has_appends) return {};
    return ZoneTest(problem).run();
}

} // namespace promtact::lin::detail
