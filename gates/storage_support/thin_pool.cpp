// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: the kernel's admin-guide/device-mapper/thin-provisioning.rst, and linux/dm-ioctl.h.
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>

#include <linux/dm-ioctl.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "framework/host/disk_users_internal.hpp"
#include "framework/host/host_text_internal.hpp"
#include "storage_support/thin_pool_internal.hpp"

namespace promtact::gates {
namespace thin_pool {
namespace {

// A pool is the only target of its table, so the first one is enough.
struct StatusReply {
    dm_ioctl head{};
    dm_target_spec target{};
    std::array<char, 1024> status{};
};

template <class Characters>
std::string_view until_null(const Characters& text) {
    return {std::data(text), ::strnlen(std::data(text), std::size(text))};
}

Result<std::optional<ThinPool>> ask_mapper(int control, const BlockDeviceFacts& device) {
    StatusReply reply;
    reply.head.version[0] = DM_VERSION_MAJOR;
    reply.head.data_size = sizeof reply;
    reply.head.data_start = offsetof(StatusReply, target);
    reply.head.flags = DM_NOFLUSH_FLAG; // otherwise the pool commits its metadata first
    reply.head.dev = makedev(device.number.major, device.number.minor);
    if (::ioctl(control, DM_TABLE_STATUS, &reply) != 0)
        return Error::from_errno(errno, "ask the device mapper about " + device.name);
    if (reply.head.target_count != 1 || until_null(reply.target.target_type) != "thin-pool")
        return std::optional<ThinPool>{};
    PROMTACT_ASSERT(reply.head.data_start == offsetof(StatusReply, target));
    PROMTACT_TRY_ASSIGN(
        ThinPool pool, parse_pool_status(until_null(reply.status), reply.target.length));
    pool.name = until_null(reply.head.name);
    return std::optional(pool);
}

} // namespace
} // namespace thin_pool

// TRANSACTION USED/TOTAL USED/TOTAL ROOT MODE ...: the blocks of metadata, and then those of data.
Result<ThinPool> parse_pool_status(std::string_view status, std::uint64_t sectors) {
    if (status == "Fail" || status == "Error") return ThinPool{};
    std::string words(status);
    std::ranges::replace(words, '/', ' ');
    const auto used = number_in_column(words, 3);
    const auto total = number_in_column(words, 4);
    if (!used || !total || *total == 0 || *used > *total || sectors > UINT64_MAX / 512)
        return Error{Errc::format, 0, "read the status of a thin pool: " + std::string(status)};
    return ThinPool{
        .free_bytes = (*total - *used) * (sectors / *total) * 512,
        .writable = words.find(" rw ") != std::string::npos};
}

Result<std::vector<ThinPool>>
pools_below(const BlockDeviceFacts& device, const SystemRoots& roots) {
    std::vector<ThinPool> pools;
    UniqueFd control;
    for (const BlockDeviceFacts& below : disk_users::devices_reached(device.name, roots)) {
        if (!below.name.starts_with("dm-")) continue;
        if (!control) control = UniqueFd{::open("/dev/mapper/control", O_RDONLY | O_CLOEXEC)};
        if (!control) return Error::from_errno(errno, "open /dev/mapper/control");
        PROMTACT_TRY_ASSIGN(const auto pool, thin_pool::ask_mapper(control.get(), below));
        if (pool) pools.push_back(*pool);
    }
    return pools;
}

PoolShare::PoolShare(const std::filesystem::path& directory)
    : device_(inspect_storage(directory).device) {}

std::optional<std::uint64_t> PoolShare::free_bytes() const {
    std::optional<std::uint64_t> least;
    if (!device_) return least;
    for (const ThinPool& pool : pools_below(*device_).value_or({}))
        least = std::min(least.value_or(UINT64_MAX), pool.writable ? pool.free_bytes : 0);
    return least;
}

std::optional<std::uint64_t> PoolShare::left() const {
    if (!at_start_) return std::nullopt;
    const std::uint64_t now = free_bytes().value_or(0);
    return now - std::min(now, *at_start_ / 2);
}

} // namespace promtact::gates
