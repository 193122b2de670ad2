// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Each transaction becomes two events, its snapshot and its commit. The search sorts the events,
// separates the writers that overlap, and sorts again. After a cycle it jumps back to the latest
// choice on that cycle. Components can run one after the other, so each is searched alone.
#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "write_order_internal.hpp"

namespace promtact::consistency::detail {
namespace {

class EventOrder {
  public:
    /// `nodes` is a component in ascending order.
    EventOrder(
        const Graph& graph, std::span<const Transaction> transactions, const std::vector<Id>& nodes)
        : nodes_(nodes), before_(2 * nodes.size()) {
        for (const Id node : nodes) {
            const Id own = snapshot_of(node);
            for (const Arc& arc : graph.arcs(node)) {
                const bool to_commit = (arc.kind & (rw | rw_link)) != 0;
                before_[snapshot_of(arc.to) + (to_commit ? 1 : 0)].push_back(
                    {own + (arc.kind == rw ? 0 : 1)});
            }
            size_ += 2 + graph.arcs(node).size();
            if (node < graph.transactions()) commits_.push_back(own + 1);
        }
        for (Id snapshot = 0; snapshot < before_.size(); snapshot += 2)
            before_[snapshot + 1].push_back({snapshot});
        // The order of completion is nearly that of the commits, so few choices are needed.
        std::ranges::stable_sort(commits_, {}, [&](Id event) {
            const Call& call = transactions[nodes[event / 2]].call;
            return call.outcome == Outcome::ok ? call.end : call.begin;
        });
    }

    WriteOrder search(std::span<UnreadAppend> appends, std::uint64_t& steps_left) {
        while (steps_left >= size_ + choices_.size()) {
            steps_left -= size_ + choices_.size();
            std::set<Id> culprits;
            if (sort_events(culprits)) {
                if (!separate_overlaps(appends)) return {};
            } else if (!jump_back(std::move(culprits))) {
                return {Verdict::violation, refuted_.first, refuted_.second};
            }
        }
        return {Verdict::budget_exhausted};
    }

  private:
    struct Constraint {
        Id event = 0;      // that comes earlier
        Id choice = no_id; // that added it
    };
    /// `first` commits before `second` takes its snapshot.
    struct Choice {
        UnreadAppend first{};
        UnreadAppend second{};
        bool reversed = false;
        std::set<Id> reasons{}; // the earlier choices that ruled out the other order
    };

    [[nodiscard]] Id snapshot_of(Id node) const {
        return 2 * static_cast<Id>(std::ranges::lower_bound(nodes_, node) - nodes_.begin());
    }

    void choose(Choice choice) {
        before_[snapshot_of(choice.second.transaction)].push_back(
            {snapshot_of(choice.first.transaction) + 1, size_of(choices_)});
        choices_.push_back(std::move(choice));
    }

    Choice undo() {
        Choice choice = std::move(choices_.back());
        choices_.pop_back();
        before_[snapshot_of(choice.second.transaction)].pop_back();
        return choice;
    }

    /// Places each event as late as the commits allow. On a cycle, gives the choices on it.
    bool sort_events(std::set<Id>& culprits) {
        constexpr Id open = no_id - 1;
        position_.assign(before_.size(), no_id);
        Id placed = 0;
        std::vector<std::pair<Id, Id>> path; // an event, and how many of its constraints were taken
        for (const Id commit : commits_) {
            if (position_[commit] == no_id) path.emplace_back(commit, 0);
            while (!path.empty()) {
                const Id event = path.back().first;
                position_[event] = open;
                if (path.back().second == before_[event].size()) {
                    position_[event] = placed++;
                    path.pop_back();
                    continue;
                }
                const Id earlier = before_[event][path.back().second++].event;
                if (position_[earlier] == no_id) path.emplace_back(earlier, 0);
                if (position_[earlier] != open) continue;
                for (bool closed = false; !closed; path.pop_back()) {
                    culprits.insert(before_[path.back().first][path.back().second - 1].choice);
                    closed = path.back().first == earlier;
                }
                culprits.erase(no_id);
                return false;
            }
        }
        return true;
    }

    /// Whether any two writers of a key overlapped.
    bool separate_overlaps(std::span<UnreadAppend> appends) {
        std::ranges::sort(appends, {}, [&](const UnreadAppend& one) {
            return std::pair(one.key, position_[snapshot_of(one.transaction) + 1]);
        });
        const std::size_t known = choices_.size();
        for (std::size_t i = 1; i < appends.size(); ++i) {
            const Id commit = position_[snapshot_of(appends[i - 1].transaction) + 1];
            const Id snapshot = position_[snapshot_of(appends[i].transaction)];
            if (appends[i - 1].key == appends[i].key && snapshot < commit)
                choose({appends[i - 1], appends[i]});
        }
        return choices_.size() > known;
    }

    /// Reverses the latest culprit that has an untried order. False if there is none.
    bool jump_back(std::set<Id> culprits) {
        while (!culprits.empty()) {
            const Id latest = *culprits.rbegin();
            culprits.erase(latest);
            while (choices_.size() > latest + 1)
                undo();
            Choice choice = undo();
            if (!choice.reversed) {
                choose({choice.second, choice.first, true, std::move(culprits)});
                return true;
            }
            culprits.merge(choice.reasons);
            refuted_ = std::move(choice);
        }
        return false;
    }

    const std::vector<Id>& nodes_;
    std::vector<std::vector<Constraint>> before_; // by event
    std::vector<Id> commits_{};
    std::vector<Id> position_{}; // by event
    std::vector<Choice> choices_{};
    Choice refuted_{};
    std::uint64_t size_ = 0;
};

} // namespace

WriteOrder order_unread_appends(
    const Graph& graph, const std::vector<Id>& component, std::span<const Transaction> transactions,
    std::vector<UnreadAppend> appends, std::uint64_t steps_max) {
    const auto component_of = [&](Id node) { return component[2 * std::size_t{node}]; };
    const auto group_of = [&](const UnreadAppend& one) {
        return std::pair(component_of(one.transaction), one.key);
    };
    std::ranges::stable_sort(appends, {}, group_of);
    struct Contest {
        std::vector<UnreadAppend> appends{};
        std::vector<Id> nodes{};
    };
    std::map<Id, Contest> contests; // by component
    for (std::size_t i = 0; i < appends.size(); ++i) {
        const auto group = group_of(appends[i]);
        if ((i > 0 && group_of(appends[i - 1]) == group) ||
            (i + 1 < appends.size() && group_of(appends[i + 1]) == group)) {
            contests[group.first].appends.push_back(appends[i]);
        }
    }
    for (Id node = 0; node < graph.nodes(); ++node) {
        const auto contest = contests.find(component_of(node));
        if (contest != contests.end()) contest->second.nodes.push_back(node);
    }
    for (auto& [id, contest] : contests) {
        const WriteOrder result =
            EventOrder(graph, transactions, contest.nodes).search(contest.appends, steps_max);
        if (result.verdict != Verdict::pass) return result;
    }
    return {};
}

} // namespace promtact::consistency::detail
