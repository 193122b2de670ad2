// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "rewind.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include <promtact/base/text/format.hpp>

#include "disk/backup_file.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {
namespace {

constexpr std::string_view advice_property =
    "the cluster serves or names the command that recovers it";

} // namespace

void Rewind::record() {
    if (draws_.one_in(admin_.steady() ? 2 * election_steps : 2 * steps_per_tick)) archive_.record();
}

void Rewind::step() {
    if (phase_ == Phase::idle) return enter(Phase::drain, 0);
    if (phase_ == Phase::drain) {
        if (users_.idle()) begin_round();
        return;
    }
    for (Machine& machine : machines_)
        use(machine);
    if (phase_ == Phase::observe && world_.now() % election_steps == 0) accept_named_loss();
    if (world_.now() < until_) return;
    if (phase_ == Phase::apart) {
        for (Machine& machine : machines_)
            machine.held = machine.condition.unplugged = false;
        return enter(Phase::settle, 10 * election_steps);
    }
    if (phase_ == Phase::settle) return enter(Phase::observe, 2 * election_steps);
    if (latest_.server != nullptr || world_.now() >= until_ + recovery_steps) end_round();
}

/// Each phase has new clients, since a session may mean something else in another history.
void Rewind::enter(Phase phase, std::uint64_t steps) {
    for (const Machine& machine : machines_)
        admin_.local_caller(machine.id()).crash();
    phase_ = phase;
    until_ = world_.now() + steps;
    use_every_ = phase == Phase::observe ? 2 : std::array{2U, 16U, 256U}[draws_.between(0, 2)];
    latest_ = {};
}

void Rewind::begin_round() {
    for (Machine& machine : machines_) {
        if (machine.condition.leftover || machine.condition.doomed) machine.clear();
        machine.host().lost_snapshot_volume = false;
    }
    archive_.record();
    const std::vector<Machine*> restored = archive_.restore();
    world_.rewound = true;
    world_.skewed = 0;
    const bool restored_first = !draws_.one_in(3);
    for (Machine& machine : machines_) {
        machine.condition = {.broken = true, .damaged = true, .excused = ~std::uint64_t{0}};
        if (restored_first ? std::ranges::count(restored, &machine) != 0 : draws_.one_in(2))
            continue;
        machine.held = draws_.one_in(2);
        machine.condition.unplugged = !machine.held;
        if (machine.held) machine.kill(0);
    }
    enter(Phase::apart, draws_.between(0, 10 * election_steps));
}

/// Every member that takes itself for a leader gets writes, and at first changes too.
void Rewind::use(Machine& machine) {
    const wire::NodeStatus* node = machine.status();
    Caller& caller = admin_.local_caller(machine.id());
    if (node == nullptr || node->leader != node->id || !caller.idle()) return;
    if (!draws_.one_in(use_every_)) return;
    if (phase_ == Phase::apart && draws_.one_in(16)) {
        const wire::Member& member = node->members[draws_.between(0, node->members.size() - 1)];
        const wire::Op change = member.learner ? wire::Op::member_promote : wire::Op::member_remove;
        const bool changes = archive_.promise() == Archive::Promise::none && draws_.one_in(2);
        return caller.call(
            {.op = changes ? change : wire::Op::transfer, .member = member.id}, [](const auto&) {});
    }
    caller.call( // no quota refuses a delete
        {.op = wire::Op::remove, .key = "1"},
        [this, &machine, before = latest_](const client::Reply& reply) {
            if (reply.ok() && phase_ == Phase::observe)
                on_acknowledged(before, {&machine, reply.index});
        });
}

/// In one history, a write gets a higher index than all that were acknowledged before it began.
void Rewind::on_acknowledged(const Acknowledgement& before, const Acknowledgement& write) {
    if (write.index > latest_.index) latest_ = write;
    if (write.index > before.index || !linked(*write.server, *before.server)) return;
    world_.violate(
        "at most one history accepts writes",
        format_text(
            "member {} acknowledges index {} after member {} has acknowledged {}",
            write.server->unit->id, write.index, before.server->unit->id, before.index));
}

/// Whether a chain of peer connections joins them. Two sides may have no address of each other.
bool Rewind::linked(Machine& from, const Machine& to) const {
    std::vector<Machine*> reached{&from};
    for (std::size_t next = 0; next < reached.size(); ++next) {
        const Process* server = reached[next]->process();
        for (Machine& other : machines_) {
            if (server != nullptr && other.unit && server->connected(other.unit->id) &&
                std::ranges::count(reached, &other) == 0)
                reached.push_back(&other);
        }
    }
    return std::ranges::count(reached, &to) != 0;
}

/// Like `ctl accept-loss`, it goes to every member as soon as one names that command.
void Rewind::accept_named_loss() {
    const auto names_it = [](const Machine& one) {
        return one.status() != nullptr &&
               one.status()->problem.find("`ctl accept-loss`") != std::string::npos;
    };
    if (std::ranges::none_of(machines_, names_it)) return;
    wire::Bytes request;
    wire::encode(wire::Request{.op = wire::Op::accept_loss}, request);
    for (Machine& machine : machines_) {
        machine.enter();
        if (machine.process() != nullptr) machine.process()->ask(request);
    }
}

void Rewind::end_round() {
    check_members();
    const bool serves = latest_.server != nullptr;
    world_.reach(serves ? goal::rewound_serves : goal::rewound_waits);
    if (!serves) check_advice();
    if (world_.violated()) return; // the report shows the members as they are
    if (++rounds_ < world_.rewinds) return begin_round();
    if (!serves) follow_advice();
    world_.reach(goal::rewound);
    enter(Phase::complete, 0);
}

void Rewind::check_members() {
    for (const Machine& machine : machines_) {
        if (machine.status() == nullptr || machine.status()->role != "diverged") continue;
        if (latest_.server != nullptr) world_.reach(goal::rewound_forks);
        if (archive_.promise() != Archive::Promise::none)
            world_.violate("no side file overrules intact logs that agree", machine.describe());
    }
}

void Rewind::check_advice() {
    if (archive_.promise() == Archive::Promise::service)
        return world_.violate("connected voters with intact logs serve", "no write succeeds");
    const Machine* silent = nullptr; // a server that refuses its files says why when it exits
    for (const Machine& machine : machines_) {
        const wire::NodeStatus* node = machine.status();
        if (node == nullptr) continue;
        if (node->problem.find("`backup create -data-dir`") != std::string::npos) return;
        if (std::ranges::count(node->members, node->id, &wire::Member::id) != 0) silent = &machine;
    }
    if (silent != nullptr) world_.violate(advice_property, silent->describe());
}

/// The command must work on each member that runs and has any entry.
void Rewind::follow_advice() {
    for (Machine& machine : machines_) {
        if (machine.status() == nullptr || machine.status()->last_index == 0) continue;
        machine.kill(0);
        machine.enter();
        SimHost& host = machine.host();
        host.files().erase(backup_path);
        const auto info = service::recover_and_back_up(data_directory, backup_path, host);
        if (info) {
            check_restore(world_, advice_property, *host.read_file(backup_path), info->digest);
        } else {
            world_.violate(advice_property, info.error().context);
        }
    }
}

} // namespace promtact::service_sim
