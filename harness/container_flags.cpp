// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "container_flags.hpp"

#include <algorithm>

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/host_facts.hpp>

namespace promtact::harness {
namespace container_flags {
namespace {

std::string for_capability(const std::string& name) {
    const bool held = std::ranges::count(gates::effective_capabilities(), "CAP_" + name) > 0;
    return held ? "" : " --cap-add " + name;
}

bool opens(const char* device) {
    return static_cast<bool>(UniqueFd(::open(device, O_RDONLY | O_CLOEXEC)));
}

std::string for_device(const char* device) {
    return opens(device) ? "" : std::string(" --device ") + device;
}

// The node of a new loop device appears only in the host's /dev. 7 is their major number.
std::string for_loop_devices() {
    std::string flags = for_device("/dev/loop-control");
    if (!opens("/dev/loop0")) flags += " --device-cgroup-rule 'b 7:* rw'";
    if (::access("/dev/loop0", F_OK) != 0) flags += " --volume /dev:/dev";
    return flags;
}

// The default profiles of both engines deny mount(2).
std::string for_apparmor() {
    const std::string profile = read_kernel_file("/proc/self/attr/current").value_or("");
    return profile.ends_with("(enforce)\n") ? " --security-opt apparmor=unconfined" : "";
}

std::string for_sysctls(bool podman) {
    struct statvfs mount {};
    if (::statvfs("/proc/sys/net", &mount) != 0 || (mount.f_flag & ST_RDONLY) == 0) return "";
    return podman ? " --security-opt unmask=/proc/sys" : " --security-opt systempaths=unconfined";
}

} // namespace
} // namespace container_flags

std::string container_advice(const ContainerNeeds& needs) {
    using namespace container_flags;
    const std::string engine = gates::collect_host_facts("container", "/").machine.container;
    if (engine == "none" || engine == "unknown") return "";
    std::string flags = ::geteuid() == 0 ? "" : " --user 0";
    for (const char* name : {"SYS_ADMIN", "NET_ADMIN", "SYS_CHROOT"})
        flags += for_capability(name);
    flags += for_apparmor();
    if (needs.relay || needs.packets) flags += for_capability("NET_RAW");
    if (needs.workers) flags += for_capability("SYS_PACCT");
    if (needs.relay) flags += for_device("/dev/net/tun");
    if (needs.fuse) flags += for_device("/dev/fuse");
    if (needs.loop) flags += for_loop_devices();
    if (needs.handles) flags += for_capability("DAC_READ_SEARCH");
    if (needs.sysctls) flags += for_sysctls(engine == "podman");
    return flags.empty() ? "" : "start this container as root, and add:" + flags;
}

} // namespace promtact::harness
