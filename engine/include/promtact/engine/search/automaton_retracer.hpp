// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A path of a search taken once more, by nodes that are never copied and remember nothing of the
// search: what it finds does not hang on the search being right.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <promtact/engine/search/automaton_table.hpp>

namespace promtact::engine {

/// Takes a path with the nodes themselves. Lifetime: members outlive it
template <Automaton A, History<A> H>
class AutomatonRetracer {
  public:
    AutomatonRetracer(const Membership& members, const std::vector<A>& nodes, const H& history)
        : members_(members), nodes_(nodes), history_(history) {
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            collect(n);
    }
    [[nodiscard]] std::span<const A> nodes() const noexcept { return nodes_; }
    void walk(std::span<const ExploredAction> path) {
        for (const ExploredAction& action : path) {
            const std::uint32_t at = members_.index(action.node);
            if (at == Membership::unknown || !happen(at, action)) {
                retrace_.astray = "the action \"" + std::string(to_string(action.kind)) +
                                  "\" of node " + std::to_string(action.node.value()) +
                                  " cannot be taken there";
                return;
            }
            if (retrace_.verdict != Verdict::pass) return;
        }
    }
    Retrace finish(const std::string& thrown, std::span<const ExploredAction> path) {
        end_retrace(retrace_, thrown, path);
        return std::move(retrace_);
    }

  private:
    bool happen(std::size_t at, const ExploredAction& action) {
        A& node = nodes_[at];
        const A before = node;
        switch (action.kind) {
        case ActionKind::deliver: {
            const auto message = sent_.find(action.message);
            if (message == sent_.end()) return false;
            node.deliver(message->second);
            break;
        }
        case ActionKind::tick:
            node.tick();
            break;
        case ActionKind::timeout:
            if (!node.expire()) return false;
            break;
        case ActionKind::command:
            if (!node.command()) return false;
            break;
        case ActionKind::crash:
            node.restart();
            break;
        case ActionKind::copy:
        case ActionKind::lose:
        case ActionKind::restart:
            return false;
        }
        collect(at);
        look(at, before);
        note(action);
        return true;
    }
    void collect(std::size_t at) {
        nodes_[at].drain(outbox_);
        for (Message& message : outbox_.messages()) {
            const Digest128 digest = AutomatonTable<A>::digest(nodes_[at], message);
            sent_.emplace(digest, std::move(message));
        }
        outbox_.clear();
    }
    void look(std::size_t at, const A& before) {
        std::vector<const A*> nodes;
        nodes.reserve(nodes_.size());
        for (const A& node : nodes_)
            nodes.push_back(&node);
        if (auto found = history_.look(nodes, at, before)) note_broken(retrace_, *std::move(found));
    }
    void note(const ExploredAction& action) {
        TraceHash state;
        std::vector<NodeWords> words;
        for (std::size_t n = 0; n < nodes_.size(); ++n) {
            const Digest128 one = nodes_[n].fingerprint();
            state.add<2>({{one.low, one.high}});
            words.push_back(
                {.id = members_.id(static_cast<std::uint32_t>(n)), .words = nodes_[n].describe()});
        }
        retrace_.places.push_back({action, state.value(), std::move(words)});
    }

    using Message = typename A::Message;
    const Membership& members_;
    std::vector<A> nodes_;
    H history_;
    std::map<Digest128, Message> sent_{};
    Outbox<Message> outbox_{};
    Retrace retrace_{};
};

} // namespace promtact::engine
