// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Single files that are deleted, linked or replaced by copies, on any number of members. The
// operator helps only if a file holds data: it puts a deleted one back, and restarts a member whose
// file was replaced.
#include <array>
#include <optional>
#include <utility>

#include <promtact/wal/scan.hpp>
#include <promtact/wal/snapshot_store.hpp>

#include "copies.hpp"
#include "disk/witness_file.hpp"
#include "sim/admin.hpp"

namespace promtact::service_sim {
namespace {

constexpr const char* waste_basket = "/dev/null/waste";

enum class FileRole : std::uint8_t { spare, leftover, log, snapshot, identity, witness };

/// A leftover is a released segment, or a spare that is being made.
FileRole role_in_log(const std::string& name, const wal::ScanReport& log) {
    if (name == wal::super_name || log.segments.empty()) return FileRole::log;
    const std::uint64_t number = wal::parse_segment_name(name);
    if (number < log.first_live_segment) return FileRole::leftover;
    // After a seal, the first write to the next segment may be in flight.
    const wal::SegmentFacts& last = log.segments.back();
    return number > last.segment + (last.sealed ? 1 : 0) ? FileRole::spare : FileRole::log;
}

std::vector<std::string> files_with_role(Drive& drive, FileRole role) {
    const std::string top = std::string(data_directory) + "/";
    if (role == FileRole::identity) return {top + "member.json"};
    if (role == FileRole::witness) return {top + service::witness_name};
    drive.disk().hurry();
    const auto durable = drive.durable(log_directory);
    wal::LogScan scan(*durable, {.chunk_bytes = 16 * wal::block_bytes});
    scan.run();
    const std::string directory = role == FileRole::snapshot ? snapshot_directory : log_directory;
    std::vector<std::string> paths;
    for (const std::string& name : drive.list(directory)) {
        if (role == FileRole::snapshot || role_in_log(name, scan.report()) == role)
            paths.push_back(directory + "/" + name);
    }
    return paths;
}

} // namespace

/// As a script would, it treats a file of the same role on each member.
sim::Tried Admin::tamper(Tampering how, Machine& machine, std::uint64_t end) {
    if (!steady() || !may_swap(machine)) return sim::Tried::not_now;
    constexpr std::array roles{FileRole::spare,    FileRole::spare,    FileRole::leftover,
                               FileRole::leftover, FileRole::log,      FileRole::log,
                               FileRole::snapshot, FileRole::identity, FileRole::witness};
    // The last two are never kept open, so only their deletion has an effect.
    const FileRole role =
        roles[draws_.between(0, roles.size() - (how == Tampering::remove ? 1 : 3))];
    if (role == FileRole::witness && harmed_ != 0)
        return sim::Tried::not_now; // it may be the evidence
    const bool unused = role == FileRole::spare || role == FileRole::leftover;
    sim::Tried tried = sim::Tried::not_now;
    for (Machine* one : with_others(machine)) {
        if (!may_swap(*one)) continue;
        const std::vector<std::string> paths = files_with_role(one->drive(), role);
        if (paths.empty()) continue;
        const std::string& path = paths[draws_.between(0, paths.size() - 1)];
        const bool temporary = path.ends_with(wal::snapshot_temporary_name);
        if (temporary && how == Tampering::replace) continue;
        if (role == FileRole::snapshot) one->drive().harm.snapshot_failed = true;
        if (draws_.one_in(4)) one->kill(1);
        tamper_with_file(how, *one, path, !unused && !temporary && role != FileRole::witness, end);
        if (unused) world_.reach(goal::tidied);
        tried = sim::Tried::taken;
    }
    return tried;
}

void Admin::tamper_with_file(
    Tampering how, Machine& machine, const std::string& path, bool holds_data, std::uint64_t end) {
    Drive& drive = machine.drive();
    switch (how) {
    case Tampering::remove:
        if (holds_data) return remove_for_a_while(machine, path, end);
        if (machine.host().files().erase(path) == 0 && drive.examine(path)) drive.remove_file(path);
        return;
    case Tampering::link:
        drive.set_linked(path, true);
        return later(within(16 * election_steps, end), machine, [&drive, path] {
            drive.set_linked(path, false);
        });
    case Tampering::replace:
        if (!drive.copy_file(drive, path, path) || !holds_data || machine.process() == nullptr)
            return;
        machine.condition.tampered = true;
        return later(within(4 * election_steps, end), machine, [&machine] {
            if (std::exchange(machine.condition.tampered, false)) machine.kill(1);
        });
    }
    PROMTACT_UNREACHABLE();
}

void Admin::remove_for_a_while(Machine& machine, const std::string& path, std::uint64_t end) {
    const std::string kept = std::string(waste_basket) + "/file";
    std::optional<std::string> text;
    if (const auto file = machine.host().files().extract(path)) {
        text = file.mapped();
    } else {
        machine.drive().make_directory(waste_basket);
        machine.drive().rename_file(path, kept);
    }
    machine.condition.tampered = machine.held = true;
    // It may go on acknowledging until it notices.
    const std::uint64_t excused = std::exchange(machine.condition.excused, ~std::uint64_t{0});
    later(within(6 * election_steps, end), machine, [&machine, path, kept, text, excused] {
        if (!std::exchange(machine.condition.tampered, false)) return;
        machine.held = false;
        machine.condition.excused = excused;
        if (text) machine.host().files().try_emplace(path, *text);
        if (!machine.host().exists(path)) machine.drive().rename_file(kept, path);
    });
}

} // namespace promtact::service_sim
