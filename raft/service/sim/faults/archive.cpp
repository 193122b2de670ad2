// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "archive.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <promtact/base/os/log.hpp>

#include "disk/witness_file.hpp"

namespace promtact::service_sim {
namespace {

namespace volume {
constexpr unsigned log = 1;
constexpr unsigned snapshots = 2;
constexpr unsigned witness = 4;
constexpr unsigned other_files = 8;
constexpr unsigned cluster_file = 16;
constexpr unsigned store = log | snapshots;
constexpr unsigned data = store | witness | other_files;
constexpr unsigned all = data | cluster_file;
constexpr std::array names{"wal/", "snapshots/", "WITNESS", "member.json", "cluster.json"};
} // namespace volume

bool is_untouched(const Condition& is) {
    return !is.doomed && !is.broken && !is.damaged && !is.misconfigured && !is.swapped &&
           !is.tampered && is.excused == 0;
}

void log_restore(Machine& machine, std::uint64_t step, unsigned parts) {
    std::string names;
    for (std::size_t bit = 0; bit < volume::names.size(); ++bit) {
        if ((parts >> bit & 1U) != 0)
            names.append(names.empty() ? "" : " ").append(volume::names[bit]);
    }
    machine.enter();
    log_event(LogLevel::info, "rewound", {{"to_step", step}, {"parts", names}});
}

} // namespace

void Archive::record() {
    if (std::exchange(generation_, admin_.generation()) != admin_.generation()) moments_.clear();
    if (admin_.founding()) return;
    Moment& moment = moments_.emplace_back(Moment{.step = world_.now()});
    bool untouched = world_.skewed == 0;
    for (Machine& machine : machines_) {
        const Condition& is = machine.condition;
        if (!machine.unit || is.leftover) continue;
        untouched = untouched && is_untouched(is);
        // To restore a machine to before its first start is to wipe it.
        if (is.doomed || is.misconfigured || !machine.host().exists(log_directory)) continue;
        moment.copies[machine.id()] = {
            *machine.unit, machine.drive().image(), machine.host().files()};
    }
    if (!world_.rewound) {
        promise_ = untouched ? Promise::service : Promise::none;
        if (admin_.steady()) moment.members = admin_.members();
    }
    moment.promise = promise_;
}

/// The members change most often near the beginning.
const Archive::Moment& Archive::draw_moment() {
    const std::size_t last = moments_.size() - 1;
    return moments_[draws_.between(0, draws_.one_in(2) ? last : draws_.between(0, last))];
}

std::vector<Machine*> Archive::restore() {
    PROMTACT_ASSERT(!moments_.empty() && moments_.back().step == world_.now());
    if (draws_.one_in(3)) return restore_all();
    if (world_.rewound && promise_ != Promise::none && draws_.one_in(2))
        return restore_some(volume::witness);
    promise_ = Promise::none;
    if (draws_.one_in(3))
        return restore_some(static_cast<unsigned>(draws_.between(1, volume::all)));
    return restore_some(draws_.one_in(3) ? volume::all : volume::data);
}

std::vector<Machine*> Archive::restore_all() {
    const Moment& moment = draw_moment();
    const unsigned parts = std::array{
        volume::all, volume::data, volume::data & ~volume::witness,
        volume::store}[draws_.between(0, 3)];
    const Promise before = std::exchange(promise_, moment.promise);
    if ((parts & volume::other_files) == 0) {
        const bool same = moment.members == admin_.members();
        promise_ = std::min({promise_, before, same ? Promise::service : Promise::agreement});
    }
    std::vector<Machine*> changed;
    for (Machine& machine : machines_) {
        if (put_back(machine, moment, parts) || put_back(machine, moment, volume::all)) {
            changed.push_back(&machine);
        } else {
            machine.clear();
        }
    }
    // A later cluster file may have dropped a founder, whose address is nowhere else.
    for (const auto& [id, copy] : moment.copies) {
        const wire::ClusterFile& file = admin_.at(id).unit->cluster;
        const auto listed = [&file](const auto& node) { return file.find(node.id) != nullptr; };
        if (!std::ranges::all_of(copy.unit.cluster.nodes, listed))
            put_back(admin_.at(id), moment, volume::cluster_file);
    }
    return changed;
}

std::vector<Machine*> Archive::restore_some(unsigned parts) {
    const Moment& common = draw_moment();
    const bool together = !draws_.one_in(4);
    const std::uint64_t quarters = draws_.between(2, 4);
    std::vector<Machine*> changed;
    for (Machine& machine : machines_) {
        if (draws_.between(1, 4) > quarters) continue;
        if (put_back(machine, together ? common : draw_moment(), parts))
            changed.push_back(&machine);
    }
    return changed;
}

bool Archive::put_back(Machine& machine, const Moment& moment, unsigned parts) {
    if (!moment.copies.contains(machine.id())) return false;
    const Copy& copy = moment.copies.at(machine.id());
    if (parts != volume::all && (!machine.unit || machine.unit->id != copy.unit.id)) return false;
    machine.kill(1);
    log_restore(machine, moment.step, parts);
    if ((parts & volume::cluster_file) != 0) machine.unit = copy.unit;
    const auto chosen = [parts](const auto& named) {
        const std::string& path = named.first;
        if (path == log_directory) return (parts & volume::log) != 0;
        if (path == snapshot_directory) return (parts & volume::snapshots) != 0;
        return (parts & (path.ends_with(service::witness_name) ? volume::witness
                                                               : volume::other_files)) != 0;
    };
    for (const auto& directory : std::map(machine.drive().directories()))
        if (chosen(directory)) machine.drive().remove_directory(directory.first);
    for (const auto& directory : copy.volumes)
        if (chosen(directory)) machine.drive().restore(copy.volumes, directory.first);
    std::erase_if(machine.host().files(), chosen);
    for (const auto& file : copy.files)
        if (chosen(file)) machine.host().files().insert(file);
    return true;
}

} // namespace promtact::service_sim
