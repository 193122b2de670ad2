// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <memory>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/model.hpp>

#include "overlay_internal.hpp"
#include "places_internal.hpp"
#include "real_tree_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

std::string parent_of(const std::string& path) {
    return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1));
}

std::string with_slash(const std::string& directory) {
    return directory == "/" ? directory : directory + "/";
}

Result<void> add_entries(const std::string& directory, std::vector<Overlay::Entry>& entries) {
    const auto close = [](DIR* open) { ::closedir(open); };
    const std::unique_ptr<DIR, decltype(close)> stream(::opendir(directory.c_str()), close);
    if (!stream) return Error::from_errno(errno, "list " + directory);
    while (const dirent* entry = ::readdir(stream.get())) {
        const std::string name = entry->d_name;
        if (name != "." && name != "..") entries.push_back({name, entry->d_ino, entry->d_type});
    }
    return {};
}

} // namespace

Overlay::Overlay(const std::string& work, std::vector<std::string> shared)
    : spares(work + "/spare"), work_(work), upper_(work + "/own"), shared_(std::move(shared)) {}

bool Overlay::covers(std::string_view path) const {
    constexpr std::string_view memory = "/dev/shm/"; // TMPDIR may be a directory there
    const auto has = [&](std::string_view directory) { return is_within(path, directory); };
    if (!path.starts_with('/') || has(work_) || std::ranges::any_of(shared_, has)) return false;
    if (path.starts_with(memory)) return path.find('/', memory.size()) != std::string_view::npos;
    return !has("/dev") && !has("/proc") && !has("/sys");
}

bool Overlay::is_private(std::string_view path) const {
    for (; !path.empty() && !private_.empty(); path = path.substr(0, path.rfind('/')))
        if (private_.contains(path)) return true;
    return false;
}

bool Overlay::may_take(const std::string& path) const {
    const auto is_below = [&](const std::string& one) { return is_within(one, path); };
    return covers(path) && !is_below(work_) && std::ranges::none_of(shared_, is_below);
}

std::string Overlay::real_path(const std::string& path) const {
    PROMTACT_ASSERT(path.starts_with('/'));
    return is_private(path) ? upper_ + path : path;
}

std::string Overlay::seen_path(const std::string& real) const {
    if (!is_within(real, upper_)) return real;
    return real == upper_ ? "/" : real.substr(upper_.size());
}

std::string Overlay::seen_through(const std::string& real) const {
    const Origin* origin = origins.of_host(real);
    if (origin == nullptr) return seen_path(real);
    return origin->removed ? std::string(origin->now).append(deleted_mark) : origin->now;
}

// A copy has the identity of its original, because programs compare it before and after an open.
std::optional<struct stat> Overlay::seen_status(const Place& place) const {
    const std::string& real = place.path;
    const bool is_copy = is_within(real, upper_);
    const Origin* origin = is_copy ? origins.of_copy(seen_path(real)) : origins.of_host(real);
    if (origin == nullptr && is_copy && real.ends_with(deleted_mark))
        origin = origins.of_unnamed(place.status().st_ino);
    if (origin != nullptr) {
        const struct stat& host = origin->status;
        struct stat seen = is_copy           ? place.status()
                           : origin->removed ? origin->last.value_or(host)
                                             : Place{.path = upper_ + origin->now}.status();
        if (origin->held) ::fstat(origin->held.get(), &seen);
        if (origin->removed) seen.st_nlink = 0;
        if (!S_ISDIR(host.st_mode)) seen.st_nlink += host.st_nlink - 1;
        seen.st_dev = host.st_dev;
        seen.st_ino = host.st_ino;
        if (::geteuid() != 0 && host.st_uid != ::geteuid()) {
            seen.st_uid = host.st_uid;
            seen.st_gid = host.st_gid;
        }
        return seen;
    }
    const auto dated = dated_.find(real);
    if (dated == dated_.end()) return std::nullopt;
    struct stat seen = Place{.path = real}.status();
    seen.st_mtim = dated->second.modified;
    seen.st_ctim = dated->second.changed;
    seen.st_atim = dated->second.accessed.value_or(seen.st_atim);
    if (seen.st_nlink > 1) { // btrfs does not count subdirectories
        seen.st_nlink =
            static_cast<nlink_t>(static_cast<std::int64_t>(seen.st_nlink) + dated->second.links);
    }
    return seen;
}

bool Overlay::has_changed(const Origin& origin) const {
    if (!origin.written || origin.removed) return origin.written;
    const struct stat copy = Place{.path = upper_ + origin.now}.status();
    return copy.st_size != origin.status.st_size ||
           copy.st_mtim.tv_sec != origin.status.st_mtim.tv_sec ||
           copy.st_mtim.tv_nsec != origin.status.st_mtim.tv_nsec;
}

// The work directory is left out, so that a program may empty $TMPDIR.
bool Overlay::alters(const std::string& directory) const {
    const std::string prefix = with_slash(directory);
    const auto first = private_.lower_bound(prefix);
    return directory == parent_of(work_) || (first != private_.end() && first->starts_with(prefix));
}

Result<std::vector<Overlay::Entry>> Overlay::entries(const std::string& directory) const {
    const std::string prefix = with_slash(directory);
    std::vector<Entry> seen;
    if (!is_private(directory)) PROMTACT_TRY(add_entries(directory, seen));
    std::erase_if(seen, [&](const Entry& entry) {
        return prefix + entry.name == work_ || private_.contains(prefix + entry.name);
    });
    std::vector<Entry> copies;
    static_cast<void>(add_entries(upper_ + directory, copies)); // it may have none
    for (Entry& copy : copies) {
        if (const Origin* origin = origins.of_copy(prefix + copy.name))
            copy.inode = origin->status.st_ino;
        if (is_private(prefix + copy.name)) seen.push_back(std::move(copy));
    }
    return seen;
}

