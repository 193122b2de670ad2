// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The simulator's commands for the service. --protocol S1 and so on switch a mutant on. Those
// that begin with U run an application.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/numbers.hpp>
#include <promtact/service_sim/machine_protocol.hpp>
#include <promtact/service_sim/protocol.hpp>
#include <promtact/sim/sim_main.hpp>

#include "chosen.hpp"
#include "mutants.hpp"

namespace {

struct Counter {
    std::string apply(std::string_view /*command*/) { return std::to_string(++count); }
    [[nodiscard]] std::string query(std::string_view /*query*/) const { return snapshot(); }
    [[nodiscard]] std::string snapshot() const { return std::to_string(count); }
    void restore(std::string_view text) { count = *promtact::parse_u64(text); }

    std::uint64_t count = 0;
};

promtact::sim::Protocol counter_protocol() {
    const auto any = [](promtact::service_sim::Random&) { return "add"; };
    return promtact::service_sim::machine_protocol<Counter>(
        "counter", {.command = any, .query = any});
}

} // namespace

int main(int argc, char** argv) {
    namespace mutants = promtact::raft_mutants;
    namespace sim = promtact::sim;
    std::vector<sim::Protocol> protocols;
    for (unsigned number = 0; number <= mutants::all().size(); ++number) {
        const bool application = number > 0 && mutants::all()[number - 1].name.starts_with('U');
        sim::Protocol one = application ? counter_protocol() : promtact::service_sim::protocol();
        if (number > 0) one.name = std::string(mutants::all()[number - 1].name);
        one.start = [number, start = std::move(one.start)](const sim::Case& run) {
            mutants::choose(number);
            return start(run);
        };
        protocols.push_back(std::move(one));
    }
    return sim::sim_main(argc, argv, protocols);
}
