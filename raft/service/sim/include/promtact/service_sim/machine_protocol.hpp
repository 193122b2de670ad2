// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs an application's state machine in the simulator, under the service's real code. Link
// promtact::service_sim, and pass the protocol to sim::sim_main() or sim::sweep_passes().
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/service/state_machine.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::service_sim {

/// The only randomness that a generator may use. It depends on the seed and the request's number,
/// so the shrinker can remove one request without changing the others.
class Random {
  public:
    explicit Random(ChoiceStream stream) : stream_(stream) {}
    /// Includes both ends. Requires: low <= high
    std::uint64_t between(std::uint64_t low, std::uint64_t high) {
        return stream_.between({next_++}, low, high);
    }
    /// Requires: count > 0
    bool one_in(std::uint64_t count) { return between(1, count) == 1; }

  private:
    ChoiceStream stream_;
    std::uint64_t next_ = 0;
};

/// What must be true of the state after every command.
template <class M>
struct Invariant {
    std::string name{};
    std::function<bool(const M&)> holds{};
};

/// A command that was applied, and its reply.
struct Exchange {
    std::string command{};
    std::string reply{};
};
/// All commands so far, in the order in which they were applied. A retry is not listed again.
using Exchanges = std::span<const Exchange>;

/// An Invariant that also sees the replies, of which there is at least one.
template <class M>
struct ReplyInvariant {
    std::string name{};
    std::function<bool(const M&, Exchanges)> holds{};
};

/// What the simulated clients send, and what is checked. It needs `command` or `command_for`.
template <class M>
struct MachineTest {
    std::function<std::string(Random&)> command{};
    std::function<std::string(Random&)> query{};
    std::vector<Invariant<M>> invariants{};
    /// Whether two states are the same. The default is M's operator==. Without that, snapshots and
    /// replies are compared, which misses a field that shows in neither.
    std::function<bool(const M&, const M&)> equal{};
    /// Takes the place of `command`, and sees the latest state. Other commands may be applied
    /// first.
    std::function<std::string(Random&, const M&)> command_for{};
    std::vector<ReplyInvariant<M>> reply_invariants{};
};

/// The protocol of any MachineType. It has the type's name, by which scenarios refer to it.
sim::Protocol machine_protocol(service::MachineType type, MachineTest<service::StateMachine> test);

/// The protocol of service::machine_type<M>(name, arguments...).
template <service::Replicable M, class... Arguments>
// NOLINTNEXTLINE(performance-unnecessary-value-param): only one branch changes `test`
sim::Protocol machine_protocol(std::string name, MachineTest<M> test, Arguments... arguments) {
    using Erased = service::StateMachine;
    const auto unwrap = [](const Erased& erased) -> const M& {
        return static_cast<const service::detail::Adapter<M>&>(erased).machine();
    };
    MachineTest<Erased> erased{.command = test.command, .query = test.query};
    for (const Invariant<M>& invariant : test.invariants) {
        erased.invariants.push_back(
            {invariant.name, [unwrap, holds = invariant.holds](const Erased& state) {
                 return holds(unwrap(state));
             }});
    }
    for (const ReplyInvariant<M>& invariant : test.reply_invariants) {
        erased.reply_invariants.push_back(
            {invariant.name, [unwrap, holds = invariant.holds](const Erased& state, Exchanges all) {
                 return holds(unwrap(state), all);
             }});
    }
    if (test.command_for) {
        erased.command_for = [unwrap,
                              draw = test.command_for](Random& random, const Erased& state) {
            return draw(random, unwrap(state));
        };
    }
    if constexpr (std::equality_comparable<M>) {
        if (!test.equal) test.equal = std::equal_to<M>();
    }
    if (test.equal) {
        erased.equal = [unwrap, equal = test.equal](const Erased& one, const Erased& other) {
            return equal(unwrap(one), unwrap(other));
        };
    }
    return machine_protocol(
        service::machine_type<M>(std::move(name), arguments...), std::move(erased));
}

} // namespace promtact::service_sim
