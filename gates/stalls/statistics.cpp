// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <filesystem>

#include <sys/stat.h>

#include <promtact/base/control_groups.hpp>
#include <promtact/base/disk_watch.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>

#include "framework/host/host_text_internal.hpp"
#include "statistics_internal.hpp"

namespace promtact::gates::stalls {
namespace {

std::string proc_of(std::uint32_t pid) {
    return "/proc/" + std::to_string(pid);
}

std::string text_of(const std::string& path) {
    return read_fact(path).value_or("");
}

// The digits that follow the first `key`; 0 without them.
std::uint64_t number_after(std::string_view text, std::string_view key) {
    const std::size_t at = text.find(key);
    if (at == std::string_view::npos) return 0;
    text.remove_prefix(at + key.size());
    return parse_number(text.substr(0, text.find_first_not_of("0123456789"))).value_or(0);
}

std::uint64_t read_throttled_ns(std::uint32_t pid) {
    const auto groups = ControlGroups::read_of(pid);
    if (!groups) return 0;
    std::uint64_t ns = 0;
    for (const std::string& group : groups->lineage(""))
        ns += 1000 * number_after(text_of(group + "/cpu.stat"), "throttled_usec ");
    for (const std::string& group : groups->lineage("cpu"))
        ns += number_after(text_of(group + "/cpu.stat"), "throttled_time ");
    return ns;
}

DiskCounters read_disk(std::uint32_t pid, const BlockDeviceFacts& disk) {
    const BlockStat stat = read_block_stat(disk.name);
    return {
        .name = disk.name,
        .requests = stat[0] + stat[4],
        .bytes = (stat[2] + stat[6]) * 512,
        .writes = stat[4],
        .written_bytes = stat[6] * 512,
        .write_ns = stat[7] * 1'000'000,
        .discard_ns = stat[14] * 1'000'000,
        .busy_ns = stat[9] * 1'000'000,
        .limits = read_io_limits(pid, disk.number)};
}

// btrfs has an anonymous device number, but names its device as the source.
Result<BlockDeviceFacts> device_of(const Mount& mount) {
    struct stat source {};
    const bool named = mount.device.major == 0 && mount.source.starts_with("/dev/") &&
                       ::stat(mount.source.c_str(), &source) == 0 && S_ISBLK(source.st_mode);
    return read_block_device(named ? device_number(source.st_rdev) : mount.device);
}

} // namespace

BlockStat read_block_stat(const std::string& disk, const SystemRoots& roots) {
    BlockStat sums{};
    for (const std::string& path : counting_disks(disk, roots)) {
        const std::string line = text_of(roots.sys + "/class/block/" + path + "/stat");
        for (std::size_t column = 0; column < sums.size(); ++column)
            sums[column] += number_in_column(line, column).value_or(0);
    }
    return sums;
}

IoLimits read_io_limits(std::uint32_t pid, DeviceNumber disk) {
    IoLimits limits;
    const auto groups = ControlGroups::read_of(pid);
    if (!groups) return limits;
    const std::string number = promtact::to_string(disk);
    const auto setting = [&](const std::string& file) {
        std::string line = line_value(text_of(file), number, ' ').value_or("");
        if (!line.empty()) limits.settings.push_back(file + ": " + number + " " + line);
        return line;
    };
    const auto tighten = [](std::uint64_t& limit, std::uint64_t value) {
        if (value > 0 && (limit == 0 || value < limit)) limit = value;
    };
    for (const std::string& group : groups->lineage("")) {
        const std::string line = setting(group + "/io.max");
        tighten(limits.writes_per_second, number_after(line, "wiops="));
        tighten(limits.bytes_per_second, number_after(line, "wbps="));
    }
    // In version 1, a group's limits do not apply to its children.
    if (const auto legacy = groups->lineage("blkio"); !legacy.empty()) {
        const std::string stem = legacy.front() + "/blkio.throttle.write_";
        tighten(limits.writes_per_second, number_after(setting(stem + "iops_device"), ""));
        tighten(limits.bytes_per_second, number_after(setting(stem + "bps_device"), ""));
        for (const char* unit : {"iops", "bps"})
            setting(legacy.front() + "/blkio.throttle.read_" + unit + "_device");
    }
    return limits;
}

std::string read_cpu_limit(std::uint32_t pid) {
    const auto groups = ControlGroups::read_of(pid);
    if (!groups) return "";
    const std::string limit = groups->limit("cpu.max", "cpu", "cpu.cfs_quota_us").value_or("");
    const auto quota = number_in_column(limit, 0);
    const auto period = number_in_column(limit, 1);
    if (!quota || !period) return "";
    return "the quota is " + std::to_string(scaled(100, *quota, *period)) + " % of a CPU";
}

Statistics read_statistics(std::uint32_t pid, const std::vector<BlockDeviceFacts>& disks) {
    Statistics read{
        .throttled_ns = read_throttled_ns(pid),
        .io_pressure_ns = 1000 * number_after(text_of("/proc/pressure/io"), "total=")};
    const std::string threads = proc_of(pid) + "/task/";
    for (const std::string& thread : list_directory(threads).value_or({})) {
        read.cpu_wait_ns[thread] =
            number_in_column(text_of(threads + thread + "/schedstat"), 1).value_or(0);
    }
    if (const auto io = read_fact(proc_of(pid) + "/io"))
        read.own_bytes = number_after(*io, "read_bytes: ") + number_after(*io, "write_bytes: ");
    for (const BlockDeviceFacts& disk : disks)
        read.disks.push_back(read_disk(pid, disk));
    return read;
}

bool is_stopped(std::uint32_t pid) {
    const std::string status = text_of(proc_of(pid) + "/status");
    return line_value(status, "State", ':').value_or("").starts_with('T');
}

OpenFiles read_open_files(std::uint32_t pid) {
    const std::string proc = proc_of(pid);
    const auto descriptors = list_directory(proc + "/fd");
    if (!descriptors) return {};
    OpenFiles files{.visible = true};
    std::vector<Mount> mounts =
        parse_mounts(read_text_file(proc + "/mountinfo", Bytes{8U << 20}).value_or(""))
            .value_or({});
    for (const std::string& fd : *descriptors) {
        std::error_code closed;
        const std::string target = std::filesystem::read_symlink(proc + "/fd/" + fd, closed);
        if (!target.starts_with('/')) continue;
        const std::string facts = text_of(proc + "/fdinfo/" + fd);
        const auto mount = std::ranges::find(mounts, number_after(facts, "mnt_id:\t"), &Mount::id);
        const bool read_only = line_value(facts, "flags", ':').value_or("0").ends_with('0');
        if (read_only || mount == mounts.end()) continue;
        if (const auto found = device_of(*mount)) files.devices.push_back(*found);
        mount->id = UINT64_MAX; // once is enough
    }
    return files;
}

} // namespace promtact::gates::stalls
