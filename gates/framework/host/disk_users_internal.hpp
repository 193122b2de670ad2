// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds other programs that bulk I/O could stall. Writes nothing and needs no privilege.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

#include <sys/stat.h>

namespace promtact::gates::disk_users {

/// What a device served in one slot.
struct Load {
    std::uint64_t requests = 0;
    std::uint64_t bytes = 0;
    std::uint64_t busy_ms = 0;
    bool synced = false;
};

inline constexpr std::chrono::milliseconds slot{100};
/// Journal commits and writeback each come every 5 s, so system logs leave a gap this long.
inline constexpr std::size_t quiet_slots = 22;
inline constexpr std::size_t slots_max = 80;

enum class Use : std::uint8_t { idle, syncs, heavy };

/// Takes slots until the last quiet_slots had no sync and little load, or slots_max have passed.
Use watch_use(const std::function<Load()>& next);

/// Names a process that has a file below `directory` open for writing; empty if none is visible.
/// The output of this command and /var/log do not count.
std::string find_writer(const std::filesystem::path& directory);

/// Why the disk is in use; empty if it is idle. `stop` is polled, and ends the wait.
std::string find_user(const std::filesystem::path& directory, const std::function<bool()>& stop);

/// Calls `visit` with the regular files on the directory's filesystem, the shallowest first, until
/// it returns true. Gives up in a large tree.
void walk_files(
    const std::filesystem::path& directory,
    const std::function<bool(const std::string& path, const struct stat& status)>& visit);

} // namespace promtact::gates::disk_users
