// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The disk faults that need the file system's help: a full disk and bit rot in a file.
#include <algorithm>
#include <vector>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <linux/fiemap.h>

#include <promtact/base/choice.hpp>

#include "volume_internal.hpp"

namespace promtact::block {
namespace {

struct Extent {
    std::filesystem::path file{};
    std::uint64_t offset = 0; // on the disk
    std::uint64_t length = 0;
};

void add_written_extents(const std::filesystem::path& path, std::vector<Extent>& extents) {
    // FS_IOC_FIEMAP; <linux/fs.h> conflicts with <sys/mount.h> under some C libraries.
    constexpr unsigned long map_extents = _IOWR('f', 11, struct fiemap);
    constexpr std::uint32_t count = 256;
    constexpr std::uint32_t not_on_disk =
        FIEMAP_EXTENT_UNKNOWN | FIEMAP_EXTENT_UNWRITTEN | FIEMAP_EXTENT_NOT_ALIGNED;
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    std::vector<std::uint64_t> buffer((sizeof(fiemap) + count * sizeof(fiemap_extent)) / 8);
    auto* map = reinterpret_cast<fiemap*>(buffer.data());
    map->fm_length = FIEMAP_MAX_OFFSET;
    map->fm_extent_count = count;
    if (!file || ::ioctl(file.get(), map_extents, map) != 0) return; // removed meanwhile
    const auto* first = reinterpret_cast<const fiemap_extent*>(&buffer[sizeof(fiemap) / 8]);
    for (const fiemap_extent& extent : std::span(first, map->fm_mapped_extents)) {
        if ((extent.fe_flags & not_on_disk) == 0)
            extents.push_back({path, extent.fe_physical, extent.fe_length});
    }
}

} // namespace

Result<std::uint64_t> Volume::fill(bool full, std::uint64_t spare) {
    PROMTACT_ASSERT(state_->mounted); // otherwise this would fill the host's disk
    const std::filesystem::path path = state_->mount_point / "ballast";
    // The file is emptied and never removed: after a cut, e2fsck would move a file that has blocks
    // but no name to lost+found.
    const int flags = O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | (full ? 0 : O_TRUNC);
    const UniqueFd ballast(::open(path.c_str(), flags, 0600));
    if (!ballast) return Error::from_errno(errno, "open " + path.string());
    if (!full) return std::uint64_t{0};
    off_t size = 0;
    for (off_t step = off_t{1} << 30; step >= 4096;) {
        struct statvfs status {};
        if (::fstatvfs(ballast.get(), &status) != 0)
            return Error::from_errno(errno, "stat " + path.string());
        const std::uint64_t free = status.f_bavail * status.f_frsize;
        const bool fits = spare == 0 || free >= spare + static_cast<std::uint64_t>(step);
        if (fits && ::fallocate(ballast.get(), 0, size, step) == 0) {
            size += step;
        } else if (!fits || errno == ENOSPC) {
            step /= 2;
        } else if (errno != EINTR) {
            return Error::from_errno(errno, "allocate " + path.string());
        }
    }
    return static_cast<std::uint64_t>(size);
}

Result<std::filesystem::path> Volume::flip_bit(std::uint64_t seed) {
    PROMTACT_ASSERT(state_->mounted);
    if (state_->kind == FileSystem::btrfs)
        return Error{Errc::unsupported, 0, "bit rot needs ext4 or XFS"};
    std::vector<Extent> extents;
    std::error_code error;
    std::filesystem::recursive_directory_iterator entry(data(), error);
    for (; !error && entry != std::filesystem::end(entry); entry.increment(error)) {
        std::error_code removed;
        if (entry->is_regular_file(removed)) add_written_extents(entry->path(), extents);
    }
    const ChoiceStream choice(seed, Purpose::corrupt, 0);
    for (; !extents.empty(); extents.pop_back()) {
        std::swap(extents.back(), choice.pick({extents.size()}, std::span(extents)));
        const Extent& extent = extents.back();
        bool flipped = false;
        const Order order{Order::Kind::flip_bit, 0, seed, extent.offset, extent.length};
        PROMTACT_TRY(state_->disk.ask(order, std::as_writable_bytes(std::span(&flipped, 1))));
        if (!flipped) continue;
        const UniqueFd file(::open(extent.file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
        if (file) ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
        return extent.file;
    }
    return Error{Errc::not_found, 0, "find written data below " + data().string()};
}

} // namespace promtact::block
