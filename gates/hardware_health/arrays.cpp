// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: the kernel's md.rst and dm-raid.rst, dm-raid1.c, writecache.rst and btrfs's sysfs.c.
#include <algorithm>
#include <iterator>
#include <sstream>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "hardware_health/readings_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

// What RAID 10 survives depends on its layout, so only the loss of all its disks is certain.
bool survives(std::string_view level, std::uint64_t disks, std::uint64_t missing) {
    if (missing == 0) return true;
    if (level == "raid0" || level == "linear") return false;
    if (level == "raid4" || level.starts_with("raid5")) return missing <= 1;
    if (level.starts_with("raid6")) return missing <= 2;
    return missing < disks;
}

std::uint64_t count_of(std::string_view health, std::string_view states) {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        health, [&](char state) { return states.find(state) != std::string_view::npos; }));
}

} // namespace

std::optional<Array> parse_mapped_array(const MappedTarget& target) {
    std::istringstream text(target.status);
    const std::vector<std::string> words(std::istream_iterator<std::string>(text), {});
    const auto word = [&](std::uint64_t at) { return at < words.size() ? words[at] : ""; };
    Array array{.name = target.name, .inspect = "lvs -a -o +devices"};
    if (target.type == "raid") {
        // TYPE DEVICES HEALTH SYNCED/TOTAL ACTION ...: D is a failed device, and - an absent one.
        array.missing = count_of(word(2), "D-");
        array.action = word(4);
        array.broken = !survives(word(0), word(2).size(), array.missing);
    } else if (target.type == "mirror") {
        // LEGS DEVICE... SYNCED/TOTAL 1 HEALTH ...: a leg has failed a write, a flush or its sync.
        const std::uint64_t legs = parse_number(word(0)).value_or(0);
        const std::string regions = word(legs + 1);
        const std::size_t slash = regions.find('/');
        array.missing = count_of(word(legs + 3), "DFSU");
        if (regions.substr(0, slash) != regions.substr(slash + 1)) array.action = "resync";
        array.broken = !survives("raid1", legs, array.missing);
    } else {
        // A cache is listed only once it has failed. writecache's status begins with an error flag.
        array.broken = (target.type == "writecache" && word(0) != "0") ||
                       (target.type == "cache" && word(0) == "Fail");
        if (!array.broken) return std::nullopt;
    }
    return array;
}

std::optional<Array> read_md_array(const std::string& device, const SystemRoots& roots) {
    const std::filesystem::path folder = roots.sys + "/block/" + device + "/md";
    if (file_kind(folder) == FileKind::absent) return std::nullopt;
    Array array{
        .name = device,
        .action = read_trimmed(folder / "sync_action").value_or(""),
        .inspect = "mdadm --detail /dev/" + device};
    if (const auto degraded = read_number(folder / "degraded")) {
        array.missing = *degraded;
    } else {
        // An array without redundancy notices a removed disk only when a request needs it.
        for (const std::string& entry : list_directory(folder).value_or({})) {
            if (entry.starts_with("dev-") &&
                file_kind(folder / entry / "block/dev") == FileKind::absent)
                ++array.missing;
        }
    }
    // The state is `broken` only while no write is pending, so the disks are counted too.
    const std::string state = read_trimmed(folder / "array_state").value_or("");
    array.broken = state == "broken" || state == "readonly" ||
                   !survives(
                       read_trimmed(folder / "level").value_or(""),
                       read_number(folder / "raid_disks").value_or(UINT64_MAX), array.missing);
    return array;
}

// `missing` is set only by a mount. A disk that fails later shows in `error_stats` (Linux 5.14).
void read_btrfs(const std::string& device, const SystemRoots& roots, Hardware& hardware) {
    const std::filesystem::path all = roots.sys + "/fs/btrfs";
    for (const std::string& id : list_directory(all).value_or({})) {
        if (file_kind(all / id / "devices" / device) == FileKind::absent) continue;
        const std::vector<std::string> members = list_directory(all / id / "devinfo").value_or({});
        Array array{.name = "btrfs on " + device, .inspect = "btrfs filesystem show"};
        for (const std::string& member : members) {
            const std::filesystem::path folder = all / id / "devinfo" / member;
            array.missing += read_number(folder / "missing").value_or(0);
            std::istringstream lines(read_trimmed(folder / "error_stats").value_or(""));
            std::string kind;
            for (std::uint64_t count = 0; lines >> kind >> count;) {
                hardware.filesystem_errors = hardware.filesystem_errors.value_or(0) + count;
                if (kind == "write_errs" || kind == "flush_errs") array.failed_writes += count;
            }
        }
        if (members.size() > 1) hardware.arrays.push_back(array);
    }
}

} // namespace promtact::gates::hardware_health
