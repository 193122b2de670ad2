// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/unique_fd.hpp>

#include "probe/sources.hpp"

namespace promtact::harness::probe {

namespace {

struct Device {
    std::string_view name{};
    std::string_view path{};
    std::string_view option{};
    std::string_view use{};
};

// Opening these three changes nothing. A present node may still be refused by a device control
// group, so the node alone proves nothing.
constexpr Device devices[] = {
    {"loop_control", "loop-control", "CONFIG_BLK_DEV_LOOP", "loop devices for durable_write_block"},
    {"fuse", "fuse", "CONFIG_FUSE_FS", "the modelled disk of power cuts"},
    {"tun", "net/tun", "CONFIG_TUN", "user-space packet relays"},
};

void add_device(Section& section, const Roots& roots, const Device& device) {
    const std::string path = format_text("{}/{}", roots.dev, device.path);
    const UniqueFd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NONBLOCK));
    if (fd) return section.yes(device.name, device.use);
    const int refused = errno;
    const std::string why =
        format_text("open {}: {}; used for {}", path, errno_name(refused), device.use);
    if (refused == EACCES || refused == EPERM) {
        return section.no(
            device.name, why,
            ::geteuid() == 0 ? "in a container, add: --device " + path : "run as root");
    }
    section.no(
        device.name, why,
        format_text("needs {} in the kernel, or its module, and the node", device.option));
}

} // namespace

void add_hardware(Report& report, std::span<const gates::Check> checks) {
    Section section(report, "hardware");
    for (const gates::Check& check : checks) {
        const std::string name = check.id.substr(check.id.find('_') + 1);
        if (check.result == gates::CheckResult::pass) {
            section.yes(name, check.title + ": " + check.value);
        } else if (check.result == gates::CheckResult::not_run) {
            section.unknown(name, check.detail, check.remedy);
        } else {
            section.no(
                name,
                std::string(to_string(check.result)) + ", " + check.title + ": " + check.value +
                    (check.detail.empty() ? "" : "; " + check.detail),
                check.remedy);
        }
    }
}

void add_devices(Report& report, const Roots& roots) {
    Section section(report, "devices");
    for (const Device& device : devices)
        add_device(section, roots, device);
}

} // namespace promtact::harness::probe