Result<void> Overlay::mirror(const std::string& directory) const {
    PROMTACT_ASSERT(!is_private(directory));
    const std::string copy = directory == "/" ? upper_ : upper_ + directory;
    if (S_ISDIR(Place{.path = copy}.status().st_mode)) return {};
    if (directory != "/") PROMTACT_TRY(mirror(parent_of(directory)));
    struct stat original = Place{.path = directory}.status();
    original.st_mode |= S_IRWXU;
    if (::mkdir(copy.c_str(), S_IRWXU) != 0) return Error::from_errno(errno, "create " + copy);
    set_extended(copy, extended_of(directory)); // new files inherit its default ACL
    return copy_attributes(original, copy);
}

Result<void> Overlay::take(const std::string& path) {
    if (is_private(path)) return {};
    if (!may_take(path)) return Error::from_errno(EBUSY, "copy " + path);
    PROMTACT_TRY(mirror(parent_of(path)));
    private_.erase(private_.lower_bound(path + '/'), private_.lower_bound(path + char{'/' + 1}));
    private_.insert(path);
    return {};
}

// A layer does not say whether its file was written in place or replaced.
void Overlay::note_restored(const std::string& path) {
    const struct stat host = Place{.path = path}.status();
    const struct stat copy = Place{.path = upper_ + path}.status();
    if ((host.st_mode & S_IFMT) != (copy.st_mode & S_IFMT)) {
        note_entry(path, S_ISDIR(host.st_mode));
    } else if (host.st_mode != 0 && (S_ISDIR(host.st_mode) || host.st_nlink > 1)) {
        origins.add(path, host);
        origins.note_write(path);
    }
}

// The kernel has just given the mirror the time that it would have given the host's directory.
void Overlay::note_entry(const std::string& path, bool was_directory) {
    const std::string parent = parent_of(path);
    if (is_private(parent)) return;
    Dated& dated = dated_[parent];
    dated.modified = dated.changed = Place{.path = upper_ + parent}.status().st_ctim;
    const bool is_directory = S_ISDIR(Place{.path = upper_ + path}.status().st_mode);
    dated.links += (is_directory ? 1 : 0) - (was_directory ? 1 : 0);
}

void Overlay::note_times(const std::string& directory) {
    const struct stat copy = Place{.path = upper_ + directory}.status();
    Dated& dated = dated_[directory];
    dated = {copy.st_mtim, copy.st_ctim, copy.st_atim, dated.links};
}

void Overlay::doubt_extended(const std::string& real) {
    doubted_.insert(Place{.path = real}.status().st_ino);
}

Result<void> Overlay::copy_file(const std::string& path, const struct stat& file, bool hollow) {
    const std::string copy = upper_ + path;
    if (!S_ISDIR(file.st_mode) && (hollow || !S_ISREG(file.st_mode) || !spares.reuse(path, copy)))
        PROMTACT_TRY(copy_node(path, file, copy));
    if (!set_extended(copy, extended_of(path))) doubt_extended(copy);
    PROMTACT_TRY(copy_attributes(file, copy));
    spares.note_copied(path, file, copy);
    return {};
}

// Each step leaves the view as it was, so an error needs no undoing.
Result<void> Overlay::copy_up(const std::string& path, bool hollow, std::uint64_t bytes_max) {
    PROMTACT_ASSERT(hollow_.empty());
    if (is_private(path)) return {};
    if (!may_take(path)) return Error::from_errno(EBUSY, "copy " + path);
    const struct stat original = seen_status({.path = path}).value_or(Place{.path = path}.status());
    if (original.st_mode == 0) return take(path);
    struct stat file = original;
    hollow = hollow && S_ISREG(file.st_mode);
    if (hollow) file.st_size = 0;
    const std::uint64_t bytes = page_bytes + static_cast<std::uint64_t>(file.st_size);
    if (copied_bytes_ + bytes > bytes_max)
        return Error{Errc::out_of_range, 0, "a copy of " + path + " would exceed --memory"};
    copied_bytes_ += bytes;
    const std::string copy = upper_ + path;
    PROMTACT_TRY(mirror(S_ISDIR(file.st_mode) ? path : parent_of(path)));
    if (S_ISDIR(file.st_mode)) {
        PROMTACT_TRY_ASSIGN(const std::vector<Entry> children, entries(path));
        for (const Entry& child : children)
            PROMTACT_TRY(copy_up(path + "/" + child.name, false, bytes_max));
    }
    if (const Result<void> copied = copy_file(path, file, hollow); !copied) {
        ::unlink(copy.c_str());
        return copied.error();
    }
    PROMTACT_TRY(take(path));
    origins.add(path, original);
    if (!hollow) return {};
    hollow_ = path;
    hollow_inode_ = Place{.path = copy}.status().st_ino;
    return {};
}

void Overlay::settle(bool succeeded) {
    const std::string path = std::exchange(hollow_, {});
    if (path.empty() || succeeded) return;
    const Place copy{.path = upper_ + path};
    if (copy.status().st_ino != hollow_inode_ || ::unlink(copy.reach()) != 0) return;
    private_.erase(path);
    origins.drop(path);
}

Result<void> Overlay::clear() {
    spares.collect(upper_);
    private_.clear();
    dated_.clear();
    doubted_.clear();
    origins = {};
    copied_bytes_ = 0;
    return remove_tree(AT_FDCWD, upper_);
}

} // namespace promtact::crash_model::traced
