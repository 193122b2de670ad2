// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstdio>
#include <sstream>
#include <tuple>

#include <sys/stat.h>
#include <sys/xattr.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/sandbox/delivery.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace host_file {
namespace {

constexpr const char* access_acl = "system.posix_acl_access";
constexpr Bytes copied_bytes_max{256U << 20}; // a larger file is renamed, not copied

// One name in a directory of the host.
struct Entry {
    const UniqueFd& parent;
    std::string name;

    [[nodiscard]] std::string at() const { return descriptor_path(parent) / name; }
    [[nodiscard]] std::optional<struct stat> status() const {
        struct stat found {};
        if (::lstat(at().c_str(), &found) != 0) return std::nullopt;
        return found;
    }
    [[nodiscard]] UniqueFd open(int flags) const {
        return UniqueFd(::open(at().c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    }
};

// Only the owner has access until the ACL is set, because the group's bits are its mask.
Result<void> create(const Entry& entry, LayerFile file, const Attributes& attributes) {
    const mode_t mode = file.mode & 07777U;
    file.mode &= ~077U;
    PROMTACT_TRY(put_file(entry.parent.get(), entry.name, file));
    if (S_ISLNK(file.mode) || !set_attributes(entry.at(), attributes)) return {};
    if (::fchmodat(AT_FDCWD, entry.at().c_str(), mode, AT_SYMLINK_NOFOLLOW) == 0) return {};
    return Error::from_errno(errno, "chmod " + entry.name);
}

Result<void> write_to(const UniqueFd& out, std::string_view bytes, const LayerFile& file) {
    if (!out) return Error::from_errno(errno, "open the host's file");
    PROMTACT_TRY(write_all(out.get(), bytes_of(bytes), "the host's file"));
    const timespec time{file.modified_ns / 1'000'000'000, file.modified_ns % 1'000'000'000};
    ::futimens(out.get(), std::array{timespec{0, UTIME_OMIT}, time}.data());
    return {};
}

// Without content if that cannot be read.
LayerFile read_entry(const Entry& entry, const struct stat& status) {
    LayerFile file{status.st_mode, status.st_uid, status.st_gid};
    Result<std::string> content = Error{Errc::invalid_argument, 0, entry.name};
    std::error_code ignored;
    if (S_ISLNK(file.mode)) content = std::filesystem::read_symlink(entry.at(), ignored).string();
    if (S_ISREG(file.mode)) {
        file.modified_ns =
            std::clamp<std::int64_t>(status.st_mtim.tv_sec, 0, 9'000'000'000) * 1'000'000'000 +
            status.st_mtim.tv_nsec;
        content = read_text_file(descriptor_path(entry.open(O_RDONLY)), copied_bytes_max);
    }
    // Shared only because a layer's content is.
    if (content) file.content = std::make_shared<const std::string>(*std::move(content));
    return file;
}

// Keeps the inode, and so its ACL, its mounts and other programs' descriptors.
Result<void>
overwrite(const Entry& entry, const LayerFile& old, const LayerFile& file, const Entry& spare) {
    Result<void> copied = create(spare, old, attributes_of(entry.at()));
    if (copied && ::fsync(spare.open(O_RDONLY).get()) != 0)
        copied = Error::from_errno(errno, "sync " + spare.name);
    if (!copied) {
        ::unlink(spare.at().c_str());
        return copied;
    }
    ::fsync(Entry{entry.parent, "."}.open(O_RDONLY).get()); // we may not be allowed to read it
    return write_to(entry.open(O_WRONLY | O_TRUNC), file.bytes(), file);
}

Result<void> replace(const Entry& entry, const Delivery& delivery, const Entry& spare) {
    if (::rename(entry.at().c_str(), spare.at().c_str()) != 0)
        return Error::from_errno(errno, "rename " + entry.name);
    Result<void> created = create(entry, delivery.file, delivery.attributes);
    if (!created) static_cast<void>(::rename(spare.at().c_str(), entry.at().c_str()));
    return created;
}

} // namespace
} // namespace host_file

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
    ::lremovexattr(path.c_str(), host_file::access_acl);
    bool has_acl = true;
    for (const auto& [name, value] : attributes) {
        const int failed = ::lsetxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0);
        if (failed != 0 && name == host_file::access_acl) has_acl = false;
    }
    return has_acl;
}

