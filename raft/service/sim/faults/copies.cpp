// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Accidents with copies of a data directory: one runs beside the member, or takes the place of the
// directory under it.
#include "copies.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "disk/loss_record.hpp"
#include "sim/admin.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {
namespace {

constexpr const char* moved_directory = "/dev/null/moved";

} // namespace

bool copy_store(Drive& drive) {
    return drive.copy_directory(drive, log_directory, std::string(copy_directory) + "/wal") &&
           drive.copy_directory(
               drive, snapshot_directory, std::string(copy_directory) + "/snapshots");
}

void move_store(Drive& drive, const std::string& from, const std::string& to) {
    for (const char* part : {"/wal", "/snapshots"}) {
        drive.remove_directory(to + part);
        drive.rename_directory(from + part, to + part);
    }
}

bool may_swap(const Machine& machine) {
    const Condition& condition = machine.condition;
    return machine.status() != nullptr && !condition.swapped && !condition.copied &&
           !condition.damaged && !condition.misconfigured && !condition.tampered;
}

sim::Tried Admin::clone(Machine& original, std::uint64_t end) {
    const auto spare = std::ranges::find_if(machines_, [this](const Machine& one) {
        return member_on(one) == 0 && !one.condition.leftover;
    });
    if (!steady() || !all_ready() || members_.size() < 3 || spare == machines_.end() ||
        !may_swap(original))
        return sim::Tried::not_now;
    Machine& machine = *spare;
    machine.clear();
    if (!machine.host().copy_data_of(original.host())) {
        machine.clear();
        return sim::Tried::refused;
    }
    machine.unit = original.unit;
    machine.condition.clone = machine.condition.leftover = true;
    later(within(10 * election_steps, end), machine, [&machine] {
        if (machine.condition.clone) machine.clear();
    });
    return sim::Tried::taken;
}

/// The copies lack nothing, so this may happen to every member at once.
sim::Tried Admin::swap_for_copies(Machine& machine, std::uint64_t end) {
    if (!steady() || !may_swap(machine)) return sim::Tried::not_now;
    for (Machine* one : with_others(machine))
        if (may_swap(*one) && copy_store(one->drive())) swap_in(*one, false, end);
    return sim::Tried::taken;
}

sim::Tried Admin::swap_for_older_copy(Machine& machine, std::uint64_t end) {
    if (!may_swap(machine)) return sim::Tried::not_now;
    if (!copy_store(machine.drive())) return sim::Tried::refused;
    later(within(2 * election_steps, end), machine, [this, &machine, end] {
        const bool kept = std::exchange(machine.condition.copied, false);
        if (!kept || member_on(machine) == 0 || !may_swap(machine) || !may_harm(machine)) return;
        harmed_ = member_on(machine);
        machine.drive().disk().hurry();
        excuse_durable_entries(machine);
        swap_in(machine, true, end);
    });
    machine.condition.copied = true;
    return sim::Tried::taken;
}

/// The operator later puts the original back, or restarts the member on the copy. An older copy is
/// safe only once the member has recorded its loss there.
void Admin::swap_in(Machine& machine, bool older, std::uint64_t end) {
    const auto record = [&machine] {
        return machine.host()
            .read_file(std::string(data_directory) + service::loss_record_name)
            .value_or("");
    };
    move_store(machine.drive(), data_directory, moved_directory);
    move_store(machine.drive(), copy_directory, data_directory);
    machine.condition.swapped = machine.held = true;
    later(
        within(6 * election_steps, end), machine,
        [this, &machine, older, record, before = record()] {
            if (!std::exchange(machine.condition.swapped, false)) return;
            machine.held = false;
            if (draws_.one_in(3) || (older && record() == before))
                return move_store(machine.drive(), moved_directory, data_directory);
            if (older) world_.reach(goal::older_copy);
            machine.kill(1);
        });
}

} // namespace promtact::service_sim
