// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/bytes.hpp>
#include <promtact/crash_model/model.hpp>

#include "ext4_rules_internal.hpp"

namespace promtact::crash_model {
namespace {

constexpr std::string_view access_acl = "system.posix_acl_access";

std::uint64_t block_start(std::uint64_t offset) {
    return offset / page_bytes * page_bytes;
}

timespec timespec_of(std::int64_t ns) {
    return {ns / 1'000'000'000, ns % 1'000'000'000};
}

} // namespace

std::int64_t clamped_ns(timespec time) {
    constexpr std::int64_t ns_per_s = 1'000'000'000;
    return std::clamp<std::int64_t>(time.tv_sec, 0, INT64_MAX / ns_per_s - 1) * ns_per_s +
           time.tv_nsec;
}

struct stat file_status(const Tree& tree, Inode inode) {
    const Node& node = tree[inode];
    const bool directory = node.is_directory();
    const std::uint64_t size = directory ? page_bytes : node.content.size();
    struct stat status {};
    status.st_ino = inode;
    status.st_mode = node.attributes.mode;
    status.st_uid = node.attributes.uid;
    status.st_gid = node.attributes.gid;
    status.st_nlink = directory && node.links > 0 ? 2 + node.subdirectories : node.links;
    status.st_size = static_cast<off_t>(size);
    status.st_blksize = page_bytes;
    status.st_blocks = static_cast<blkcnt_t>(whole_pages(size) / 512);
    status.st_mtim = timespec_of(node.time_ns);
    status.st_atim = timespec_of(node.access_ns != 0 ? node.access_ns : node.time_ns);
    status.st_ctim = timespec_of(node.change_ns != 0 ? node.change_ns : node.time_ns);
    return status;
}

std::uint64_t next_data(const Content& content, std::uint64_t offset) {
    for (const Extent& extent : content.extents()) {
        if (extent.data != nullptr && whole_pages(extent.end()) > offset)
            return std::max(offset, block_start(extent.offset));
    }
    return content.size();
}

std::uint64_t next_hole(const Content& content, std::uint64_t offset) {
    for (const Extent& extent : content.extents()) {
        if (block_start(extent.offset) > offset) break;
        if (extent.data != nullptr) offset = std::max(offset, whole_pages(extent.end()));
    }
    return std::min(offset, content.size());
}

bool is_acl(std::string_view name) {
    return name == access_acl || name == "system.posix_acl_default";
}

bool is_attribute_name(std::string_view name) {
    return is_acl(name) || name.starts_with("user.") || name.starts_with("trusted.") ||
           name.starts_with("security.");
}

// After a version come entries of a tag, permissions and an id. The kernel has checked that those
// of the owner, the group and the others are there, in this order.
std::optional<std::uint32_t> mode_of_acl(std::string_view name, std::string_view value) {
    if (name != access_acl || value.size() != 4 + 3 * 8) return std::nullopt;
    std::uint32_t mode = 0;
    for (std::size_t entry = 4; entry < value.size(); entry += 8)
        mode = mode << 3U | (load_le<std::uint16_t>(bytes_of(value), entry + 2) & 7U);
    return mode;
}

} // namespace promtact::crash_model
