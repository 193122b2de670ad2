// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#include <linux/magic.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/origin.hpp>

#include "host_text_internal.hpp"

namespace promtact::gates {
namespace {

constexpr const char* machine_parameter = "machine_fingerprint";
constexpr const char* filesystem_parameter = "filesystem_fingerprint";

// The prefix keeps it from matching another program's digest of the same identifier.
std::string origin_digest(const std::string& text) {
    return to_hex(sha256("promtact origin\n" + text)).substr(0, 16);
}

// f_fsid is a device number on XFS and differs between the subvolumes of Btrfs, so these two are
// asked for their UUID: XFS_IOC_FSGEOMETRY_V1 and BTRFS_IOC_FS_INFO need no privilege.
std::string filesystem_id(const std::filesystem::path& directory) {
    using XfsGeometry = std::array<std::byte, 112>;
    using BtrfsInfo = std::array<std::byte, 1024>;
    struct statfs facts {};
    if (::statfs(directory.c_str(), &facts) != 0) return {};
    const UniqueFd fd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    BtrfsInfo reply{};
    if (facts.f_type == XFS_SUPER_MAGIC &&
        ::ioctl(fd.get(), _IOR('X', 100, XfsGeometry), reply.data()) == 0)
        return strings::hex(std::span(reply).subspan(64, 16));
    if (facts.f_type == BTRFS_SUPER_MAGIC &&
        ::ioctl(fd.get(), _IOR(0x94, 31, BtrfsInfo), reply.data()) == 0)
        return strings::hex(std::span(reply).subspan(16, 16));
    return strings::hex(std::as_bytes(std::span(&facts.f_fsid, 1)));
}

} // namespace

Origin local_origin(const std::filesystem::path& directory) {
    std::string id = read_trimmed("/etc/machine-id").value_or("");
    if (id.empty()) id = read_trimmed("/var/lib/dbus/machine-id").value_or("");
    struct utsname name {};
    static_cast<void>(::uname(&name));
    Origin origin{.machine = origin_digest(id + "\n" + name.nodename)};
    if (directory.empty()) return origin;
    origin.filesystem = origin_digest(
        filesystem_id(nearest_existing(directory)) + "\n" +
        disk_fingerprint(collect_storage_facts(directory)));
    return origin;
}

void set_origin(GateRecord& record, const Origin& origin) {
    PROMTACT_ASSERT(origin_of(record).machine.empty());
    record.parameters.push_back({machine_parameter, origin.machine});
    record.parameters.push_back({filesystem_parameter, origin.filesystem});
}

Origin origin_of(const GateRecord& record) {
    return {parameter_of(record, machine_parameter), parameter_of(record, filesystem_parameter)};
}

std::string parameter_of(const GateRecord& record, std::string_view name) {
    const auto found = std::ranges::find(record.parameters, name, &Parameter::name);
    return found == record.parameters.end() ? "" : parameter_text(*found);
}

std::uint64_t number_of(const GateRecord& record, std::string_view name) {
    return parse_number(parameter_of(record, name)).value_or(0);
}

} // namespace promtact::gates
