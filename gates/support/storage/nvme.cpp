// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: NVM Express Base Specification, Get Log Page and Get Features.
#include <array>
#include <cerrno>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <linux/nvme_ioctl.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/unique_fd.hpp>

#include "nvme_internal.hpp"

namespace promtact::gates::nvme {
namespace {

constexpr std::uint8_t get_log_page = 0x02;
constexpr std::uint8_t get_features = 0x0a;
constexpr std::uint32_t health_log = 0x02;
constexpr std::uint32_t write_cache_feature = 0x06;
constexpr std::uint32_t all_namespaces = 0xffff'ffff;

// The timeout stays the kernel's, because it resets a controller that misses it.
Result<void> ask(const BlockDeviceFacts& drive, nvme_admin_cmd& command) {
    PROMTACT_ASSERT(is_drive(drive));
    const std::string path = "/dev/" + drive.name;
    const UniqueFd file{::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)};
    struct stat status {};
    if (!file || ::fstat(file.get(), &status) != 0) return Error::from_errno(errno, "open " + path);
    if (!S_ISBLK(status.st_mode) || device_number(status.st_rdev) != drive.number)
        return Error{Errc::not_found, 0, path + " is another device"};
    const int answer = ::ioctl(file.get(), NVME_IOCTL_ADMIN_CMD, &command);
    if (answer < 0) return Error::from_errno(errno, "ask " + path);
    if (answer > 0) return Error{Errc::io, 0, drive.name + " answers with an error status"};
    return {};
}

} // namespace

bool is_drive(const BlockDeviceFacts& device) {
    return device.name.starts_with("nvme") && !device.is_partition();
}

// A virtual drive may fill in only the counters of its traffic.
std::optional<Health> parse_health(std::span<const std::byte, health_log_bytes> page) {
    const auto byte = [&](std::size_t at) { return load_le<std::uint8_t>(page, at); };
    const Health health{
        .critical_warning = byte(0),
        .percent_used = byte(5),
        .spare_percent = byte(3),
        .spare_threshold = byte(4),
        .media_errors = load_le<std::uint64_t>(page, 160)};
    const bool has_temperature = load_le<std::uint16_t>(page, 1) != 0;
    if (health == Health{} && !has_temperature) return std::nullopt;
    return health;
}

Result<Health> read_health(const BlockDeviceFacts& drive) {
    std::array<std::byte, health_log_bytes> page{};
    nvme_admin_cmd command{};
    command.opcode = get_log_page;
    command.nsid = all_namespaces;
    command.addr = reinterpret_cast<std::uintptr_t>(page.data());
    command.data_len = page.size();
    command.cdw10 = (command.data_len / 4 - 1) << 16 | health_log;
    PROMTACT_TRY(ask(drive, command));
    if (const std::optional<Health> health = parse_health(page)) return *health;
    return Error{Errc::format, 0, drive.name + " returns a health log of zeros"};
}

Result<bool> cache_enabled(const BlockDeviceFacts& drive) {
    nvme_admin_cmd command{};
    command.opcode = get_features;
    command.cdw10 = write_cache_feature;
    PROMTACT_TRY(ask(drive, command));
    return (command.result & 1U) != 0;
}

} // namespace promtact::gates::nvme
