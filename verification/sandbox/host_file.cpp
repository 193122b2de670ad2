// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <sstream>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/xattr.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/host_file.hpp>

namespace promtact::sandbox {
namespace {

constexpr const char* access_acl = "system.posix_acl_access";

bool is_locked(const std::string& path) {
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (!file) return errno == EWOULDBLOCK; // a lease
    struct flock range {};
    range.l_type = F_WRLCK;
    if (::fcntl(file.get(), F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK) return true;
    return ::flock(file.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

} // namespace

struct stat link_status(const std::string& path) {
    struct stat status {};
    ::lstat(path.c_str(), &status);
    return status;
}

std::int64_t nanoseconds_of(const timespec& time) {
    return std::clamp<std::int64_t>(time.tv_sec, 0, 9'000'000'000) * 1'000'000'000 + time.tv_nsec;
}

Attributes attributes_of(const std::filesystem::path& path) {
    const auto fetch = [](const auto& call) -> std::optional<std::string> {
        std::string bytes(static_cast<std::size_t>(std::max<ssize_t>(call(nullptr, 0), 0)), '\0');
        const ssize_t size = call(bytes.data(), bytes.size());
        if (size < 0) return std::nullopt;
        return bytes.substr(0, static_cast<std::size_t>(size));
    };
    const auto list = [&](char* to, std::size_t size) {
        return ::llistxattr(path.c_str(), to, size);
    };
    Attributes attributes;
    std::istringstream names(fetch(list).value_or(""));
    for (std::string name; std::getline(names, name, '\0');) {
        const auto value = fetch([&](char* to, std::size_t size) {
            return ::lgetxattr(path.c_str(), name.c_str(), to, size);
        });
        if (value && !name.starts_with("security.")) attributes[name] = *value;
    }
    return attributes;
}

bool set_attributes(const std::filesystem::path& path, const Attributes& attributes) {
    ::lremovexattr(path.c_str(), access_acl);
    bool has_acl = true;
    for (const auto& [name, value] : attributes) {
        const int failed = ::lsetxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0);
        if (failed != 0 && name == access_acl) has_acl = false;
    }
    return has_acl;
}

bool has_rights(const std::string& path, const LayerFile& file, const Attributes& attributes) {
    const struct stat status = link_status(path);
    if (status.st_mode != file.mode || status.st_uid != file.user || status.st_gid != file.group)
        return false;
    const Attributes present = attributes_of(path);
    return std::ranges::includes(present, attributes) &&
           present.contains(access_acl) == attributes.contains(access_acl);
}

bool changed_since(const std::string& path, const timespec& time) {
    return nanoseconds_of(link_status(path).st_ctim) > nanoseconds_of(time);
}

bool is_in_use(const std::string& path, const timespec& time) {
    if (changed_since(path, time)) return true;
    const mode_t mode = link_status(path).st_mode;
    if (!S_ISDIR(mode)) return S_ISREG(mode) && is_locked(path);
    const auto names = list_directory(path);
    return !names || std::ranges::any_of(*names, [&](const std::string& name) {
        return is_in_use(path + "/" + name, time);
    });
}

} // namespace promtact::sandbox
