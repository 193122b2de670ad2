// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include <promtact/base/clock.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "disk_users_internal.hpp"
#include "host_text_internal.hpp"

namespace promtact::gates::disk_users {
namespace {

// Larger requests are writeback, or the kernel initialising a new filesystem.
constexpr std::uint64_t log_write_bytes_max = 128 << 10;

bool is_heavy(std::span<const Load> slots) {
    const auto per_second = [&](std::uint64_t Load::*field) {
        std::uint64_t sum = 0;
        for (const Load& load : slots)
            sum += load.*field;
        return sum * std::uint64_t{std::chrono::seconds{1} / slot} / slots.size();
    };
    return per_second(&Load::busy_ms) >= 300 || per_second(&Load::bytes) >= 10'000'000 ||
           per_second(&Load::requests) >= 500;
}

// Source: Documentation/block/stat.rst
class DeviceCounters {
  public:
    explicit DeviceCounters(BlockDeviceFacts device) : device_(std::move(device)) {}

    // Raises `load` to what the device served since the last call.
    void add_to(Load& load) {
        const std::string before = std::exchange(line_, read());
        const auto grown = [&](std::size_t column) {
            const std::uint64_t now = number_in_column(line_, column).value_or(0);
            return now - std::min(now, number_in_column(before, column).value_or(now));
        };
        load.requests = std::max(load.requests, grown(0) + grown(4));
        load.bytes = std::max(load.bytes, (grown(2) + grown(6)) * 512);
        load.busy_ms = std::max(load.busy_ms, grown(9));
        if (device_.is_partition() || !device_.slaves.empty()) return;
        // Without a volatile cache, or with FUA, a sync may reach the disk as a plain write.
        const bool flushes_show =
            device_.has_volatile_cache() && device_.fua != true && number_in_column(line_, 15) > 0U;
        const bool small_writes = grown(6) * 512 < grown(4) * log_write_bytes_max;
        load.synced = load.synced || grown(15) > 0 || (!flushes_show && small_writes);
    }

  private:
    [[nodiscard]] std::string read() const {
        return read_fact("/sys/class/block/" + device_.name + "/stat").value_or("");
    }

    BlockDeviceFacts device_;
    std::string line_ = read();
};

std::string device_user(const BlockDeviceFacts& top, const std::function<void()>& wait) {
    std::vector<DeviceCounters> devices;
    for (const std::string& name : devices_below(top))
        if (const auto device = find_block_device(name)) devices.emplace_back(*device);
    const Use use = watch_use([&] {
        wait();
        Load load;
        for (DeviceCounters& device : devices)
            device.add_to(load);
        return load;
    });
    if (use == Use::idle) return {};
    return use == Use::heavy ? top.name + " is in heavy use"
                             : "another program keeps syncing to " + top.name;
}

// NFS, ZFS and the like show no device, and a container does not see the writer.
std::string file_user(const std::filesystem::path& directory, const std::function<void()>& wait) {
    const auto stamp = [](const struct stat& status) {
        return std::pair(status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
    };
    std::map<std::string, std::pair<time_t, long>> recent;
    const std::int64_t since = unix_seconds_now() - 60;
    walk_files(directory, [&](const std::string& path, const struct stat& status) {
        if (status.st_mtim.tv_sec >= since) recent[path] = stamp(status);
        return recent.size() >= 256;
    });
    if (recent.empty()) return {};
    const Use use = watch_use([&] {
        wait();
        Load load;
        for (auto& [path, before] : recent) {
            struct stat status {};
            static_cast<void>(::lstat(path.c_str(), &status));
            if (std::exchange(before, stamp(status)) != stamp(status)) load.synced = true;
        }
        return load;
    });
    return use == Use::idle ? "" : "another program keeps changing files in the directory";
}

} // namespace

Use watch_use(const std::function<Load()>& next) {
    std::vector<Load> slots;
    while (slots.size() < slots_max) {
        slots.push_back(next());
        if (slots.size() < quiet_slots) continue;
        const auto last = std::span(slots).last(quiet_slots);
        if (std::ranges::none_of(last, &Load::synced) && !is_heavy(last)) return Use::idle;
    }
    return is_heavy(slots) || std::ranges::none_of(slots, &Load::synced) ? Use::heavy : Use::syncs;
}

std::string find_user(const std::filesystem::path& directory, const std::function<bool()>& stop) {
    if (std::string writer = find_writer(directory); !writer.empty()) return writer;
    const auto wait = [&] {
        if (!stop()) std::this_thread::sleep_for(slot);
    };
    const auto device = inspect_storage(directory).device;
    return device ? device_user(*device, wait) : file_user(directory, wait);
}

} // namespace promtact::gates::disk_users
