// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/wal/staged_log.hpp>

#include "repair_internal.hpp"

namespace promtact::wal {
namespace {

Result<void> rename_between_syncs(SnapshotPump& pump, std::string_view from, std::string_view to) {
    PROMTACT_TRY(pump.sync_dir());
    PROMTACT_TRY(pump.rename(from, to));
    return pump.sync_dir();
}

} // namespace

bool StagedStorage::submit(const IoOp& op) {
    IoOp staged = op;
    for (std::string_view* name : {&staged.name, &staged.new_name})
        if (!name->empty()) *name = *names_.insert(std::string(*name).append(staged_suffix)).first;
    if (op.kind == IoKind::list) staged.offset = UINT32_MAX; // skips every entry
    if (!directory_->submit(staged)) return false;
    ++in_flight_;
    return true;
}

std::size_t StagedStorage::poll(std::span<IoDone> done) {
    const std::size_t count = directory_->poll(done);
    in_flight_ -= count;
    return count;
}

std::size_t StagedStorage::wait(std::span<IoDone> done, std::uint64_t timeout_ns) {
    const std::size_t count = directory_->wait(done, timeout_ns);
    in_flight_ -= count;
    return count;
}

void StagedStorage::drain() {
    std::array<IoDone, 16> done{};
    while (in_flight_ > 0)
        static_cast<void>(wait(done, 1'000'000'000));
}

/// The name of the new SUPER records the phase, and so whose the files named *.seg are.
Result<void> install_staged_log(Storage& directory) {
    SnapshotPump pump(directory);
    PROMTACT_TRY_ASSIGN(const std::vector<std::string> names, list_names(pump));
    PROMTACT_TRY(pump.sync_dir()); // a killed process may have left the phase in the cache only
    if (std::ranges::count(names, super_install_name) == 0) {
        if (std::ranges::count(names, super_retire_name) == 0) {
            const std::string staged = std::string(super_name).append(staged_suffix);
            PROMTACT_TRY(rename_between_syncs(pump, staged, super_retire_name));
        }
        for (const std::string& name : names) {
            if (name == super_name || parse_segment_name(name) != 0)
                PROMTACT_TRY(pump.rename(name, quarantine_name(name, names)));
        }
        PROMTACT_TRY(rename_between_syncs(pump, super_retire_name, super_install_name));
    }
    for (const std::string& name : names) {
        if (!name.ends_with(staged_suffix)) continue;
        const std::string segment = name.substr(0, name.size() - staged_suffix.size());
        if (parse_segment_name(segment) != 0) PROMTACT_TRY(pump.rename(name, segment));
    }
    return rename_between_syncs(pump, super_install_name, super_name);
}

bool is_staged_name(std::string_view name) noexcept {
    if (name == import_marker_name) return true;
    if (!name.ends_with(staged_suffix)) return false;
    name.remove_suffix(staged_suffix.size());
    return name == super_name || parse_segment_name(name) != 0 ||
           parse_segment_name(name, true) != 0;
}

Result<void> discard_staged_log(Storage& directory) {
    SnapshotPump pump(directory);
    PROMTACT_TRY_ASSIGN(const std::vector<std::string> names, list_names(pump));
    for (const std::string& name : names)
        if (is_staged_name(name)) PROMTACT_TRY(pump.unlink(name));
    return pump.sync_dir();
}

} // namespace promtact::wal
