// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/rebuild.hpp"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/file_storage.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/log.hpp>
#include <promtact/base/read_file.hpp>

#include "disk/empty_directory.hpp"
#include "disk/remains.hpp"

namespace promtact::service {
namespace {

constexpr std::uint64_t sync_mark_interval_ns = 100'000'000;
constexpr const char* partial_log = "/wal.partial";
constexpr const char* rebuilt_log = "/wal.rebuilt"; // complete, and not yet in its place

Result<void> rename_durably(const std::filesystem::path& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0)
        return Error::from_errno(errno, "rename " + from.string() + " to " + to);
    return sync_directory(from.parent_path());
}

/// An earlier copy may hold the only remains of an entry, so it is never replaced.
Result<void> set_aside(const std::string& path) {
    std::string name = path + ".damaged";
    for (int copy = 2; file_kind(name) != FileKind::absent; ++copy)
        name = path + ".damaged." + std::to_string(copy);
    PROMTACT_TRY(rename_durably(path, name));
    log_event(LogLevel::warn, "kept damaged data; delete it after the repair", {{"path", name}});
    return {};
}

Result<void> install_rebuilt_log(const std::string& path) {
    if (file_kind(path + rebuilt_log) == FileKind::absent) return {};
    if (file_kind(path + "/wal") != FileKind::absent) PROMTACT_TRY(set_aside(path + "/wal"));
    return rename_durably(path + rebuilt_log, path + "/wal");
}

Result<std::optional<raft::SnapshotMeta>>
newest_intact_snapshot(Storage& files, const raft_store::StoreOptions& store) {
    const auto snapshots = raft_store::Snapshots::open(files, store);
    if (!snapshots && snapshots.error().code != Errc::corrupt) return snapshots.error();
    return snapshots && snapshots->any() ? std::optional(snapshots->newest()) : std::nullopt;
}

/// A founder needs the first configuration back, because a leader sends it only inside a snapshot.
Result<void> replace_snapshots(
    Storage& files, const std::filesystem::path& path, const raft_store::StoreOptions& store) {
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    for (const std::string& name : names)
        if (wal::parse_snapshot_name(name)) PROMTACT_TRY(set_aside(path / name));
    if (store.first == raft::Configuration{}) return {};
    PROMTACT_TRY_ASSIGN(auto snapshots, raft_store::Snapshots::open(files, store));
    PROMTACT_TRY(snapshots.begin({.configuration = store.first}));
    PROMTACT_TRY(snapshots.finish());
    return {};
}

Result<void>
write_rebuilt_log(const std::string& path, const Remains& remains, raft_store::StoreOptions store) {
    const std::string partial = path + partial_log;
    PROMTACT_TRY_ASSIGN(const auto files, FileStorage::open(partial, {}));
    store.log.uuid = wire::random_cluster_id();
    store.log.entropy = load_le<std::uint64_t>(wire::random_cluster_id(), 0);
    PROMTACT_TRY(write_remains(*files, remains, store));
    return rename_durably(partial, path + rebuilt_log);
}

/// False if the damage is not of a kind that peers can repair.
Result<bool> rebuild_store(const std::string& path, const raft_store::StoreOptions& store) {
    PROMTACT_TRY_ASSIGN(const auto log, FileStorage::open(path + "/wal", {.read_only = true}));
    PROMTACT_TRY_ASSIGN(const auto images, FileStorage::open(path + "/snapshots", {}));
    PROMTACT_TRY_ASSIGN(const auto snapshot, newest_intact_snapshot(*images, store));
    PROMTACT_TRY_ASSIGN(const auto remains, read_remains(*log, snapshot, store));
    if (!remains) return false;
    // The only voter would lead with what is left.
    if (remains->configuration.voters == std::vector{store.member} &&
        !remains->configuration.is_joint() &&
        remains->note.floor.index <= remains->configuration_index) {
        return false;
    }
    PROMTACT_TRY(make_empty_directory(path + partial_log));
    if (!snapshot) PROMTACT_TRY(replace_snapshots(*images, path + "/snapshots", store));
    if (const Result<void> written = write_rebuilt_log(path, *remains, store); !written) {
        // The disk may be full, and the first error is the one to report.
        static_cast<void>(make_empty_directory(path + partial_log).has_value());
        return written.error();
    }
    PROMTACT_TRY(install_rebuilt_log(path));
    return true;
}

raft::Configuration founders_known_to(const ServerOptions& options) {
    if (options.cluster.find(options.id)->join) return {};
    std::vector<raft::NodeId> ids;
    for (const wire::NodeConfig& node : options.cluster.nodes)
        if (!node.join) ids.push_back(node.id);
    return raft::make_configuration(ids);
}

} // namespace

Result<std::unique_ptr<Disk>>
open_or_rebuild(const DataDirectory& directory, const ServerOptions& options) {
    raft_store::StoreOptions store{
        .cluster = directory.identity().cluster,
        .member = options.id,
        .suspect_every_crash = options.cluster.strict_recovery,
        .mark_interval_ns = sync_mark_interval_ns};
    PROMTACT_TRY(install_rebuilt_log(directory.path()));
    auto disk = directory.open_disk(options.io, store);
    if (disk || disk.error().code != Errc::corrupt || options.cluster.nodes.size() < 2) return disk;
    Error damage = disk.error();
    store.first = founders_known_to(options);
    const Result<bool> rebuilt = rebuild_store(directory.path(), store);
    if (!rebuilt) damage.context += "; rebuilding the store failed: " + rebuilt.error().context;
    if (!rebuilt || !*rebuilt) return damage;
    log_event(
        LogLevel::warn, "rebuilt the damaged store with its term and vote",
        {{"damage", damage.context}});
    return directory.open_disk(options.io, store);
}

} // namespace promtact::service
