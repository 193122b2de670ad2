// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shows the overlay to a program. A call that reaches a private path gets the path of its copy.
#include <algorithm>
#include <cstring>

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/procfs.hpp>

#include "handlers_internal.hpp"
#include "recorder/threads_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

// A read-only mount is no obstacle, as under the FUSE recorder.
int write_error(const std::string& path) {
    return ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) == 0 || errno == EROFS ? 0 : errno;
}

// The copies are ours, so the kernel would allow what the host does not.
int permission_error(const Place& place, const struct stat& file, Change change) {
    const auto owns = [](const struct stat& one) {
        return ::geteuid() == 0 || one.st_uid == ::geteuid();
    };
    if (change == Change::link) return S_ISDIR(file.st_mode) ? EPERM : 0;
    if (change == Change::rights) return owns(file) ? 0 : EPERM;
    if (change == Change::attributes && owns(file)) return 0;
    if (change != Change::name && change != Change::removal) return write_error(place.path);
    const Place parent{.path = std::string(place.parent()) + "/"};
    if (const int error = write_error(parent.path); error != 0) return error;
    const struct stat directory = parent.status();
    const bool sticky = (directory.st_mode & S_ISVTX) != 0;
    return file.st_mode != 0 && sticky && !owns(file) && !owns(directory) ? EPERM : 0;
}

// As many entries as fit, in the format of getdents64().
std::string take_records(Listing& listing, std::size_t bytes_max) {
    constexpr std::size_t header_bytes = offsetof(dirent64, d_name);
    std::string records;
    for (; listing.next < listing.entries.size(); ++listing.next) {
        const Overlay::Entry& entry = listing.entries[listing.next];
        const std::size_t end = records.size() + (header_bytes + entry.name.size() + 8) / 8 * 8;
        if (end > bytes_max) break;
        dirent64 header{};
        header.d_ino = entry.inode;
        header.d_off = static_cast<off64_t>(listing.next + 1);
        header.d_reclen = static_cast<std::uint16_t>(end - records.size());
        header.d_type = entry.type;
        records.append(raw_bytes(header).substr(0, header_bytes)).append(entry.name).resize(end);
    }
    return records;
}

} // namespace

bool follow(Stop& stop, const FileArgument& file, const Place& place) {
    if (!place.detour) return true;
    if (place.error != 0) {
        stop.answer(place.error);
        return false;
    }
    PROMTACT_ASSERT(file.path >= 0);
    if (!stop.reserve_memory()) return false;
    const bool slash = stop.text_at(stop.word(file.path)).value_or("").ends_with('/');
    stop.replace(file.path, stop.put(std::string(place.reach()) + (slash ? "/" : "") + '\0'));
    if (stop.is(SYS_openat2)) { // its rules for resolving do not suit the new path
        auto how = stop.value_at<std::array<std::uint64_t, 3>>(stop.word(2))
                       .value_or(std::array<std::uint64_t, 3>{});
        how[2] = 0;
        stop.replace(2, stop.put(raw_bytes(how)));
        stop.replace(3, sizeof how);
    }
    return true;
}

std::optional<Place> make_private(Boot& boot, Stop& stop, const Place& place, Change change) {
    Overlay& overlay = boot.overlay;
    const auto use = [&](const Place& own) {
        if (change == Change::content || change == Change::emptying)
            overlay.origins.note_write(overlay.seen_path(own.path));
        return own;
    };
    if (change == Change::removal && is_within(place.path, overlay.upper()))
        overlay.origins.expect_removal(overlay.seen_path(place.path), place.path);
    if (boot.area_of(place) != Area::covered) return use(place);
    boot.run.used_overlay = true;
    if (!boot.extras.lookups) {
        stop.answer(EROFS);
        return std::nullopt;
    }
    if (const Origin* origin = overlay.origins.of_host(place.path)) { // through a descriptor
        if (origin->removed)
            boot.refuse_change(stop, place, "this descriptor is of a removed file");
        if (origin->removed || !stop.reserve_memory()) return std::nullopt;
        return use({.path = overlay.upper() + origin->now, .detour = true});
    }
    const struct stat file = place.status();
    int error = permission_error(place, file, change);
    if (error == 0 && change == Change::removal && S_ISDIR(file.st_mode)) {
        const auto entries = boot.overlay.entries(place.path);
        if (!entries || !entries->empty()) error = ENOTEMPTY;
    }
    if (error != 0) stop.answer(error);
    if (error != 0 || !stop.reserve_memory()) return std::nullopt;
    boot.note_private_change();
    const Result<void> copied = overlay.copy_up(
        place.path, change == Change::removal || change == Change::emptying,
        boot.recorder.options().bytes_max);
    if (copied) return use({.path = overlay.real_path(place.path), .detour = true});
    const Error& why = copied.error();
    boot.refuse_change(
        stop, place,
        why.code == Errc::out_of_range ? why.context + " unless you raise it" : describe(why));
    return std::nullopt;
}

