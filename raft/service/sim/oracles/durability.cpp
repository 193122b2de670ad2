// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "durability.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/raft/configuration_entry.hpp>
#include <promtact/raft/quorum.hpp>
#include <promtact/store/replay.hpp>
#include <promtact/store/snapshots.hpp>

#include "disk/backup_file.hpp"
#include "disk/rebuild.hpp"

namespace promtact::service_sim {

DurableLog::DurableLog(Machine& machine) {
    PROMTACT_ASSERT(machine.unit.has_value());
    const auto images = machine.drive().durable(snapshot_directory);
    const auto snapshots = raft_store::Snapshots::open(
        *images, {.cluster = machine.unit->cluster.id(), .member = machine.unit->id});
    if (!snapshots) return;
    raft_store::Replay replay;
    const auto log = machine.drive().durable(log_directory);
    wal::LogScan scan(
        *log, {.chunk_bytes = 16 * wal::block_bytes,
               .on_frame = [&replay](const wal::FrameHeader& header, auto frame) {
                   replay.take(header, frame);
               }});
    scan.run();
    if (scan.report().verdict == wal::Verdict::refuse || replay.error()) return;
    const Result<bool> follows =
        replay.follows(snapshots->newest().index, snapshots->newest().term);
    if (!follows) return;
    snapshot_ = snapshots->newest();
    if (*follows) entries_ = replay.entries();
}

raft::LogPosition DurableLog::end() const {
    if (entries_.empty()) return {snapshot_.term, snapshot_.index};
    return {entries_.back().term(entries_.back().size() - 1), entries_.back().last()};
}

bool DurableLog::holds(raft::Index index, const wire::Request& write) const {
    if (index <= snapshot_.index) return true;
    for (const raft::Entries& run : entries_) {
        if (index < run.first() || index > run.last()) continue;
        const std::string_view data =
            text_of(run[static_cast<std::uint32_t>(index - run.first())].data);
        return data.find(write.key) != std::string_view::npos &&
               data.find(write.value) != std::string_view::npos;
    }
    return false;
}

std::vector<raft::Configuration> DurableLog::configurations_from(raft::Index index) const {
    std::vector found{snapshot_.configuration};
    for (const raft::Entries& run : entries_) {
        for (const raft::Entry& entry : run) {
            if (entry.kind != raft::EntryKind::configuration || entry.index <= snapshot_.index)
                continue;
            if (entry.index <= index) found.clear();
            found.push_back(raft::decode_configuration_entry(entry.data)->configuration);
        }
    }
    return found;
}

void excuse_durable_entries(Machine& machine) {
    machine.condition.excused =
        std::max(machine.condition.excused, DurableLog(machine).end().index);
}

void check_acknowledgement(
    const World& world, std::deque<Machine>& machines, NodeId server, raft::Index index,
    const wire::Request& write) {
    const Condition& own = machines[server.value() - 1].condition;
    if (own.doomed || (own.leftover && !own.clone)) return; // of another cluster
    // A member counts unless its disk is there to be read, and the run has not taken the entry.
    std::vector<Machine*> readable;
    std::set<raft::NodeId> lacking;
    for (Machine& machine : machines) {
        const Condition& is = machine.condition;
        if (!machine.unit || is.leftover || is.doomed || is.misconfigured || index <= is.excused)
            continue;
        readable.insert(machine.id() == server ? readable.begin() : readable.end(), &machine);
        lacking.insert(machine.unit->id);
    }
    const auto is_quorum = [&lacking](const raft::Configuration& members) {
        return !members.voters.empty() && raft::has_quorum(members, [&lacking](raft::NodeId id) {
            return !lacking.contains(id);
        });
    };
    std::vector<raft::Configuration> configurations;
    std::string text = format_text("machine {} acknowledges index {}", server.value(), index);
    for (Machine* machine : readable) {
        const DurableLog log(*machine);
        const bool holds = log.holds(index, write);
        if (holds) lacking.erase(machine->unit->id);
        if (holds || index <= own.excused) {
            for (raft::Configuration& members : log.configurations_from(index))
                configurations.push_back(std::move(members));
        }
        if (std::ranges::any_of(configurations, is_quorum)) return;
        text += format_text(
            "; member {}{}", machine->unit->id,
            holds ? " has it"
                  : " lacks it and would recover up to " + std::to_string(log.end().index));
    }
    // A configuration is in force before it is on any disk.
    std::vector<raft::NodeId> voters;
    for (const wire::Member& member :
         machines[server.value() - 1].process()->node().status().members)
        if (!member.learner) voters.push_back(member.id);
    if (!is_quorum(raft::make_configuration(voters)))
        world.violate("a quorum would recover each acknowledged write", text);
}

namespace {

Result<std::string> restore_and_load(const World& world, const std::string& backup) {
    const NodeId machine(world.machines + 1);
    SimHost host(world, machine);
    service::ServerOptions options{.id = 1, .machine = world.machine_type};
    options.cluster.nodes = {
        {.id = 1, .peer = address_of(machine, peer_port), .data_dir = data_directory}};
    PROMTACT_TRY(host.write_file(backup_path, backup));
    PROMTACT_TRY(service::restore_backup(backup_path, data_directory, host));
    PROMTACT_TRY_ASSIGN(auto directory, service::DataDirectory::create(data_directory, host));
    PROMTACT_TRY(directory.adopt(options));
    host.drive().disk().crash();
    PROMTACT_TRY_ASSIGN(const auto opened, service::open_or_rebuild(directory, options));
    PROMTACT_TRY_ASSIGN(
        const auto state, service::read_state(opened.disk->store().snapshots().read(), nullptr));
    PROMTACT_TRY(state.machine->start());
    return to_hex(state.machine->digest());
}

} // namespace

void check_restore(
    const World& world, std::string_view property, const std::string& backup,
    const std::string& digest) {
    auto& observer = engine::detail::thread_disks.observer; // traces show only the run's own disks
    auto* const tracing = std::exchange(observer, nullptr);
    const Result<std::string> restored = restore_and_load(world, backup);
    observer = tracing;
    if (!restored) return world.violate(property, restored.error().context);
    if (*restored != digest) world.violate(property, "the restored state differs");
}

} // namespace promtact::service_sim
