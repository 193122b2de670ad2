// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/admin.hpp"

#include <algorithm>
#include <chrono>

namespace promtact::service_sim {
namespace {

wire::NodeConfig node_config(std::uint64_t member, NodeId machine, bool join) {
    return {
        .id = member,
        .peer = address_of(machine, peer_port),
        .client = address_of(machine, client_port),
        .data_dir = data_directory,
        .join = join};
}

void clear_machine(Machine& machine) {
    machine.kill(0);
    machine.host().wipe();
    machine.unit.reset();
    machine.wiped = false;
}

} // namespace

Admin::Admin(const World& world, std::deque<Machine>& machines, Users& users)
    : world_(world), machines_(machines), users_(users),
      draws_(world.seed, Draws::Stream::operator_choice) {
    for (Machine& machine : machines_)
        callers_.push_back(&machine.add_caller(client_options(world, machine.id())));
    found(std::nullopt);
}

std::vector<std::string> Admin::words() {
    return {"backup",  "kill", "rebuild",  "replace", "restore",
            "settime", "stop", "transfer", "wipe"};
}

/// Every generation has the same name and founders, and so the same cluster id.
void Admin::found(const std::optional<Users::Backup>& backup) {
    ++generation_;
    file_ = {
        .name = "simulated",
        .tick = world_.steps(steps_per_tick),
        .election_ticks = election_steps / steps_per_tick,
        .request_timeout = world_.steps(draws_.between(election_steps / 2, 3 * election_steps)),
        .snapshot_entries = world_.snapshot_entries};
    members_.clear();
    tasks_.clear();
    calling_ = false;
    founding_ = true;
    last_member_ = world_.founders;
    for (std::uint32_t member = 1; member <= world_.founders; ++member) {
        members_[member] = NodeId(member);
        file_.nodes.push_back(node_config(member, NodeId(member), false));
    }
    for (Machine& machine : machines_) {
        if (machine.unit) clear_machine(machine);
        if (machine.id().value() > world_.founders) continue;
        machine.unit = service::ServerOptions{.cluster = file_, .id = machine.id().value()};
        if (!backup) continue;
        const std::string path = std::string(data_directory) + "/restore.backup";
        static_cast<void>(machine.host().write_file(path, backup->file));
    }
}

/// Servers read the file when they start. A machine that it no longer lists keeps its old copy.
void Admin::publish() {
    for (Machine& machine : machines_)
        if (machine.unit && file_.find(machine.unit->id) != nullptr) machine.unit->cluster = file_;
}

bool Admin::all_ready() const {
    return std::ranges::all_of(members_, [this](const auto& member) {
        const wire::NodeStatus* status = at(member.second).status();
        return status != nullptr && status->ready;
    });
}

std::uint64_t Admin::member_on(const Machine& machine) const {
    return machine.unit && members_.contains(machine.unit->id) ? machine.unit->id : 0;
}

Caller* Admin::idle_caller(const Users::Runs& runs) {
    const std::size_t first = draws_.between(0, callers_.size() - 1);
    for (std::size_t n = 0; n < callers_.size(); ++n) {
        const std::size_t index = (first + n) % callers_.size();
        if (runs(machines_[index].id()) && callers_[index]->idle()) return callers_[index];
    }
    return nullptr;
}

void Admin::step(const Users::Runs& runs) {
    if (founding_) {
        if (!all_ready()) return;
        founding_ = false;
        file_.cluster_id = file_.id();
        file_.founded = world_.close_founding;
        publish();
    }
    if (tasks_.empty() && members_.size() < world_.voters) plan_addition();
    if (tasks_.empty() || calling_ || world_.now() < tasks_.front().not_before) return;
    Caller* caller = idle_caller(runs);
    if (caller == nullptr) return;
    const Task task = tasks_.front();
    wire::Request request{.op = task.op, .member = task.member};
    if (task.op == wire::Op::member_add) {
        request.peer_address = file_.find(task.member)->peer;
        request.client_address = file_.find(task.member)->client;
    }
    calling_ = true;
    caller->call(request, [this, task, generation = generation_](const client::Reply& reply) {
        calling_ = false;
        PROMTACT_ASSERT(generation == generation_);
        tasks_.front().not_before = world_.now() + steps_per_tick;
        if (reply.ok()) on_done(task);
    });
}

void Admin::on_done(const Task& task) {
    tasks_.pop_front();
    if (task.op == wire::Op::member_promote) world_.reach(goal::promoted);
    if (task.op != wire::Op::member_remove) return;
    world_.reach(goal::removed);
    members_.erase(task.member); // its server goes on running
}

/// Prefers an unused machine, so that retired members stay around.
void Admin::plan_addition() {
    std::vector<Machine*> free;
    for (Machine& machine : machines_)
        if (member_on(machine) == 0) free.push_back(&machine);
    Machine* chosen = free[draws_.between(0, free.size() - 1)];
    const auto unused = std::ranges::find_if(free, [](const Machine* one) { return !one->unit; });
    if (unused != free.end() && !draws_.one_in(4)) chosen = *unused;
    const std::uint64_t member = ++last_member_;
    clear_machine(*chosen);
    const wire::NodeConfig config = node_config(member, chosen->id(), true);
    std::erase_if(file_.nodes, [&](const wire::NodeConfig& node) {
        return node.peer == config.peer && (node.join || file_.founded);
    });
    file_.nodes.push_back(config);
    members_[member] = chosen->id();
    chosen->unit = service::ServerOptions{.id = member};
    publish();
    tasks_.push_back({wire::Op::member_add, member});
    tasks_.push_back({wire::Op::member_promote, member});
}

Machine& Admin::target_of(const Operation& operation) {
    if (!operation.nodes.empty()) return at(operation.nodes.front());
    std::vector<Machine*> used;
    for (Machine& machine : machines_)
        if (machine.unit) used.push_back(&machine);
    return *used[draws_.between(0, used.size() - 1)];
}

/// The supervisor starts the same unit again, and the operator notices only after a while.
sim::Tried Admin::wipe(Machine& machine) {
    const std::uint64_t member = member_on(machine);
    if (!machine.unit || founding_) return sim::Tried::not_now;
    if (member != 0 &&
        (!tasks_.empty() || members_.size() < std::max<std::size_t>(world_.voters, 3)))
        return sim::Tried::not_now;
    machine.kill(draws_.between(0, election_steps));
    machine.host().wipe();
    machine.wiped = true;
    if (member == 0) return sim::Tried::taken;
    const std::uint64_t noticed = world_.now() + draws_.between(0, 4 * election_steps);
    tasks_.push_back({wire::Op::member_remove, member, noticed});
    return sim::Tried::taken;
}

sim::Tried Admin::replace(const Machine& machine) {
    const std::uint64_t member = member_on(machine);
    if (member == 0 || founding_ || !tasks_.empty() || members_.size() < world_.voters)
        return sim::Tried::not_now;
    if (members_.size() < machines_.size()) {
        plan_addition();
    } else if (members_.size() == 1) {
        return sim::Tried::refused;
    }
    tasks_.push_back({wire::Op::member_remove, member});
    return sim::Tried::taken;
}

sim::Tried Admin::operate(const Operation& operation, const Users::Runs& runs) {
    const std::string& word = operation.word;
    if (word == "restore" || word == "rebuild") {
        const auto backup = word == "restore" ? users_.last_backup() : std::nullopt;
        // A request that is still in flight would change the members of the next cluster.
        if (calling_ || (word == "restore" && !backup)) return sim::Tried::not_now;
        users_.begin_history(backup ? backup->values : Users::Values{});
        found(backup);
        if (backup) world_.reach(goal::restored);
        return sim::Tried::taken;
    }
    if (word == "backup" || word == "transfer") {
        Caller* caller = idle_caller(runs);
        if (caller == nullptr) return sim::Tried::not_now;
        if (word == "backup") users_.take_backup(*caller);
        if (word == "transfer")
            caller->call({.op = wire::Op::transfer}, [](const client::Reply&) {});
        return sim::Tried::taken;
    }
    Machine& machine = target_of(operation);
    if (word == "wipe") return wipe(machine);
    if (word == "replace") return replace(machine);
    if (word == "settime") { // by more than the session timeout
        machine.host().step_wall_clock(std::chrono::hours(draws_.one_in(4) ? -2 : 2));
        return sim::Tried::taken;
    }
    if (!runs(machine.id()) || machine.status() == nullptr) return sim::Tried::not_now;
    if (word == "stop") machine.terminate();
    if (word == "kill") machine.kill(draws_.between(0, 2 * election_steps));
    return sim::Tried::taken;
}

std::string Admin::unfinished() const {
    if (!tasks_.empty()) {
        return std::string(wire::to_string(tasks_.front().op)) + " " +
               std::to_string(tasks_.front().member) + " does not succeed";
    }
    return !founding_ && members_.size() == world_.voters && all_ready() ? ""
                                                                         : "a voter is not ready";
}

} // namespace promtact::service_sim
