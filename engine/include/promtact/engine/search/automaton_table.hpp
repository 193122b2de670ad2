// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every state that a node was found in, with what it answers to every message that has reached it:
// worked out once by the real node, then looked up.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/choice.h>
#include <promtact/engine/adapter_errors.hpp>
#include <promtact/engine/automaton.hpp>
#include <promtact/engine/search/explore_types.hpp>
#include <promtact/engine/search/id_map.hpp>

namespace promtact::engine {

/// What happens to a node: a message of that number arrives, or something else.
struct Input {
    ActionKind kind = ActionKind::deliver;
    std::uint8_t node = 0; // its place among the nodes
    std::uint32_t message = 0;
    friend bool operator==(const Input&, const Input&) = default;
};

/// States, places, messages and what leads from one to the other, by numbers from 0 in the order of
/// their discovery. Nothing is ever forgotten.
template <Automaton A>
class AutomatonTable {
  public:
    using Message = typename A::Message;

    /// A message that somebody sends because of an input.
    struct Sending {
        std::uint32_t message = 0;
        Input cause{};
    };
    /// From one place of a node to another.
    struct Move {
        Input input{};
        std::uint32_t place = 0;           // where it leads
        std::vector<std::uint32_t> sent{}; // by the input
        std::vector<Sending> more{}; // that the node sends there for nothing, and did not here
    };
    /// A node in some state, with all messages that have ever reached it and may still matter.
    struct Place {
        std::uint32_t state = 0;
        std::uint8_t node = 0;
        bool heard = false;                 // spoken is known
        bool tried = false;                 // moves are known
        std::vector<std::uint32_t> inbox{}; // rising
        /// What it sends without being changed by that. As messages are never lost for good, it can
        /// be taken as sent.
        std::vector<Sending> spoken{};
        std::vector<Move> moves{}; // that change it
    };

    explicit AutomatonTable(const Membership& members) : members_(members) {}

    /// The place of a node that nothing has reached, and what it sends at once.
    std::uint32_t start(std::uint8_t node, A automaton, std::vector<std::uint32_t>& sent) {
        collect(node, automaton, sent);
        return place(node, state(automaton), {});
    }
    /// Lifetime of both: as long as the table
    const std::vector<Move>& moves(std::uint32_t number) {
        PROMTACT_ASSERT(number < places_.size());
        Place& here = places_[number];
        if (!here.tried) find_moves(here);
        return here.moves;
    }
    const std::vector<Sending>& spoken(std::uint32_t number) {
        PROMTACT_ASSERT(number < places_.size());
        Place& here = places_[number];
        if (!here.heard) find_spoken(here);
        return here.spoken;
    }
    /// What the second place sends for nothing, and the first does not.
    std::vector<Sending> more(std::uint32_t before, std::uint32_t after) {
        const std::vector<Sending>& old = spoken(before);
        std::vector<Sending> all = spoken(after);
        std::erase_if(all, [&old](const Sending& one) { return contains(old, one.message); });
        return all;
    }
    struct Put {
        std::uint32_t place = 0;
        bool more = false; // there is something that it sends for nothing only now
    };
    /// The place of the same node when the message is there, too.
    Put put(std::uint32_t number, std::uint32_t message) {
        const std::uint64_t key = std::uint64_t{number} << 32 | message;
        if (const std::uint32_t known = puts_.find(key); known != no_id)
            return {known >> 1, (known & 1U) != 0};
        const Put put = put_anew(number, message);
        PROMTACT_ASSERT(put.place < no_id / 2);
        puts_.add(key, put.place << 1 | (put.more ? 1U : 0U));
        return put;
    }
    [[nodiscard]] const A& node(std::uint32_t number) const {
        return states_[places_[number].state].node;
    }
    /// Equal for places whose nodes look the same to a history.
    [[nodiscard]] std::uint32_t view(std::uint32_t number) const {
        return states_[places_[number].state].view;
    }
    [[nodiscard]] std::uint8_t receiver(std::uint32_t message) const {
        PROMTACT_ASSERT(message < messages_.size());
        return messages_[message].to;
    }
    /// The input as it is called outside of this search.
    [[nodiscard]] ExploredAction told(const Input& input) const {
        ExploredAction told{.kind = input.kind, .node = members_.id(input.node)};
        if (input.kind != ActionKind::deliver) return told;
        const Known& known = messages_[input.message];
        told.from = known.from;
        told.message = known.digest;
        told.words = states_.front().node.describe(known.message);
        return told;
    }
    /// The digest of a message with its route.
    static Digest128 digest(const A& node, const Message& message) {
        const Route route = node.route(message);
        const Digest128 payload = node.digest(message);
        TraceHash hash;
        hash.add<3>(
            {{promtact_link(route.from.value(), route.to.value()), payload.low, payload.high}});
        return hash.value();
    }

    /// What a node did although it must not; empty: nothing.
    [[nodiscard]] std::string take_mistake() { return std::exchange(mistake_, {}); }

  private:
    struct Known {
        Message message;
        Digest128 digest{};
        NodeId from{};
        std::uint8_t to = 0;
    };
    struct State {
        A node;
        std::uint32_t view = 0;
    };
    struct Reaction {
        bool happens = false;
        std::uint32_t state = 0;
        std::vector<std::uint32_t> sent{};
    };
    static constexpr std::array others{
        ActionKind::tick, ActionKind::timeout, ActionKind::command, ActionKind::crash};

