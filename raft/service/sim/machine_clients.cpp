// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/machine_clients.hpp"

#include <algorithm>

#include <promtact/base/text/format.hpp>

namespace promtact::service_sim {

MachineClients::MachineClients(
    World& world, std::deque<Machine>& machines, MachineOracle& oracle, const ErasedTest& test,
    std::uint64_t count)
    : world_(world), oracle_(oracle), test_(test) {
    for (std::uint64_t n = 0; n < count; ++n) {
        Machine& machine = machines[n % machines.size()];
        callers_.emplace_back(
            machine.id(), &machine.add_caller(user_options(world, machine.id(), n), n + 1));
    }
}

void MachineClients::request(std::uint64_t number, const std::function<bool(NodeId)>& runs) {
    Draws draws(world_.seed, Draws::Stream::command, number);
    const auto& client = callers_[draws.between(0, callers_.size() - 1)];
    if (!runs(client.first) || !client.second->idle()) return;
    Random random(Draws::stream_of(world_.seed, Draws::Stream::generator, number));
    ++counts_.asked;
    if (!test_.query || !draws.one_in(4)) {
        return client.second->call(
            {.op = wire::Op::command, .value = with_number(number, oracle_.draw_command(random))},
            [this, number, began = world_.now()](const client::Reply& reply) {
                on_command(number, began, reply);
            });
    }
    const std::string query = test_.query(random);
    oracle_.compare_answers(query);
    const auto on_answer = [this, least = seen_](const client::Reply& reply) {
        counts_.end(reply, reply.ok());
        if (!reply.ok()) return;
        const std::uint64_t number_and_drift = split_number(reply.value).number;
        const std::uint64_t applied = number_and_drift % drift_unit;
        if (number_and_drift >= drift_unit && number_and_drift / drift_unit <= least) {
            return world_.violate(
                "no acknowledged result changes",
                "a query shows a state in which earlier commands had another effect");
        }
        seen_ = std::max<std::size_t>(seen_, applied);
        if (applied >= least) return;
        world_.violate(
            "a query sees every earlier command",
            format_text(
                "it was answered after {} commands, although a client had seen {}", applied,
                least));
    };
    client.second->call({.op = wire::Op::query, .value = query}, on_answer);
}

void MachineClients::on_command(
    std::uint64_t number, std::uint64_t began, const client::Reply& reply) {
    counts_.end(reply, reply.ok());
    if (reply.outcome == client::Outcome::failure) failed_.push_back(number);
    if (!reply.ok()) return;
    const auto place = oracle_.place_of(number);
    if (!place || !oracle_.is_reply(*place, reply.value)) {
        return world_.violate(
            "a client gets the reply of its command", "command " + std::to_string(number));
    }
    seen_ = std::max(seen_, *place + 1);
    world_.written_at = std::max(world_.written_at, began);
    world_.acknowledged = std::max(world_.acknowledged, reply.index);
    world_.reach(goal::written);
}

void MachineClients::check_failed_commands() const {
    for (const std::uint64_t number : failed_) {
        if (!oracle_.place_of(number)) continue;
        world_.violate(
            "a write that failed has no effect",
            format_text("command {} was reported as failed, and was applied", number));
    }
}

} // namespace promtact::service_sim
