// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What happens to a machine by accident. Some member always keeps every committed entry.
#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <promtact/wal/format.hpp>
#include <promtact/wal/snapshot_store.hpp>

#include "sim/admin.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {
namespace {

constexpr const char* attic = "/dev/null/attic";

std::string path_in(const char* directory, const std::string& name) {
    return std::string(directory) + "/" + name;
}

/// Oldest first.
std::vector<std::string> stored_files(Drive& drive, const char* directory) {
    std::vector<std::string> names = drive.list(directory);
    std::erase_if(names, [](const std::string& name) {
        return !wal::parse_snapshot_name(name) && wal::parse_segment_name(name) == 0;
    });
    return names;
}

void move_files(Drive& drive, const char* from, const char* to) {
    drive.make_directory(to);
    for (const std::string& name : stored_files(drive, from))
        drive.rename_file(path_in(from, name), path_in(to, name));
}

} // namespace

std::uint64_t Admin::within(std::uint64_t steps, std::uint64_t end) {
    return std::min(end, world_.now() + draws_.between(1, steps));
}

void Admin::later(std::uint64_t step, Machine& machine, std::function<void()> action) {
    timers_.emplace(step, [this, &machine, member = member_on(machine), act = std::move(action)] {
        const bool replaced = member_on(machine) != member && member_on(machine) != 0;
        if (!replaced) act();
    });
}

Machine* Admin::leader() const {
    for (const auto& [member, place] : members_) {
        const wire::NodeStatus* node = at(place).status();
        if (node != nullptr && node->leader == member && node->ready) return &at(place);
    }
    return nullptr;
}

/// With "strictRecovery", a crash of one more member would then stop all elections.
bool Admin::may_harm(const Machine& machine) const {
    return steady() && members_.size() >= 3 && !world_.strict && !machine.condition.misconfigured &&
           !several_harmed_ && !machine.condition.swapped && !machine.condition.tampered &&
           (!members_.contains(harmed_) || harmed_ == member_on(machine));
}

sim::Tried Admin::cause(const std::string& word, Machine& machine, std::uint64_t end) {
    end =
        std::min(end, world_.calm == ~std::uint64_t{0} ? end : std::max(world_.calm, world_.now()));
    if (word == "cutStart") {
        arm(machine, Fuse::Scope::start, end);
        if (machine.process() != nullptr) machine.kill(1);
        return sim::Tried::taken;
    }
    if (word == "cutSnapshot" || word == "cutAnywhere") {
        arm(machine, word == "cutSnapshot" ? Fuse::Scope::snapshots : Fuse::Scope::any, end);
        return sim::Tried::taken;
    }
    if (member_on(machine) == 0 || machine.condition.misconfigured) return sim::Tried::not_now;
    if (word == "clone") return clone(machine, end);
    if (word == "swap") return swap_for_copies(machine, end);
    if (word == "deleteFile") return tamper(Tampering::remove, machine, end);
    if (word == "linkFile") return tamper(Tampering::link, machine, end);
    if (word == "replaceFile") return tamper(Tampering::replace, machine, end);
    if (word == "failSnapshots") {
        fail_snapshots(machine, end);
        return sim::Tried::taken;
    }
    if (word == "lag") {
        lag(machine, end);
        return sim::Tried::taken;
    }
    if (word == "misconfigure" || word == "expire") {
        const auto wrong = [](const Machine& one) { return one.condition.misconfigured; };
        if (!steady() || members_.size() < 3 || std::ranges::any_of(machines_, wrong))
            return sim::Tried::not_now;
        if (word == "expire") machine.condition.unusable = true;
        if (word == "misconfigure") misconfigure(machine, end);
        return sim::Tried::taken;
    }
    if (!may_harm(machine)) return sim::Tried::not_now;
    if (word == "rollback") return take_checkpoints(machine, end);
    if (word == "swapOlder") return swap_for_older_copy(machine, end);
    if (word == "damageSeveral") return damage_several(machine, end);
    if (word == "diverge" || word == "deleteDirectory") return disable(word, machine);
    return damage(word, machine, end);
}

std::vector<Machine*> Admin::with_others(Machine& machine) {
    std::vector<Machine*> chosen;
    for (const auto& [member, place] : members_)
        if (place == machine.id() || draws_.one_in(2)) chosen.push_back(&at(place));
    return chosen;
}

void Admin::fail_snapshots(Machine& machine, std::uint64_t end) {
    constexpr std::array errors{EACCES, EIO, EROFS, EMFILE, ENOSPC, EDQUOT};
    Outage outage{
        .error = errors[draws_.between(0, errors.size() - 1)],
        .kinds = draws_.bits(),
        .until = within(8 * election_steps, end)};
    if (draws_.one_in(2)) outage.kinds &= draws_.bits();
    if (draws_.one_in(3)) outage.every = draws_.between(2, 7);
    for (Machine* one : with_others(machine)) {
        one->drive().outage = outage;
        if (draws_.one_in(2)) back_up_locally(*one);
    }
}