// The mirror takes the call, so that the directory need not be copied with all below it.
void set_directory_times(Boot& boot, Stop& stop, const Place& directory) {
    Overlay& overlay = boot.overlay;
    boot.run.used_overlay = true;
    struct stat seen = overlay.seen_status(directory).value_or(directory.status());
    const int error = permission_error(directory, seen, Change::attributes);
    if (error != 0 || !boot.extras.lookups) return stop.answer(error);
    const Place mirror{.path = overlay.upper() + directory.path, .detour = true};
    seen.st_mode |= S_IRWXU;
    Result<void> made = overlay.mirror(directory.path);
    if (made) made = copy_attributes(seen, mirror.path);
    if (!made) return boot.refuse_change(stop, directory, describe(made.error()));
    if (follow(stop, stop.rule->file, mirror) && boot.change_other(stop, mirror) >= 0)
        overlay.note_times(directory.path);
}

bool refuse_stale_read(Boot& boot, Stop& stop, const Place& place) {
    const Origin* origin = boot.overlay.origins.of_host(place.path);
    if (origin == nullptr || S_ISDIR(origin->status.st_mode) || !boot.overlay.has_changed(*origin))
        return false;
    boot.refuse_change(stop, place, "this descriptor does not show the program's later change");
    return true;
}

bool refuse_split_link(Boot& boot, Stop& stop, const Place& place, bool writes) {
    if (!boot.overlay.origins.has_twins() || place.error != 0 || !place.link.empty()) return false;
    const Origin* twin = boot.overlay.origins.of_twin(place.status());
    if (twin == nullptr || (!writes && !boot.overlay.has_changed(*twin))) return false;
    boot.refuse_change(stop, place, "it does not share the changes of its hard link " + twin->host);
    return true;
}

// The descriptor is that of the host's directory. Its position only tells a new listing from the
// rest of one, so the kernel makes the first call.
void list_host_directory(Boot& boot, Stop& stop, const Place& directory) {
    const Origin* origin = boot.overlay.origins.of_host(directory.path);
    if (origin != nullptr && origin->removed) return stop.answer(ENOENT);
    const bool altered = origin != nullptr || boot.overlay.alters(directory.path);
    if (!altered && boot.listings.empty()) return;
    const int fd = stop.integer(0);
    const std::pair key(thread_status(stop.thread, "Tgid").value_or(0), fd);
    std::uint64_t position = FdInfo(stop.thread, fd).position();
    if (position == 0) {
        boot.listings.erase(key);
        if (!altered) return;
        if (!stop.is(SYS_getdents64)) return stop.answer(ENOSYS);
        if (stop.perform().value_or(0) <= 0) return;
        auto entries = boot.overlay.entries(boot.overlay.seen_through(directory.path));
        if (!entries) return stop.answer(entries.error().sys_errno);
        entries->insert(
            entries->begin(),
            {{".", directory.status().st_ino, DT_DIR},
             {"..", Place{.path = directory.path + "/.."}.status().st_ino, DT_DIR}});
        position = FdInfo(stop.thread, fd).position();
        boot.listings[key] = {directory.path, *std::move(entries), 0, position};
    }
    const auto found = boot.listings.find(key);
    if (found == boot.listings.end() || found->second.directory != directory.path) return;
    Listing& listing = found->second;
    if (std::exchange(listing.position, position) != position) listing.next = position; // seekdir()
    const std::string records = take_records(listing, stop.word(2) & UINT32_MAX);
    if (records.empty()) return stop.answer(listing.next < listing.entries.size() ? EINVAL : 0);
    stop.give(stop.write(stop.word(1), records) ? std::ssize(records) : -EFAULT);
}

} // namespace promtact::crash_model::traced
