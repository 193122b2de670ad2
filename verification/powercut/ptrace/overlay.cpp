// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/posix/model.hpp>

#include "overlay_internal.hpp"
#include "places_internal.hpp"
#include "real_tree_internal.hpp"

namespace promtact::posix::traced {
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

// Only root can give a file away. For another user, the tracer checks the host's permissions.
Result<void> copy_attributes(const struct stat& original, const std::string& copy) {
    static_cast<void>(::lchown(copy.c_str(), original.st_uid, original.st_gid) != 0);
    const std::array times{original.st_atim, original.st_mtim};
    if ((S_ISLNK(original.st_mode) || ::chmod(copy.c_str(), original.st_mode & 07777U) == 0) &&
        ::utimensat(AT_FDCWD, copy.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) == 0)
        return {};
    return Error::from_errno(errno, "set the attributes of " + copy);
}

Result<void> copy_content(const std::string& path, const std::string& copy, off_t size) {
    const UniqueFd from(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (!from) return Error::from_errno(errno, "read " + path);
    const UniqueFd to(::open(copy.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC));
    for (off_t done = 0; done < size;) {
        const ssize_t sent =
            ::sendfile(to.get(), from.get(), &done, static_cast<std::size_t>(size - done));
        if (sent < 0) return Error::from_errno(errno, "copy " + path);
        if (sent == 0) break; // it has shrunk
    }
    return {};
}

Result<void> copy_node(const std::string& path, const struct stat& file, const std::string& copy) {
    const mode_t type = file.st_mode & S_IFMT;
    if (type == S_IFCHR || type == S_IFBLK) return Error::from_errno(EPERM, "copy " + path);
    const int made = type == S_IFLNK
                         ? ::symlink(link_target(AT_FDCWD, path.c_str()).c_str(), copy.c_str())
                         : ::mknod(copy.c_str(), type | S_IRUSR | S_IWUSR, 0);
    if (made != 0) return Error::from_errno(errno, "create " + copy);
    if (type == S_IFREG && file.st_size > 0) PROMTACT_TRY(copy_content(path, copy, file.st_size));
    return copy_attributes(file, copy);
}

} // namespace

Overlay::Overlay(const std::string& work, std::vector<std::string> shared)
    : work_(work), upper_(work + "/own"), shared_(std::move(shared)) {}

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

// The work directory is left out, so that a program may empty $TMPDIR.
bool Overlay::alters(const std::string& directory) const {
    const std::string prefix = with_slash(directory);
    const auto first = private_.lower_bound(prefix);
    return directory == parent_of(work_) || (first != private_.end() && first->starts_with(prefix));
}

Result<std::vector<Overlay::Entry>> Overlay::entries(const std::string& directory) const {
    const std::string prefix = with_slash(directory);
    std::vector<Entry> seen;
    PROMTACT_TRY(add_entries(directory, seen));
    std::erase_if(seen, [&](const Entry& entry) {
        return prefix + entry.name == work_ || private_.contains(prefix + entry.name);
    });
    std::vector<Entry> copies;
    static_cast<void>(add_entries(upper_ + directory, copies)); // it may have none
    for (Entry& copy : copies)
        if (private_.contains(prefix + copy.name)) seen.push_back(std::move(copy));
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

// Each step leaves the view as it was, so an error needs no undoing.
Result<void> Overlay::copy_up(const std::string& path, bool hollow, std::uint64_t bytes_max) {
    PROMTACT_ASSERT(hollow_.empty());
    if (is_private(path)) return {};
    if (!may_take(path)) return Error::from_errno(EBUSY, "copy " + path);
    struct stat file = Place{.path = path}.status();
    if (file.st_mode == 0) return take(path);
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
        PROMTACT_TRY(copy_attributes(file, copy));
    } else if (const Result<void> copied = copy_node(path, file, copy); !copied) {
        ::unlink(copy.c_str());
        return copied.error();
    }
    PROMTACT_TRY(take(path));
    if (!hollow) return {};
    hollow_ = path;
    hollow_inode_ = Place{.path = copy}.status().st_ino;
    return {};
}

void Overlay::settle(bool succeeded) {
    const std::string path = std::exchange(hollow_, {});
    if (path.empty() || succeeded) return;
    const Place copy{.path = upper_ + path};
    if (copy.status().st_ino == hollow_inode_ && ::unlink(copy.reach()) == 0) private_.erase(path);
}

Result<void> Overlay::clear() {
    private_.clear();
    copied_bytes_ = 0;
    return remove_tree(AT_FDCWD, upper_);
}

} // namespace promtact::posix::traced