/// Every other member stops and is damaged, at a moment when `spared` has all their entries.
sim::Tried Admin::damage_several(Machine& spared, std::uint64_t end) {
    const auto misconfigured = [](const Machine& one) { return one.condition.misconfigured; };
    if (harmed_ != 0 || !all_ready() || std::ranges::any_of(machines_, misconfigured))
        return sim::Tried::not_now;
    const raft::LogPosition kept = DurableLog(spared).end();
    for (const auto& [member, place] : members_) {
        if (!may_harm(at(place))) return sim::Tried::not_now;
        const wire::NodeStatus node = at(place).process()->node().status();
        if (node.term != kept.term || node.last_index > kept.index) return sim::Tried::not_now;
    }
    constexpr std::array kinds{"deleteSegment", "deleteSnapshots", "flipLog", "flipSnapshot"};
    int damaged = 0;
    for (const auto& [member, place] : members_) {
        if (place == spared.id()) continue;
        at(place).kill(1);
        if (damage(kinds[draws_.between(0, 3)], at(place), end) == sim::Tried::taken) ++damaged;
    }
    several_harmed_ = true;
    if (damaged > 1) world_.reach(goal::several);
    if (draws_.one_in(2))
        spared.kill(within(4 * election_steps, end) - std::min(end, world_.now()));
    return sim::Tried::taken;
}

void Admin::arm(Machine& machine, Fuse::Scope scope, std::uint64_t end) {
    using Effect = Fuse::Effect;
    constexpr std::array effects{
        Effect::power_cut, Effect::power_cut, Effect::kill, Effect::io_error};
    const bool long_one = scope == Fuse::Scope::start && draws_.one_in(2);
    machine.drive().fuse =
        Fuse{effects[draws_.between(0, 3)], scope, draws_.between(0, long_one ? 150 : 30), end};
}

sim::Tried Admin::damage(const std::string& word, Machine& machine, std::uint64_t end) {
    // A server whose file lists nobody else does not rebuild its store.
    if (machine.unit->cluster.nodes.size() < 2) return sim::Tried::not_now;
    Drive& drive = machine.drive();
    const bool of_log = word == "flipLog" || word == "deleteSegment";
    const char* directory = of_log ? log_directory : snapshot_directory;
    std::vector<std::string> names = stored_files(drive, directory);
    if (names.empty()) return sim::Tried::not_now;
    harmed_ = member_on(machine);
    drive.disk().hurry();
    excuse_durable_entries(machine);
    machine.condition.damaged = true;
    const std::string any = path_in(directory, names[draws_.between(0, names.size() - 1)]);
    if (word == "deleteSegment") drive.remove_file(any);
    // The records are at the beginning of their blocks.
    const std::uint64_t bit =
        8 * (draws_.between(0, 31) * wal::block_bytes + draws_.between(0, 80));
    if (word == "flipLog") drive.flip(any, bit);
    if (word == "flipSnapshot" && drive.flip(path_in(directory, names.back()), bit))
        machine.condition.rotten = true;
    if (word == "deleteSnapshots") {
        if (draws_.one_in(3)) names.erase(names.begin(), names.end() - 1);
        for (const std::string& name : names)
            drive.remove_file(path_in(directory, name));
    }
    if (word == "mislay") mislay_snapshots(machine, end);
    if (word == "deleteSegment" && draws_.one_in(2)) {
        later(within(8 * election_steps, end), machine, [&machine] { machine.kill(1); });
    } else if (word != "mislay" && (of_log || draws_.one_in(4))) {
        machine.kill(1);
    }
    // It may go on acknowledging until it notices, or lose entries when the files return.
    if (machine.process() != nullptr || word == "mislay")
        machine.condition.excused = ~std::uint64_t{0};
    if (machine.process() == nullptr && draws_.one_in(3)) arm(machine, Fuse::Scope::start, end);
    return sim::Tried::taken;
}

/// The server starts once without its snapshot files, at times out of reach of a leader.
void Admin::mislay_snapshots(Machine& machine, std::uint64_t end) {
    machine.kill(1);
    move_files(machine.drive(), snapshot_directory, attic);
    machine.condition.unplugged = !draws_.one_in(3);
    later(within(2 * election_steps, end), machine, [&machine] {
        machine.kill(1);
        machine.condition.unplugged = false;
        if (machine.host().exists(snapshot_directory))
            move_files(machine.drive(), attic, snapshot_directory);
    });
}

/// The operator replaces the member once it has said what is wrong and no longer leads.
sim::Tried Admin::disable(const std::string& word, Machine& machine) {
    const std::uint64_t member = member_on(machine);
    const bool diverges = word == "diverge";
    if (diverges && world_.skewed != 0) return sim::Tried::refused;
    if (!diverges && stored_files(machine.drive(), snapshot_directory).empty())
        return sim::Tried::not_now;
    if (diverges) {
        world_.skewed = member;
    } else {
        machine.drive().remove_directory(snapshot_directory);
        machine.host().lost_snapshot_volume = true;
        machine.condition.broken = machine.condition.damaged = true;
        machine.condition.excused = ~std::uint64_t{0};
    }
    const auto reported = [this, &machine, member, diverges] {
        const wire::NodeStatus* node = machine.status();
        if (!diverges) return node == nullptr || (!node->ready && node->leader != member);
        if (node == nullptr || node->role != "diverged") return false;
        world_.reach(goal::diverged);
        return true;
    };
    tasks_.push_back({.op = wire::Op::member_remove, .member = member, .ready = reported});
    return sim::Tried::taken;
}

