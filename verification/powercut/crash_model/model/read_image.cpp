// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/crash_model/image.hpp>

namespace promtact::crash_model {
namespace {

class ImageReader {
  public:
    ImageReader(std::uint64_t bytes_max, const Originals* originals)
        : bytes_max_(bytes_max), originals_(originals) {
        if (originals == nullptr) return;
        for (const auto& [handle, inode] : originals->by_handle)
            last_inode_ = std::max(last_inode_, inode);
    }

    Result<void> add(const std::filesystem::path& real, Inode directory, std::string_view name) {
        struct stat status {};
        if (::lstat(real.c_str(), &status) != 0)
            return Error::from_errno(errno, "stat " + real.string());
        std::error_code ignored;
        Op op{.call = Call::create, .inode = number_of(real), .directory = directory};
        if (image.tree.contains(op.inode)) op.call = Call::link;
        op.time_ns =
            std::clamp<std::int64_t>(status.st_mtim.tv_sec, 0, 9'000'000'000) * 1'000'000'000 +
            status.st_mtim.tv_nsec;
        op.mode = status.st_mode;
        op.uid = status.st_uid;
        op.gid = status.st_gid;
        PROMTACT_TRY_ASSIGN(op.name, keep(name));
        PROMTACT_TRY_ASSIGN(op.data, keep(std::filesystem::read_symlink(real, ignored).string()));
        image.tree.apply(op);
        if (op.call == Call::link) return {};
        const bool wanted = originals_ == nullptr || originals_->wanted.contains(op.inode);
        if (wanted) PROMTACT_TRY(add_attributes(real, op.inode));
        if (wanted && S_ISREG(op.mode)) return add_content(real, op.inode, status.st_size);
        if (!S_ISDIR(op.mode)) return {};
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(real));
        for (const std::string& child : names)
            PROMTACT_TRY(add(real / child, op.inode, child));
        image.tree.edit(op.inode).time_ns = op.time_ns;
        return {};
    }

    Image image{};

  private:
    Inode number_of(const std::filesystem::path& real) {
        alignas(file_handle) std::array<char, sizeof(file_handle) + MAX_HANDLE_SZ> buffer{};
        auto* handle = reinterpret_cast<file_handle*>(buffer.data());
        handle->handle_bytes = MAX_HANDLE_SZ;
        int mount = 0;
        if (originals_ == nullptr ||
            ::name_to_handle_at(AT_FDCWD, real.c_str(), handle, &mount, 0) != 0)
            return ++last_inode_;
        const auto known =
            originals_->by_handle.find({&buffer[sizeof(file_handle)], handle->handle_bytes});
        return known != originals_->by_handle.end() ? known->second : ++last_inode_;
    }

    Result<void> add_attributes(const std::filesystem::path& real, Inode inode) {
        const ssize_t listed = ::llistxattr(real.c_str(), chunk_.data(), chunk_.size());
        PROMTACT_TRY_ASSIGN(
            auto names,
            keep({chunk_.data(), static_cast<std::size_t>(std::max<ssize_t>(listed, 0))}));
        while (!names.empty()) {
            const char* name = names.data(); // each ends in a NUL
            const ssize_t got = ::lgetxattr(real.c_str(), name, chunk_.data(), chunk_.size());
            if (got < 0) return Error::from_errno(errno, "read an attribute of " + real.string());
            PROMTACT_TRY_ASSIGN(
                const auto value, keep({chunk_.data(), static_cast<std::size_t>(got)}));
            image.tree.edit(inode).attributes.extended[name] = value;
            names.remove_prefix(names.find('\0') + 1);
        }
        return {};
    }

    Result<std::string_view> keep(std::string_view bytes) {
        const auto kept = arena_.bytes() < bytes_max_ ? arena_.keep(bytes) : std::nullopt;
        if (!kept) return Error{Errc::out_of_range, 0, "the files exceed the memory limit"};
        return *kept;
    }

    Result<void> add_content(const std::filesystem::path& real, Inode inode, off_t size) {
        const UniqueFd file(::open(real.c_str(), O_RDONLY | O_CLOEXEC));
        Content& content = image.tree.edit(inode).content;
        for (off_t at = 0, hole = 0; (at = ::lseek(file.get(), at, SEEK_DATA)) >= 0;) {
            if (at >= hole) hole = ::lseek(file.get(), at, SEEK_HOLE);
            const std::size_t count = std::min(chunk_.size(), static_cast<std::size_t>(hole - at));
            const ssize_t got = ::pread(file.get(), chunk_.data(), count, at);
            if (got <= 0) return Error::from_errno(errno, "read " + real.string());
            PROMTACT_TRY_ASSIGN(
                const auto kept, keep({chunk_.data(), static_cast<std::size_t>(got)}));
            content.put({static_cast<std::uint64_t>(at), kept.size(), kept.data()});
            at += got;
        }
        if (errno != ENXIO) return Error::from_errno(errno, "read " + real.string());
        content.resize(static_cast<std::uint64_t>(size));
        return {};
    }

    Arena& arena_ = image.add_arena();
    std::uint64_t bytes_max_;
    const Originals* originals_;
    Inode last_inode_ = root_inode;
    std::vector<char> chunk_ = std::vector<char>(std::size_t{1} << 18);
};

} // namespace

Result<Image> read_image(
    const std::filesystem::path& real, std::string_view name, std::uint64_t bytes_max,
    const Originals* originals) {
    ImageReader reader(bytes_max, originals);
    PROMTACT_TRY(reader.add(real, root_inode, name));
    return std::move(reader.image);
}

} // namespace promtact::crash_model
