// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/store_files.hpp"

#include <cerrno>
#include <vector>

#include <promtact/base/os/log.hpp>
#include <promtact/wal/format.hpp>
#include <promtact/wal/snapshot_store.hpp>

namespace promtact::service {
namespace {

constexpr const char* installing_log = "/wal.installing"; // the old log has been set aside

/// Each name begins with a slash.
Result<std::vector<std::string>> store_files_in(const Host& host, const std::string& directory) {
    PROMTACT_TRY_ASSIGN(const auto names, host.list(directory));
    std::vector<std::string> files;
    for (const std::string& name : names) {
        if (name == wal::super_name || wal::parse_segment_name(name) != 0 ||
            wal::parse_snapshot_name(name) || name == wal::snapshot_temporary_name)
            files.push_back(std::string("/").append(name));
    }
    return files;
}

Result<void> copy_store_files(Host& host, const std::string& from, const std::string& to) {
    PROMTACT_TRY_ASSIGN(const auto files, store_files_in(host, from));
    for (const std::string& file : files)
        PROMTACT_TRY(host.copy_file(from + file, to + file));
    return {};
}

/// False if wal/ must stay, because it is a mount point or a link to another volume.
Result<bool> move_log_aside(Host& host, const std::string& log) {
    if (host.is_linked(log)) return false;
    if (!host.exists(log)) return true;
    const Result<void> moved = set_aside(host, log, log);
    if (moved) return true;
    if (moved.error().sys_errno == EBUSY || moved.error().sys_errno == EXDEV) return false;
    return moved.error();
}

} // namespace

/// An earlier copy may hold the only remains of an entry, so it is never replaced.
Result<void> set_aside(Host& host, const std::string& from, const std::string& original) {
    std::string name = original + ".damaged";
    for (int copy = 2; host.exists(name); ++copy)
        name = original + ".damaged." + std::to_string(copy);
    PROMTACT_TRY(host.rename(from, name));
    log_event(LogLevel::warn, "kept damaged data; delete it after the repair", {{"path", name}});
    return {};
}

Result<void> install_rebuilt_log(Host& host, const std::string& path) {
    const std::string log = path + "/wal";
    const std::string partial = path + partial_log;
    if (host.exists(path + rebuilt_log)) {
        PROMTACT_TRY_ASSIGN(const bool moved, move_log_aside(host, log));
        if (moved) return host.rename(path + rebuilt_log, log);
        PROMTACT_TRY(host.reset_directory(partial));
        PROMTACT_TRY(copy_store_files(host, log, partial));
        PROMTACT_TRY(set_aside(host, partial, log));
        PROMTACT_TRY(host.rename(path + rebuilt_log, path + installing_log));
    }
    if (!host.exists(path + installing_log)) return {};
    PROMTACT_TRY_ASSIGN(const auto old_files, store_files_in(host, log));
    for (const std::string& file : old_files)
        PROMTACT_TRY(host.remove_file(log + file));
    PROMTACT_TRY(copy_store_files(host, path + installing_log, log));
    PROMTACT_TRY(host.rename(path + installing_log, partial));
    return host.reset_directory(partial);
}

Result<void> copy_linked_files(Host& host, const std::string& path) {
    for (const std::string& directory : {path + "/wal", path + "/snapshots"}) {
        // Opening the store reports a directory that cannot be listed.
        for (const std::string& name : store_files_in(host, directory).value_or({})) {
            const std::string file = directory + name;
            if (!host.is_linked(file)) continue;
            PROMTACT_TRY(host.copy_file(file, file));
            log_event(LogLevel::warn, "replaced a linked file by a copy", {{"path", file}});
        }
    }
    return {};
}

} // namespace promtact::service
