// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <thread>

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "copies_internal.hpp"
#include "places_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

constexpr off_t spare_bytes_min = 1 << 20;
constexpr std::size_t compared_bytes = 64U << 10;

std::pair<time_t, long> moment(timespec time) {
    return {time.tv_sec, time.tv_nsec};
}

bool is_same_version(const struct stat& one, const struct stat& other) {
    return one.st_ino == other.st_ino && one.st_size == other.st_size &&
           moment(one.st_mtim) == moment(other.st_mtim) &&
           moment(one.st_ctim) == moment(other.st_ctim);
}

std::string_view read_at(int file, std::string& buffer, std::size_t offset) {
    const ssize_t got = ::pread(file, buffer.data(), buffer.size(), static_cast<off_t>(offset));
    return {buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0))};
}

// Writes the parts that differ. After an error the copy is gone.
template <class Part>
bool update(const std::string& copy, off_t size, const Part& part_at) {
    const UniqueFd file(::open(copy.c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC));
    std::string buffer(compared_bytes, '\0');
    bool done = ::ftruncate(file.get(), size) == 0;
    for (std::size_t at = 0; done && static_cast<off_t>(at) < size;) {
        const std::string_view part = part_at(at);
        done = !part.empty() &&
               (read_at(file.get(), buffer, at) == part ||
                ::pwrite(file.get(), part.data(), part.size(), static_cast<off_t>(at)) ==
                    std::ssize(part));
        at += part.size();
    }
    if (!done) ::unlink(copy.c_str());
    return done;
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

} // namespace

Extended extended_of(const std::string& path) {
    constexpr std::size_t bytes_max = 65536; // of the list, and of a value
    Extended found;
    if (::llistxattr(path.c_str(), nullptr, 0) <= 0) return found;
    std::string names(bytes_max, '\0');
    std::string value(bytes_max, '\0');
    const ssize_t size = ::llistxattr(path.c_str(), names.data(), names.size());
    for (std::size_t at = 0; static_cast<ssize_t>(at) < size; at = names.find('\0', at) + 1) {
        const std::string name = &names[at];
        if (!name.starts_with("user.") && !name.starts_with("system.posix_acl_")) continue;
        const ssize_t got = ::lgetxattr(path.c_str(), name.c_str(), value.data(), value.size());
        if (got >= 0) found[name] = value.substr(0, static_cast<std::size_t>(got));
    }
    return found;
}

bool set_extended(const std::string& path, const Extended& wanted) {
    const Extended old = extended_of(path);
    if (old == wanted) return true;
    const mode_t mode = Place{.path = path}.status().st_mode;
    const auto make_writable = [&] {
        return ::chmod(path.c_str(), (mode & 07777U) | S_IWUSR) == 0;
    };
    bool done = !S_ISLNK(mode);
    for (const auto& [name, value] : old)
        done = done && make_writable() && ::lremovexattr(path.c_str(), name.c_str()) == 0;
    for (const auto& [name, value] : wanted) { // an ACL sets the mode
        done = done && make_writable() &&
               ::lsetxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0) == 0;
    }
    return !S_ISLNK(mode) && ::chmod(path.c_str(), mode & 07777U) == 0 && done;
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

Result<void> copy_node(const std::string& path, const struct stat& file, const std::string& copy) {
    const mode_t type = file.st_mode & S_IFMT;
    if (type == S_IFCHR || type == S_IFBLK) return Error::from_errno(EPERM, "copy " + path);
    const int made = type == S_IFLNK
                         ? ::symlink(link_target(AT_FDCWD, path.c_str()).c_str(), copy.c_str())
                         : ::mknod(copy.c_str(), type | S_IRUSR | S_IWUSR, 0);
    if (made != 0) return Error::from_errno(errno, "create " + copy);
    if (type == S_IFREG && file.st_size > 0) PROMTACT_TRY(copy_content(path, copy, file.st_size));
    return {};
}

// A spare that the host lacks may have had a random name, so it gets one chance.
void SpareCopies::collect(const std::string& upper) {
    namespace fs = std::filesystem;
    std::erase_if(spares_, [](const auto& spare) {
        return Place{.path = spare.first}.status().st_mode == 0 &&
               ::unlink(spare.second.file.c_str()) == 0;
    });
    std::map<std::string, std::string> large;
    std::error_code error;
    for (fs::recursive_directory_iterator at(
             upper, fs::directory_options::skip_permission_denied, error);
         !error && at != fs::recursive_directory_iterator(); at.increment(error)) {
        const struct stat file = Place{.path = at->path()}.status();
        if (S_ISREG(file.st_mode) && file.st_nlink == 1 && file.st_size >= spare_bytes_min)
            large[at->path().native().substr(upper.size())] = at->path();
    }
    for (const auto& [path, copy] : large) {
        ::mkdir(directory_.c_str(), S_IRWXU);
        Spare& spare = spares_[path];
        if (spare.file.empty()) spare.file = directory_ + "/" + std::to_string(++files_);
        spare.host = is_unchanged(path, copy) ? std::optional(fresh_.at(path).host) : std::nullopt;
        if (::rename(copy.c_str(), spare.file.c_str()) != 0) spare.host.reset();
    }
    fresh_.clear();
}

std::optional<SpareCopies::Spare>
SpareCopies::take(const std::string& path, const std::string& copy) {
    const auto spare = spares_.extract(path);
    if (!spare) return std::nullopt;
    const std::string& file = spare.mapped().file;
    if (S_ISREG(Place{.path = file}.status().st_mode) &&
        ::chmod(file.c_str(), S_IRUSR | S_IWUSR) == 0 && set_extended(file, {}) &&
        ::rename(file.c_str(), copy.c_str()) == 0) {
        return spare.mapped();
    }
    ::unlink(file.c_str());
    return std::nullopt;
}

bool SpareCopies::reuse(const std::string& path, const std::string& copy) {
    const std::optional<Spare> spare = take(path, copy);
    if (!spare) return false;
    const struct stat host = Place{.path = path}.status();
    if (spare->host && is_same_version(*spare->host, host)) return true;
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    std::string buffer(compared_bytes, '\0');
    return update(
        copy, host.st_size, [&](std::size_t at) { return read_at(file.get(), buffer, at); });
}

bool SpareCopies::reuse(const std::string& path, const std::string& copy, std::string_view bytes) {
    const auto part_at = [&](std::size_t at) { return bytes.substr(at, compared_bytes); };
    return std::ssize(bytes) >= spare_bytes_min && take(path, copy) &&
           update(copy, std::ssize(bytes), part_at);
}

// Files get their times from a coarse clock, so a change within its present tick would not show.
void SpareCopies::note_copied(
    const std::string& path, const struct stat& host, const std::string& copy) {
    constexpr int waits_max = 20;
    if (!S_ISREG(host.st_mode) || host.st_size < spare_bytes_min) return;
    const struct stat status = Place{.path = copy}.status();
    for (int waits = 0; waits < waits_max; ++waits) {
        timespec now{};
        ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
        if (moment(now) > moment(status.st_ctim)) {
            fresh_[path] = {host, status};
            return;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
}

bool SpareCopies::is_unchanged(const std::string& path, const std::string& copy) const {
    const auto fresh = fresh_.find(path);
    return fresh != fresh_.end() &&
           is_same_version(fresh->second.copy, Place{.path = copy}.status());
}

} // namespace promtact::crash_model::traced
