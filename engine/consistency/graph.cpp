// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>
#include <vector>

#include "graph_internal.hpp"

namespace promtact::consistency::detail {
namespace {

/// Tarjan's algorithm without recursion, because a path may have a million nodes.
class ComponentSearch {
  public:
    ComponentSearch(const Graph& graph, Kinds kinds, Rule rule)
        : graph_(graph), kinds_(kinds), rule_(rule), number_(2 * std::size_t{graph.nodes()}, no_id),
          component_(number_.size(), no_id) {}

    void start_at(Id root) {
        if (number_[root] == no_id) enter(root);
        while (!path_.empty()) {
            Frame& frame = path_.back();
            const std::span<const Arc> arcs = graph_.arcs(frame.state / 2);
            if (frame.next == arcs.size()) {
                leave();
                continue;
            }
            const Id state = follow(frame.state, arcs[frame.next++], kinds_, rule_);
            if (state == no_id || component_[state] != no_id) continue;
            if (number_[state] == no_id) {
                enter(state);
            } else {
                frame.low = std::min(frame.low, number_[state]);
            }
        }
    }

    std::vector<Id> take() { return std::move(component_); }

  private:
    struct Frame {
        Id state = 0;
        Id low = 0;
        Id next = 0; // arc
    };

    void enter(Id state) {
        number_[state] = entered_;
        path_.push_back({state, entered_++});
        open_.push_back(state);
    }

    void leave() {
        const Frame frame = path_.back();
        path_.pop_back();
        if (frame.low != number_[frame.state]) {
            path_.back().low = std::min(path_.back().low, frame.low);
            return;
        }
        for (; component_[frame.state] == no_id; open_.pop_back())
            component_[open_.back()] = components_;
        ++components_;
    }

    const Graph& graph_;
    Kinds kinds_;
    Rule rule_;
    std::vector<Id> number_;
    std::vector<Id> component_;
    std::vector<Frame> path_{};
    std::vector<Id> open_{};
    Id entered_ = 0;
    Id components_ = 0;
};

} // namespace

Graph::Graph(EdgeList list)
    : transactions_(list.transactions), first_(std::size_t{list.nodes} + 1),
      arcs_(list.edges.size()) {
    for (const Edge& edge : list.edges)
        ++first_[edge.from];
    for (Id node = 0; node < list.nodes; ++node)
        first_[node + 1] += first_[node];
    for (; !list.edges.empty(); list.edges.pop_back())
        arcs_[--first_[list.edges.back().from]] = list.edges.back().arc;
}

std::vector<Id> Graph::components(Kinds kinds, Rule rule) const {
    ComponentSearch search(*this, kinds, rule);
    // Starting with the last transaction numbers the components roughly by time, which lets a
    // search for a path stop early.
    for (Id node = transactions_; node-- > 0;)
        search.start_at(2 * node);
    for (Id node = transactions_; node < nodes(); ++node)
        search.start_at(2 * node);
    return search.take();
}

std::vector<Id> Graph::keep_cycles() {
    std::vector<Id> component = components(ww | wr | rw | order, Rule::any);
    Id kept = 0;
    for (Id node = 0; node < nodes(); ++node) {
        const std::span<const Arc> all = arcs(node);
        first_[node] = kept;
        for (const Arc& arc : all) {
            if (component[2 * std::size_t{node}] == component[2 * std::size_t{arc.to}])
                arcs_[kept++] = arc;
        }
    }
    first_.back() = kept;
    arcs_.resize(kept);
    return component;
}

} // namespace promtact::consistency::detail