bool changed_since(const std::filesystem::path& path, const timespec& time) {
    struct stat status {};
    if (::lstat(path.c_str(), &status) != 0) return false;
    if (std::tie(status.st_ctim.tv_sec, status.st_ctim.tv_nsec) >
        std::tie(time.tv_sec, time.tv_nsec))
        return true;
    if (!S_ISDIR(status.st_mode)) return false;
    const auto names = list_directory(path);
    return !names || std::ranges::any_of(*names, [&](const std::string& name) {
        return changed_since(path / name, time);
    });
}

Result<Delivered> deliver(
    const std::filesystem::path& path, const Delivery& delivery, const timespec& began,
    const std::function<bool(const std::string&)>& reserved) {
    const LayerFile& file = delivery.file;
    PROMTACT_ASSERT(file.mode != 0);
    const UniqueFd parent =
        open_confined(AT_FDCWD, path.parent_path(), O_PATH | O_DIRECTORY, RESOLVE_NO_SYMLINKS);
    if (!parent) return Error::from_errno(errno, "open " + path.parent_path().string());
    const host_file::Entry entry{parent, path.filename()};
    const std::optional<struct stat> host = entry.status();
    if (!host) {
        if (errno != ENOENT) return Error::from_errno(errno, "stat " + path.string());
        PROMTACT_TRY(host_file::create(entry, file, delivery.attributes));
        return Delivered{path};
    }
    if (S_ISDIR(host->st_mode) && S_ISDIR(file.mode) && !file.replaces) return Delivered{};
    const auto append = [&](std::string_view bytes) -> Result<Delivered> {
        PROMTACT_TRY(host_file::write_to(entry.open(O_WRONLY | O_APPEND), bytes, file));
        return Delivered{path};
    };
    const bool regular = S_ISREG(host->st_mode) && S_ISREG(file.mode);
    const bool changed = changed_since(entry.at(), began);
    if (regular && delivery.appends) {
        if (!changed && file.mode != host->st_mode)
            ::fchmod(entry.open(O_WRONLY).get(), file.mode & 07777U);
        return append(file.bytes());
    }
    const LayerFile old = host_file::read_entry(entry, *host);
    const bool extends = old.content && file.bytes().starts_with(old.bytes());
    if (extends && old.bytes().size() == file.bytes().size() && old.modified_ns == file.modified_ns)
        return Delivered{}; // it was only opened
    const bool in_place = regular && old.content && old.mode == file.mode &&
                          old.user == file.user && old.group == file.group &&
                          std::ranges::includes(attributes_of(entry.at()), delivery.attributes) &&
                          entry.open(O_WRONLY);
    if (in_place && extends) return append(file.bytes().substr(old.bytes().size()));

    host_file::Entry spare = entry;
    for (std::uint64_t n = 1; spare.status() || reserved(path.parent_path() / spare.name); ++n)
        spare.name = entry.name + ".~" + std::to_string(n) + "~";
    const std::string spare_path = path.parent_path() / spare.name;
    if (changed || (!S_ISDIR(host->st_mode) && host->st_nlink > 1)) {
        if (S_ISDIR(file.mode)) return Error{Errc::refused, 0, path};
        PROMTACT_TRY(host_file::create(spare, file, delivery.attributes));
        return Delivered{spare_path};
    }
    PROMTACT_TRY(
        in_place ? host_file::overwrite(entry, old, file, spare)
                 : host_file::replace(entry, delivery, spare));
    return Delivered{path, spare_path};
}

} // namespace promtact::sandbox
