// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/rebuild.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/os/log.hpp>

#include "disk/loss_record.hpp"
#include "disk/store_files.hpp"
#include "salvage.hpp"

namespace promtact::service {
namespace {

constexpr std::uint64_t sync_mark_interval_ns = 100'000'000;
constexpr const char* log_set_aside = "wal.damaged"; // later ones have a number too

std::string child(const std::string& directory, const std::string& name) {
    return directory + "/" + name;
}

/// A founder needs the first configuration back, because a leader sends it only inside a snapshot.
Result<void> replace_snapshots(
    Host& host, Storage& files, const std::string& path, const raft_store::StoreOptions& store) {
    PROMTACT_TRY_ASSIGN(const auto names, host.list(path));
    for (const std::string& name : names) {
        const std::string file = child(path, name);
        if (wal::parse_snapshot_name(name)) PROMTACT_TRY(set_aside(host, file, file));
    }
    if (store.first == raft::Configuration{}) return {};
    PROMTACT_TRY_ASSIGN(auto snapshots, raft_store::Snapshots::open(files, store));
    PROMTACT_TRY(snapshots.begin({.configuration = store.first}));
    PROMTACT_TRY(snapshots.finish());
    return {};
}

Result<void> write_rebuilt_log(
    Host& host, const std::string& path, const Salvage& remains, raft_store::StoreOptions store) {
    const std::string partial = path + partial_log;
    PROMTACT_TRY_ASSIGN(const auto files, host.open_directory(partial, false));
    store.log.uuid = host.random_id();
    store.log.entropy = host.random();
    host.scale(store);
    PROMTACT_TRY(write_remains(*files, remains, store));
    return host.rename(partial, path + rebuilt_log);
}

/// A log that was set aside for want of its snapshot holds the entries after that snapshot.
Result<bool> take_entries_set_aside(
    Host& host, const std::string& path, const raft::SnapshotMeta& snapshot,
    const raft_store::StoreOptions& store, Salvage& remains) {
    if (!remains.behind_snapshot) return false;
    PROMTACT_TRY_ASSIGN(const auto names, host.list(path));
    std::optional<Salvage> best;
    for (const std::string& name : names) {
        if (!name.starts_with(log_set_aside)) continue;
        // The operator may have deleted a part of it, which must not prevent the start.
        const auto log = host.open_directory(child(path, name), true);
        if (!log) continue;
        auto read = read_remains(**log, snapshot, store);
        if (!read || !*read || !remains.gains_from(**read)) continue;
        if (!best || (*read)->end > best->end) best = std::move(*read);
    }
    if (best) remains.take_entries(std::move(*best));
    return best.has_value();
}

enum class Rebuild : std::uint8_t {
    any_damage,
    returned_snapshot, // only if the log is behind its snapshot
    more_entries,      // only if a log that was set aside has some
};

/// False if there is nothing to rebuild, or the damage is not of a kind that peers can repair.
Result<bool> rebuild_store(
    Host& host, const std::string& path, const raft_store::StoreOptions& store, Rebuild scope) {
    PROMTACT_TRY_ASSIGN(const auto log, host.open_directory(path + "/wal", true));
    PROMTACT_TRY_ASSIGN(const auto images, host.open_directory(path + "/snapshots", false));
    std::optional<raft::SnapshotMeta> snapshot; // the newest intact one
    bool all_damaged = false;
    if (const auto found = raft_store::Snapshots::open(*images, store)) {
        if (found->any()) snapshot = found->newest();
    } else {
        if (found.error().code != Errc::corrupt) return found.error();
        all_damaged = true;
    }
    PROMTACT_TRY_ASSIGN(auto remains, read_remains(*log, snapshot, store));
    if (!remains) return false;
    // The store refuses such files even if its log needs none of them.
    remains->damaged = remains->damaged || all_damaged;
    if (remains->damaged ? scope != Rebuild::any_damage : !remains->behind_snapshot) return false;
    bool gained = false;
    if (snapshot) {
        PROMTACT_TRY_ASSIGN(gained, take_entries_set_aside(host, path, *snapshot, store, *remains));
    }
    if (scope == Rebuild::more_entries && !gained) return false;
    const raft_store::SyncMark& mark = *remains->note.mark;
    const bool complete = !remains->damaged && mark.bounds_loss && remains->end >= mark.reached;
    // The only voter would lead with what is left.
    if (!complete && remains->configuration.voters == std::vector{store.member} &&
        !remains->configuration.is_joint() &&
        remains->note.floor.index <= remains->configuration_index) {
        return false;
    }
    PROMTACT_TRY(host.reset_directory(path + partial_log));
    if (!snapshot) PROMTACT_TRY(replace_snapshots(host, *images, path + "/snapshots", store));
    if (const Result<void> written = write_rebuilt_log(host, path, *remains, store); !written) {
        // The disk may be full, and the first error is the one to report.
        static_cast<void>(host.reset_directory(path + partial_log).has_value());
        return written.error();
    }
    PROMTACT_TRY(install_rebuilt_log(host, path));
    if (remains->behind_snapshot) {
        log_event(
            LogLevel::info, "a missing snapshot is back",
            {{"index", remains->base}, {"last_index", remains->end.index}});
    } else if (remains->end.index == remains->base && remains->end < mark.reached) {
        log_event(
            LogLevel::warn,
            "no entry continues a snapshot; if snapshot files are only elsewhere, keep "
            "wal.damaged, "
            "stop this member, put them back and start it again",
            {{"path", path + "/snapshots"}});
    }
    return true;
}

Result<OpenedDisk>
open_store(const DataDirectory& directory, IoMode mode, const raft_store::StoreOptions& store) {
    PROMTACT_TRY_ASSIGN(auto disk, directory.open_disk(mode, store));
    raft::Recovered recovered = disk->store().take_recovered();
    PROMTACT_TRY(apply_loss_record(directory, recovered));
    return OpenedDisk{std::move(disk), std::move(recovered)};
}

/// A store also opens with a returned snapshot if that came from a leader, but without the entries
/// after it.
bool may_regain_entries(const Host& host, const std::string& path, const raft::Recovered& found) {
    const raft::Index base = found.snapshot.index;
    if (!found.hard.possible_loss || base == 0 || found.hard.reached.index <= base) return false;
    if (!found.entries.empty() && found.entries.back().last() > base) return false;
    const auto names = host.list(path);
    return names && std::ranges::any_of(*names, [](const std::string& name) {
               return name.starts_with(log_set_aside);
           });
}

Result<OpenedDisk> open_with_repairs(
    const DataDirectory& directory, IoMode mode, raft_store::StoreOptions store,
    const raft::Configuration& founders, Rebuild scope) {
    Host& host = directory.host();
    const std::string& path = directory.path();
    store.cluster = directory.identity().cluster;
    store.member = directory.identity().member;
    PROMTACT_TRY(install_rebuilt_log(host, path));
    // The log says whether a snapshot is missing too. A link to an absent volume stays an error.
    if (host.exists(path + "/wal") && !host.exists(path + "/snapshots") &&
        host.reset_directory(path + "/snapshots"))
        log_event(LogLevel::warn, "snapshots/ was deleted; made it again", {{"path", path}});
    PROMTACT_TRY(copy_linked_files(host, path));
    Result<OpenedDisk> opened = open_store(directory, mode, store);
    if (opened ? !may_regain_entries(host, path, opened->recovered)
               : opened.error().code != Errc::corrupt)
        return opened;
    store.first = founders;
    if (opened) {
        PROMTACT_TRY(opened->disk->close());
        *opened = {};
        // The store opens as it is, and a leader can still repair it.
        if (const Result<bool> rebuilt = rebuild_store(host, path, store, Rebuild::more_entries);
            !rebuilt) {
            log_event(
                LogLevel::warn, "cannot take entries from the log that was set aside",
                {{"reason", rebuilt.error().context}});
            PROMTACT_TRY(install_rebuilt_log(host, path));
        }
        return open_store(directory, mode, store);
    }
    Error damage = opened.error();
    const Result<bool> rebuilt = rebuild_store(host, path, store, scope);
    if (!rebuilt) damage.context += "; rebuilding the store failed: " + rebuilt.error().context;
    if (rebuilt && !*rebuilt) damage.context += "; replace this member, or restore a backup";
    if (!rebuilt || !*rebuilt) return damage;
    host.note(Event::store_rebuilt);
    log_event(
        LogLevel::warn, "rebuilt the damaged store with its term and vote",
        {{"damage", damage.context}});
    return open_store(directory, mode, store);
}

} // namespace

Result<OpenedDisk> open_or_rebuild(const DataDirectory& directory, const ServerOptions& options) {
    return open_with_repairs(
        directory, options.io,
        {.suspect_every_crash = options.cluster.strict_recovery,
         .mark_interval_ns = sync_mark_interval_ns,
         .survive_snapshot_errors = true},
        options.cluster.find(options.id)->join ? raft::Configuration{}
                                               : founders_of(options.cluster),
        options.cluster.nodes.size() < 2 ? Rebuild::returned_snapshot : Rebuild::any_damage);
}

Result<OpenedDisk> open_for_reading(const DataDirectory& directory) {
    return open_with_repairs(directory, IoMode::pwrite, {}, {}, Rebuild::returned_snapshot);
}

} // namespace promtact::service
