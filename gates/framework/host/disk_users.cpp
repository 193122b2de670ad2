// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include <sys/stat.h>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/disk_watch.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "disk_users_internal.hpp"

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

class DeviceCounters {
  public:
    DeviceCounters(BlockDeviceFacts device, const SystemRoots& roots)
        : device_(std::move(device)), meter_(device_.name, roots),
          sees_syncs_(
              !device_.is_partition() &&
              (device_.slaves.empty() || has_request_queue(device_.name, roots))) {}

    // Raises `load` to what the device served since the last call.
    void add_to(Load& load) {
        using B = BlockCounters;
        const Result<B> before = std::exchange(now_, meter_.read());
        if (!before || !now_) return;
        const auto grown = [&](std::uint64_t B::*field) {
            return (*now_).*field - std::min((*now_).*field, (*before).*field);
        };
        load.requests = std::max(load.requests, grown(&B::reads) + grown(&B::writes));
        load.bytes = std::max(load.bytes, grown(&B::read_bytes) + grown(&B::write_bytes));
        load.busy_ms = std::max(load.busy_ms, grown(&B::busy_ms));
        if (!sees_syncs_) return;
        // Without a volatile cache, or with FUA, a sync may reach the disk as a plain write.
        const bool flushes_show =
            device_.has_volatile_cache() && device_.fua != true && now_->flushes > 0U;
        const bool small_writes = grown(&B::write_bytes) < grown(&B::writes) * log_write_bytes_max;
        load.synced =
            load.synced || now_->flushes > before->flushes || (!flushes_show && small_writes);
    }

  private:
    BlockDeviceFacts device_;
    BlockMeter meter_;
    bool sees_syncs_;
    Result<BlockCounters> now_ = meter_.read();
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
    const std::string backing = backing_disk(top);
    const std::string name = top.name + (backing.empty() ? "" : " or its backing disk " + backing);
    return use == Use::heavy ? name + " is in heavy use"
                             : "another program keeps syncing to " + name;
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
    for (const BlockDeviceFacts& device : devices_reached(top.name, roots))
        devices.emplace_back(device, roots);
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
