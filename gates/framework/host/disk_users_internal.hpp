// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds other programs that bulk I/O could stall. Writes nothing and needs no privilege.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/host/block_device.hpp>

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

/// A disk that rests may still hold a live database, so this can only forbid a load.
enum class Use : std::uint8_t { rests, syncs, heavy };

/// Returns a function that gives what the devices_reached() served since its previous call.
std::function<Load()> load_meter(const BlockDeviceFacts& top, const SystemRoots& roots = {});

/// Takes slots until the last quiet_slots had no sync and little load, or slots_max have passed.
Use watch_use(const std::function<Load()>& next);

/// The other devices of the XFS or ext4 on a device: an external journal, and a realtime device.
std::vector<std::string> journal_devices(const BlockDeviceFacts& device, const SystemRoots& roots);
/// `top` and all devices below it, also below loop devices and the other devices of its filesystem.
std::vector<BlockDeviceFacts>
devices_reached(const std::string& top, const SystemRoots& roots = {});
/// Of these, a drive that an md array has only as a spare, or has given up, gets no writes.
bool gets_writes(const std::string& device, const std::string& top, const SystemRoots& roots = {});
/// The disk that holds the file of a loop device at or below `top`; empty if there is none.
std::string backing_disk(const BlockDeviceFacts& top, const SystemRoots& roots = {});
/// An md array below `top` that is being resynced, rebuilt or scrubbed; empty if there is none.
std::string syncing_array(const std::string& top, const SystemRoots& roots = {});

/// Whether writes to two block devices, given by their kernel names, can wait for each other.
bool share_a_disk(const std::string& one, const std::string& other, const SystemRoots& roots = {});
/// The same for a file whose filesystem has no device number. `mount` is empty if it is unknown.
bool may_write_to(const Mount& mount, const std::string& file, const std::string& device);

/// Whether find_writers sees every file of a process. One that has ended hides nothing.
bool shows_its_files(int pid);

struct Writers {
    std::string reason{};             // empty only if every process was seen, and none writes
    std::vector<std::string> files{}; // links in /proc
};
/// The data files that other programs have locked, or open or mapped for writing, on the disk of
/// `device`. Without a device, those on the filesystem of `directory`.
Writers
find_writers(const std::filesystem::path& directory, const std::optional<BlockDeviceFacts>& device);

struct User {
    std::string reason{}; // why bulk I/O could do harm; empty if it cannot
    bool rests = false;
};
/// `stop` is polled, and ends the wait.
User find_user(const std::filesystem::path& directory, const std::function<bool()>& stop);

} // namespace promtact::gates::disk_users