/// The server runs for a while with another cluster's file, another id or another timing.
void Admin::misconfigure(Machine& machine, std::uint64_t end) {
    const service::ServerOptions right = *machine.unit;
    wire::ClusterFile& file = machine.unit->cluster;
    const std::uint64_t kind = draws_.between(0, 3);
    if (kind == 0) {
        file.cluster_id = wire::ClusterId{std::byte{1}};
    } else if (kind == 1) {
        file.nodes.push_back(*file.find(right.id));
        machine.unit->id = file.nodes.back().id = 1000;
    } else {
        file.election_ticks += 2;
    }
    machine.kill(1);
    machine.condition.misconfigured = true;
    later(within(3 * election_steps, end), machine, [&machine, right] {
        machine.unit = right;
        machine.kill(1);
        machine.condition.misconfigured = false;
    });
}

/// It starts late, cannot be reached, or loses its peers for a while.
void Admin::hinder_founder(Machine& machine) {
    const std::uint64_t now = generation_ == 1 ? 0 : world_.now();
    const std::uint64_t steps = draws_.between(0, 6 * election_steps);
    const std::uint64_t kind = draws_.between(0, 11);
    if (kind < 2) machine.kill(steps);
    if (kind == 2) machine.dark_until = now + steps;
    if (kind != 3 && kind != 4) return;
    later(now + steps / 2, machine, [&machine] { machine.condition.unplugged = true; });
    later(now + steps, machine, [&machine] { machine.condition.unplugged = false; });
}

/// The target of a transfer campaigns for a few steps, which drawn faults would seldom meet.
void Admin::kill_once_candidate(Machine& machine) {
    const std::uint64_t end = std::min(world_.calm, world_.now() + election_steps / 2);
    for (std::uint64_t step = world_.now() + 1; step < end; ++step) {
        later(step, machine, [&machine] {
            if (machine.process() != nullptr &&
                machine.process()->node().status().role == "candidate")
                machine.kill(2 * election_steps);
        });
    }
}

void Admin::back_up_locally(Machine& machine) {
    Caller& caller = local_caller(machine.id());
    if (member_on(machine) != 0 && (*runs_)(machine.id()) && caller.idle())
        users_.take_stale_backup(caller);
}

/// The member misses entries that the leader may compact. Backups make both write snapshots.
void Admin::lag(Machine& machine, std::uint64_t end) {
    const std::uint64_t back = within(5 * election_steps, end);
    if (draws_.one_in(3)) back_up_locally(machine);
    machine.condition.unplugged = true;
    world_.ambush_until = std::max(world_.ambush_until, back + 2 * election_steps);
    if (draws_.one_in(3)) { // the other followers keep their logs
        for (const auto& [member, place] : members_) {
            if (&at(place) == leader() || place == machine.id()) continue;
            at(place).host().stall_jobs(
                world_.ambush_until - std::min(world_.ambush_until, world_.now()));
        }
    }
    for (int backups = 0; backups < 2; ++backups) {
        later(draws_.between(world_.now(), std::max(back, world_.now())), machine, [this] {
            if (leader() != nullptr) back_up_locally(*leader());
        });
    }
    later(back, machine, [this, &machine] {
        machine.condition.unplugged = false;
        if (draws_.one_in(3)) return;
        machine.host().stall_jobs(draws_.between(0, election_steps));
        back_up_locally(machine);
    });
}

/// Installing a snapshot takes a few steps, which drawn faults would seldom meet.
void Admin::ambush(NodeId receiver, bool last) {
    Machine& machine = at(receiver);
    const std::uint64_t kind = draws_.between(0, 9);
    if (kind == 0 && last) machine.drive().misread_next = true;
    if (kind == 1) arm(machine, Fuse::Scope::snapshots, world_.ambush_until);
    if (kind < 2 || kind > 7) return;
    if (last || kind == 3) machine.host().stall_jobs(draws_.between(0, 2 * election_steps));
    for (int more = 0; kind == 3 && more < 3;
         ++more) { // they replace the snapshot that is being sent
        later(within(2 * election_steps, world_.ambush_until), machine, [this] {
            if (leader() != nullptr) back_up_locally(*leader());
        });
    }
    later(world_.now(), machine, [this, &machine, kind] {
        Machine* sender = leader();
        if (kind == 2) back_up_locally(machine);
        if (kind == 3 && sender != nullptr) back_up_locally(*sender);
        if (kind == 4 && sender != nullptr && may_harm(*sender)) {
            damage(
                draws_.one_in(2) ? "deleteSnapshots" : "flipSnapshot", *sender,
                world_.ambush_until);
        }
        if (kind > 4 && sender != nullptr) sender->terminate(); // its successor may have the log
    });
}

} // namespace promtact::service_sim
