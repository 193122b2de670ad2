// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Machines that are restored from a checkpoint of their whole disk, as from a VM snapshot, or
// whose files are put back from a copy.
#include <algorithm>
#include <utility>

#include "copies.hpp"
#include "disk/witness_file.hpp"
#include "sim/admin.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {
namespace {

std::uint64_t witnessed_index(Machine& witness, std::uint64_t member) {
    auto directory = service::DataDirectory::lock(data_directory, witness.host());
    if (!directory || !directory->load_identity()) return 0;
    const wire::Report stored = service::WitnessFile(*directory).load();
    const auto seen = std::ranges::find(stored.sightings, member, &wire::Sighting::member);
    return seen == stored.sightings.end() ? 0 : seen->committed.index;
}

} // namespace

/// Of any minority. Before they go back, other members may be cut off and miss some entries.
sim::Tried Admin::take_checkpoints(Machine& machine, std::uint64_t end) {
    const std::uint64_t cut = world_.now() + draws_.between(2 * election_steps, 4 * election_steps);
    const std::uint64_t back = cut + draws_.between(0, 3 * election_steps);
    if (!may_swap(machine) || back >= end) return sim::Tried::not_now;
    const std::size_t minority = (members_.size() - 1) / 2;
    std::vector<Machine*> chosen = with_others(machine);
    std::iter_swap(chosen.begin(), std::ranges::find(chosen, &machine));
    std::vector<Checkpoint> checkpoints;
    for (Machine* one : chosen) {
        if (checkpoints.size() == minority || !may_swap(*one) || !copy_store(one->drive()))
            continue;
        one->condition.copied = true;
        const std::uint64_t last =
            std::max(one->process()->node().status().last_index, DurableLog(*one).end().index);
        checkpoints.push_back({one, member_on(*one), last, one->host().files(), draws_.one_in(2)});
        if (draws_.one_in(3)) one->terminate();
    }
    std::size_t lagging = 0;
    for (Machine* one : with_others(machine)) {
        if (one->condition.copied || lagging++ >= minority) continue;
        later(cut, *one, [one] { one->condition.unplugged = true; });
        later(back + 1, *one, [one] { one->condition.unplugged = false; });
    }
    timers_.emplace(back, [this, checkpoints, end] { roll_back(checkpoints, end); });
    return checkpoints.empty() ? sim::Tried::refused : sim::Tried::taken;
}

/// A restored machine can lose writes unless a peer has evidence; see docs/service/operations.md.
bool Admin::may_roll_back(const Checkpoint& checkpoint) const {
    if (member_on(*checkpoint.machine) != checkpoint.member || !may_harm(*checkpoint.machine))
        return false;
    return checkpoint.by_copying || std::ranges::all_of(members_, [&](const auto& other) {
               return other.first == checkpoint.member ||
                      witnessed_index(at(other.second), checkpoint.member) > checkpoint.last_index;
           });
}

void Admin::roll_back(std::vector<Checkpoint> checkpoints, std::uint64_t end) {
    std::erase_if(checkpoints, [this](const Checkpoint& one) {
        return !std::exchange(one.machine->condition.copied, false) || !may_roll_back(one);
    });
    if (checkpoints.empty()) return;
    for (const auto& [member, place] : members_) { // those that have every entry may be down
        if (at(place).condition.unplugged || draws_.one_in(4)) continue;
        at(place).kill(within(6 * election_steps, end) - world_.now());
    }
    for (Checkpoint& checkpoint : checkpoints) {
        Machine& machine = *checkpoint.machine;
        machine.kill(1);
        excuse_durable_entries(machine);
        move_store(machine.drive(), copy_directory, data_directory);
        machine.host().files() = std::move(checkpoint.files);
        machine.host().copied = checkpoint.by_copying;
        harmed_ = checkpoint.member;
    }
    several_harmed_ = checkpoints.size() > 1;
}

} // namespace promtact::service_sim
