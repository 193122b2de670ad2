// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Groups the states that SIGKILL leaves after single stores to a mapping. A value that is replaced
// before the next call, such as a flag that marks an update, is in no other recording.
#include <algorithm>
#include <bit>
#include <map>

#include <promtact/crash_model/hash.hpp>

#include "tasks_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;

// Empty if the page was written back as it was.
std::optional<crash_model::Extent>
first_changed_byte(const crash_model::Op& op, const crash_model::Tree& before) {
    const crash_model::Content& content = before[op.inode].content;
    if (op.offset >= content.size()) return std::nullopt;
    std::string old(std::min(op.length, content.size() - op.offset), '\0');
    content.read(op.offset, old);
    const auto at = static_cast<std::size_t>(
        std::mismatch(old.begin(), old.end(), op.data.begin()).first - old.begin());
    if (at == old.size()) return std::nullopt;
    return crash_model::Extent{op.offset + at, 1, &op.data[at]};
}

class StoreKills {
  public:
    explicit StoreKills(const Scenario& scenario) : scenario_(scenario) {}

    std::vector<Group> groups() && {
        for (Index index = 0; index < model_.size();) {
            if (model_.op(index).mapped) {
                index = add_until_next_call(index);
            } else {
                tree_.apply(model_.op(index++));
            }
        }
        return std::move(groups_);
    }

  private:
    // Returns the index of that call.
    Index add_until_next_call(Index index) {
        std::vector<std::pair<Index, crash_model::Extent>> changes;
        for (; index < model_.size() && model_.op(index).mapped; tree_.apply(model_.op(index++))) {
            if (!std::ranges::binary_search(model_.recording().store_points, index + 1)) continue;
            if (const auto byte = first_changed_byte(model_.op(index), tree_))
                changes.emplace_back(index, *byte);
        }
        const std::uint64_t next = model_.facts(std::min(index, model_.size() - 1)).site;
        for (std::size_t number = 0; number + 1 < changes.size(); ++number) {
            const auto& [store, byte] = changes[number];
            const bool replaced = !tree_[model_.op(store).inode].content.holds(byte);
            // The first and the last stores keep the books, and those between them copy.
            const std::size_t from_end = changes.size() - 1 - number;
            const std::uint64_t place = crash_model::mixed(
                {number < from_end, std::uint64_t{std::bit_floor(std::min(number, from_end))}});
            add(store, replaced, crash_model::mixed({next, place}));
        }
        return index;
    }

    void add(Index store, bool replaced, std::uint64_t situation) {
        constexpr std::size_t sample_max = 64;
        const Lane lane{scenario_.phase_at(store + 1), Work::window};
        const std::uint64_t site =
            crash_model::mixed({model_.facts(store).site, replaced, sample_max});
        const std::uint64_t key =
            crash_model::mixed({site, situation, static_cast<std::uint64_t>(lane.phase)});
        const auto [place, fresh] = places_.try_emplace(key, groups_.size());
        if (fresh) {
            const std::uint64_t rank = crash_model::Classified::ordinary + (replaced ? 0U : 2U);
            groups_.push_back({lane, key, site, replaced ? key : site, rank, 0, &model_, store});
        }
        Group& group = groups_[place->second];
        if (++group.total <= sample_max) group.tasks.emplace_back(State{&scenario_, {store + 1}});
    }

    const Scenario& scenario_;
    const crash_model::Model& model_ = scenario_.model;
    crash_model::Tree tree_ = model_.recording().start.tree;
    std::vector<Group> groups_{};
    std::map<std::uint64_t, std::size_t> places_{}; // there, by key
};

} // namespace

bool stores_may_matter(const crash_model::Model& model, const FirstRun& first) {
    std::set<std::string> discarded = first.discarded;
    if (first.reopening) {
        const crash_model::Recording& restart = first.reopening->model.recording();
        for (const crash_model::Inode inode : restart.read)
            discarded.erase(restart.start.tree.path_of(inode));
    }
    return std::ranges::any_of(model.recording().ops, [&](const crash_model::Op& op) {
        return op.mapped && !discarded.contains(model.end().path_of(op.inode));
    });
}

std::vector<Group> kills_at_stores_of(const Scenario& scenario) {
    PROMTACT_ASSERT(scenario.model.first_error() == crash_model::never);
    return StoreKills(scenario).groups();
}

} // namespace promtact::powercut
