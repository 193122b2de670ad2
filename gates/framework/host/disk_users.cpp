// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include <sys/stat.h>

#include <promtact/base/disk_watch.hpp>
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
    DeviceCounters(BlockDeviceFacts device, const std::string& counting, const SystemRoots& roots)
        : device_(std::move(device)), file_(roots.sys + "/class/block/" + counting + "/stat"),
          sees_syncs_(
              !device_.is_partition() &&
              (device_.slaves.empty() || has_request_queue(device_.name, roots))) {}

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
        if (!sees_syncs_) return;
        // Without a volatile cache, or with FUA, a sync may reach the disk as a plain write.
        const bool flushes_show =
            device_.has_volatile_cache() && device_.fua != true && number_in_column(line_, 15) > 0U;
        const bool small_writes = grown(6) * 512 < grown(4) * log_write_bytes_max;
        load.synced = load.synced || grown(15) > 0 || (!flushes_show && small_writes);
    }

  private:
    [[nodiscard]] std::string read() const { return read_fact(file_).value_or(""); }

    BlockDeviceFacts device_;
    std::string file_;
    bool sees_syncs_;
    std::string line_ = read();
};

std::string device_user(const BlockDeviceFacts& top, const std::function<void()>& wait) {
    const std::function<Load()> meter = load_meter(top);
    const Use use = watch_use([&] {
        wait();
        return meter();
    });
    if (use == Use::rests) return {};
    if (const std::string array = syncing_array(top.name); !array.empty())
        return "the array " + array + " is resyncing";
    return use == Use::heavy ? top.name + " is in heavy use"
                             : "another program keeps syncing to " + top.name;
}

// NFS, ZFS and the like have no counters.
std::string file_user(const Writers& writers, const std::function<void()>& wait) {
    if (writers.files.empty()) return {};
    std::pair<time_t, long> newest{};
    const Use use = watch_use([&] {
        wait();
        const auto before = newest;
        for (const std::string& file : writers.files) {
            struct stat status {};
            if (::stat(file.c_str(), &status) == 0)
                newest = std::max(newest, std::pair(status.st_mtim.tv_sec, status.st_mtim.tv_nsec));
        }
        return Load{.synced = newest != before};
    });
    return use == Use::rests ? "" : "another program keeps changing files on this filesystem";
}

} // namespace

std::function<Load()> load_meter(const BlockDeviceFacts& top, const SystemRoots& roots) {
    std::vector<DeviceCounters> devices;
    for (const std::string& name : devices_below(top, roots)) {
        const auto device = find_block_device(name, roots);
        if (!device) continue;
        if (device->is_partition()) {
            devices.emplace_back(*device, name, roots);
            continue;
        }
        for (const std::string& counting : counting_disks(name, roots))
            devices.emplace_back(*device, counting, roots);
    }
    return [devices]() mutable {
        Load load;
        for (DeviceCounters& device : devices)
            device.add_to(load);
        return load;
    };
}

Use watch_use(const std::function<Load()>& next) {
    std::vector<Load> slots;
    while (slots.size() < slots_max) {
        slots.push_back(next());
        if (slots.size() < quiet_slots) continue;
        const auto last = std::span(slots).last(quiet_slots);
        if (std::ranges::none_of(last, &Load::synced) && !is_heavy(last)) return Use::rests;
    }
    return is_heavy(slots) || std::ranges::none_of(slots, &Load::synced) ? Use::heavy : Use::syncs;
}

User find_user(const std::filesystem::path& directory, const std::function<bool()>& stop) {
    const auto wait = [&] {
        if (!stop()) std::this_thread::sleep_for(slot);
    };
    const StorageStack stack = inspect_storage(directory);
    if (stack.mount.filesystem == "tmpfs") return {};
    const auto& device = stack.device;
    std::string busy =
        device ? device_user(*device, wait) : file_user(find_writers(directory, device), wait);
    if (!busy.empty()) return {.reason = std::move(busy)};
    return {.reason = find_writers(directory, device).reason, .rests = true};
}

} // namespace promtact::gates::disk_users
