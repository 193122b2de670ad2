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

#include <promtact/base/unique_fd.hpp>

#include "storage_support/nvme_internal.hpp"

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
    if (answer > 0) return Error{Errc::unsupported, 0, drive.name + " refuses the command"};
    return {};
}

} // namespace

bool is_drive(const BlockDeviceFacts& device) {
    return device.name.starts_with("nvme") && !device.is_partition();
}

Result<Health> read_health(const BlockDeviceFacts& drive) {
    std::array<std::uint8_t, 512> page{};
    nvme_admin_cmd command{};
    command.opcode = get_log_page;
    command.nsid = all_namespaces;
    command.addr = reinterpret_cast<std::uintptr_t>(page.data());
    command.data_len = page.size();
    command.cdw10 = (command.data_len / 4 - 1) << 16 | health_log;
    PROMTACT_TRY(ask(drive, command));
    return Health{.critical_warning = page[0], .percent_used = page[5]};
}

Result<bool> cache_enabled(const BlockDeviceFacts& drive) {
    nvme_admin_cmd command{};
    command.opcode = get_features;
    command.cdw10 = write_cache_feature;
    PROMTACT_TRY(ask(drive, command));
    return (command.result & 1U) != 0;
}

} // namespace promtact::gates::nvme