    static std::uint32_t number(std::size_t size) {
        PROMTACT_ASSERT(size < no_id);
        return static_cast<std::uint32_t>(size);
    }
    static bool contains(const std::vector<Sending>& all, std::uint32_t message) {
        return std::any_of(all.begin(), all.end(), [message](const Sending& one) {
            return one.message == message;
        });
    }
    Put put_anew(std::uint32_t number, std::uint32_t message) {
        const Place& here = places_[number];
        std::vector<std::uint32_t> inbox = here.inbox;
        const auto at = std::lower_bound(inbox.begin(), inbox.end(), message);
        if (at != inbox.end() && *at == message) return {.place = number};
        inbox.insert(at, message);
        const std::uint32_t there = place(here.node, here.state, std::move(inbox));
        return {.place = there, .more = there != number && !more(number, there).empty()};
    }
    std::uint32_t state(const A& node) {
        const Digest128 fingerprint = node.fingerprint();
        if (const std::uint32_t known = by_state_.find(fingerprint); known != no_id) return known;
        const Digest128 seen = node.view();
        std::uint32_t view = by_view_.find(seen);
        if (view == no_id) {
            view = number(by_view_.size());
            by_view_.add(seen, view);
        }
        by_state_.add(fingerprint, number(states_.size()));
        states_.push_back({node, view});
        if (states_.back().node.fingerprint() != fingerprint)
            mistake_ = "a copy of a node is not whole";
        return number(states_.size() - 1);
    }
    std::uint32_t place(std::uint8_t node, std::uint32_t state, std::vector<std::uint32_t> inbox) {
        PROMTACT_ASSERT(node < members_.size());
        PROMTACT_ASSERT(std::is_sorted(inbox.begin(), inbox.end()));
        std::erase_if(inbox, [&](std::uint32_t message) {
            return states_[state].node.is_over(messages_[message].message);
        });
        TraceHash hash;
        hash.add<2>({{node, state}});
        hash.add(std::as_bytes(std::span(inbox)));
        if (const std::uint32_t known = by_place_.find(hash.value()); known != no_id) return known;
        by_place_.add(hash.value(), number(places_.size()));
        places_.push_back({.state = state, .node = node, .inbox = std::move(inbox)});
        return number(places_.size() - 1);
    }
    /// What the node sends now.
    void collect(std::uint8_t node, A& automaton, std::vector<std::uint32_t>& sent) {
        automaton.drain(outbox_);
        for (Message& message : outbox_.messages()) {
            const Route route = automaton.route(message);
            const std::uint32_t to = receiver_of(members_, members_.id(node), route);
            if (to == Membership::unknown) {
                mistake_ = misrouted(members_, members_.id(node), route);
                continue;
            }
            const Digest128 one = digest(automaton, message);
            std::uint32_t known = by_message_.find(one);
            if (known == no_id) {
                known = number(messages_.size());
                by_message_.add(one, known);
                messages_.push_back(
                    {std::move(message), one, route.from, static_cast<std::uint8_t>(to)});
            }
            if (std::find(sent.begin(), sent.end(), known) == sent.end()) sent.push_back(known);
        }
        outbox_.clear();
    }
    const Reaction& react(std::uint32_t state_number, const Input& input) {
        const Digest128 key{
            .high = std::uint64_t{static_cast<std::uint8_t>(input.kind)} << 32 | state_number,
            .low = input.message};
        if (const std::uint32_t known = by_input_.find(key); known != no_id)
            return reactions_[known];
        Reaction reaction;
        A node = states_[state_number].node;
        reaction.happens = happen(node, input);
        if (reaction.happens) {
            collect(input.node, node, reaction.sent);
            reaction.state = state(node);
        }
        by_input_.add(key, number(reactions_.size()));
        reactions_.push_back(std::move(reaction));
        return reactions_.back();
    }
    bool happen(A& node, const Input& input) {
        switch (input.kind) {
        case ActionKind::deliver:
            node.deliver(messages_[input.message].message);
            return true;
        case ActionKind::tick:
            node.tick();
            return true;
        case ActionKind::timeout:
            return node.expire();
        case ActionKind::command:
            return node.command();
        case ActionKind::crash:
            node.restart();
            return true;
        case ActionKind::copy:
        case ActionKind::lose:
        case ActionKind::restart:
            break;
        }
        PROMTACT_UNREACHABLE();
    }
    /// fn(input, reaction) for all that may happen to the node there.
    template <class Fn>
    void each_reaction(const Place& here, Fn fn) {
        const auto one = [&](const Input& input) {
            const Reaction& reaction = react(here.state, input);
            if (reaction.happens) fn(input, reaction);
        };
        for (const ActionKind kind : others)
            one({.kind = kind, .node = here.node});
        for (const std::uint32_t message : here.inbox)
            one({.node = here.node, .message = message});
    }
    void find_spoken(Place& here) {
        here.heard = true;
        each_reaction(here, [&](const Input& input, const Reaction& reaction) {
            if (reaction.state != here.state) return;
            for (const std::uint32_t message : reaction.sent)
                if (!contains(here.spoken, message)) here.spoken.push_back({message, input});
        });
    }
    void find_moves(Place& here) {
        here.tried = true;
        const std::uint32_t number = place(here.node, here.state, here.inbox);
        each_reaction(here, [&](const Input& input, const Reaction& reaction) {
            if (reaction.state == here.state) return;
            const std::uint32_t there = place(here.node, reaction.state, here.inbox);
            here.moves.push_back({input, there, reaction.sent, more(number, there)});
        });
    }

    Membership members_;
    std::deque<Known> messages_{};
    std::deque<State> states_{};
    std::deque<Place> places_{};
    std::deque<Reaction> reactions_{};
    IdMap<Digest128> by_message_{}, by_state_{}, by_view_{}, by_place_{}, by_input_{};
    IdMap<std::uint64_t>
        puts_{}; // by place and message: twice the place, and whether there is more
    Outbox<Message> outbox_{};
    std::string mistake_{};
};

} // namespace promtact::engine
