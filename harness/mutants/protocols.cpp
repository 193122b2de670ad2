// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "protocols.hpp"

#include <memory>
#include <string>
#include <utility>

#include <promtact/raft_sim/protocol.hpp>

#include "chosen.hpp"
#include "mutants.hpp"

namespace promtact::raft_mutants {

sim::Protocol protocol(unsigned number, Until until) {
    sim::Protocol one =
        until == Until::end ? raft_sim::protocol_to_the_end() : raft_sim::protocol();
    one.name = std::string(number == 0 ? correct : all()[number - 1].name);
    one.start = [number, start = std::move(one.start)](const sim::Case& run) {
        choose(number);
        return start(run);
    };
    one.search.start = [number, start = std::move(one.search.start)](
                           const Scenario& scenario, const engine::ExploreBounds& bounds) {
        choose(number);
        return start(scenario, bounds);
    };
    one.nemesis = [number, add = std::move(one.nemesis)](sim::Case& run, std::uint64_t incidents) {
        choose(number);
        add(run, incidents);
    };
    return one;
}

std::vector<sim::Protocol> protocols() {
    std::vector<sim::Protocol> every{protocol(0)};
    for (unsigned number = 1; number <= all().size(); ++number)
        if (all()[number - 1].absent.empty()) every.push_back(protocol(number));
    return every;
}

} // namespace promtact::raft_mutants
