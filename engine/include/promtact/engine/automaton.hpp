// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node that shares nothing with others but messages: what it does depends on its own state and on
// what reaches it. Source: Lynch, Distributed Algorithms (1996), chapter 8 (I/O automata).
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include <promtact/base/trace_hash.hpp>
#include <promtact/engine/concepts.hpp>
#include <promtact/engine/search/explore_verdict.hpp>

namespace promtact::engine {

/// A search takes so many nodes at most.
inline constexpr std::uint32_t automata_max = 7;

/// One node, its disk included. All functions are deterministic.
///   deliver(msg)       it receives a message
///   tick()             time passes, but no timeout runs out: it may say again what it said
///   expire()           its timeout runs out; false: it waits for none, or the bounds forbid it
///   command()          a client asks it for something; false: not now, or the bounds forbid it
///   restart()          it crashes and comes back with what it had made durable
///   drain(outbox)      moves what it wants to send into the outbox
///   fingerprint()      equal for equal states only
///   view()             of what a History may look at
///   is_over(msg)       that message will never do anything here any more, whatever happens
///   route(msg), digest(msg), describe(msg), describe()   as of a cluster
template <class A>
concept Automaton = std::copy_constructible<A> && std::copy_constructible<typename A::Message> &&
    requires(
        A& node, const A& same, const typename A::Message& message,
        Outbox<typename A::Message>& outbox) {
    node.deliver(message);
    node.tick();
    { node.expire() } -> std::same_as<bool>;
    { node.command() } -> std::same_as<bool>;
    node.restart();
    node.drain(outbox);
    { same.fingerprint() } -> std::same_as<Digest128>;
    { same.view() } -> std::same_as<Digest128>;
    { same.is_over(message) } -> std::same_as<bool>;
    { same.route(message) } -> std::same_as<Route>;
    { same.digest(message) } -> std::same_as<Digest128>;
    { same.describe(message) } -> std::convertible_to<std::string>;
    { same.describe() } -> std::convertible_to<std::string>;
};

/// What of a path must be remembered to judge what comes after it. A value.
///   look(nodes, changed, before)   the node at that place has changed; it may look at nothing of
///                                  nodes that their view() does not cover
///   fingerprint()                  of all that a later look may depend on
template <class H, class A>
concept History = std::copy_constructible<H> && requires(
    H& history, const H& same, std::span<const A* const> nodes, std::size_t changed,
    const A& before) {
    { history.look(nodes, changed, before) } -> std::same_as<std::optional<Finding>>;
    { same.fingerprint() } -> std::same_as<Digest128>;
};

} // namespace promtact::engine
