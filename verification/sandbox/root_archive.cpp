// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Unpacks tar archives, plain or compressed, without ever writing outside the target directory.
//
// libarchive only reads here. Its writer can either follow every symbolic link or none, and a layer
// may write lib/x where lib is a link to usr/lib. We resolve each path inside the root, as umoci
// does, and the kernel then checks that it has no link left.
#include <algorithm>
#include <array>
#include <cerrno>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include <archive.h>
#include <archive_entry.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "root_image_internal.hpp"
#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace tar {
namespace {

namespace fs = std::filesystem;
using Reader = std::unique_ptr<archive, int (*)(archive*)>;

constexpr std::size_t chunk_bytes = 256U << 10;
constexpr std::size_t block_bytes = 512;
constexpr std::string_view whiteout_prefix = ".wh.";
constexpr std::string_view opaque_marker = ".wh..wh..opq";

std::string text_of(const char* text) {
    return text == nullptr ? "" : text;
}

// The decompressed bytes of a file.
struct Stream {
    Reader reader{::archive_read_new(), ::archive_read_free};
    std::vector<std::byte> chunk = std::vector<std::byte>(chunk_bytes);
    Sha256 hash{};
    bool hashes = false;
    bool pads = false;
    bool ended = false;
    std::size_t total = 0;

    bool open(const fs::path& file) {
        archive* from = reader.get();
        for (const auto support :
             {::archive_read_support_filter_gzip, ::archive_read_support_filter_zstd,
              ::archive_read_support_filter_xz, ::archive_read_support_filter_bzip2,
              ::archive_read_support_format_raw, ::archive_read_support_format_empty}) {
            support(from);
        }
        if (::archive_read_open_filename(from, file.c_str(), chunk_bytes) != ARCHIVE_OK)
            return false;
        archive_entry* only = nullptr;
        const int status = ::archive_read_next_header(from, &only);
        ended = status == ARCHIVE_EOF;
        return ended || status == ARCHIVE_OK;
    }

    la_ssize_t read() {
        if (ended) return 0;
        const la_ssize_t got = ::archive_read_data(reader.get(), chunk.data(), chunk.size());
        if (got < 0) return got;
        total += static_cast<std::size_t>(got);
        if (hashes) hash.update({chunk.data(), static_cast<std::size_t>(got)});
        ended = got == 0;
        if (!ended || !pads) return got;
        // `umoci insert` ends a layer with the last byte of its last file, and runtimes accept
        // that. The layer's digest proves that nothing is missing.
        const std::size_t padding = (block_bytes - total % block_bytes) % block_bytes;
        std::fill_n(chunk.begin(), padding, std::byte{});
        return static_cast<la_ssize_t>(padding);
    }
};

class Unpacker {
  public:
    Unpacker(fs::path file, std::string name, const fs::path& directory)
        : file_(std::move(file)), name_(std::move(name)),
          top_(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {}

    Result<void> extract_layer(const std::string& diff_id) {
        Stream stream{.hashes = true, .pads = true};
        PROMTACT_TRY(for_each_entry(stream, [this](const fs::path& path) -> Result<void> {
            const auto is_whiteout = [](const fs::path& part) {
                return part.string().starts_with(whiteout_prefix);
            };
            if (std::ranges::any_of(path.parent_path(), is_whiteout)) return {}; // AUFS's own files
            if (is_whiteout(path.filename())) return apply_whiteout(path);
            for (fs::path own = path; !own.empty() && written_.insert(own).second;)
                own = own.parent_path();
            return create(path);
        }));
        la_ssize_t got = 0;
        while ((got = stream.read()) > 0) {
        }
        if (got < 0) return damaged(stream.reader.get());
        const std::string found = "sha256:" + to_hex(stream.hash.finish());
        if (found == diff_id) return {};
        return Error{
            Errc::format, 0,
            name_ + " unpacks to " + found + ", but the image's configuration says " + diff_id};
    }

    Result<void> extract() {
        Stream stream;
        return for_each_entry(stream, [this](const fs::path& path) { return create(path); });
    }

  private:
    [[nodiscard]] Error damaged(archive* reader) const {
        return {
            Errc::format, 0,
            name_ + " is not a whole tar archive: " + text_of(::archive_error_string(reader))};
    }
    [[nodiscard]] Error refusal(const std::string& why) const {
        const std::string entry = text_of(::archive_entry_pathname(entry_));
        return {Errc::format, 0, name_ + ": entry \"" + entry + "\" " + why};
    }
    // For the current errno.
    [[nodiscard]] Error failure() const {
        const int code = errno;
        if (code == ENOTDIR || code == ELOOP || code == ENOENT || code == ENAMETOOLONG)
            return refusal("has a path that does not lead to a directory");
        return Error::from_errno(code, refusal("cannot be unpacked").context);
    }

    // Follows links in all but the last part. Empty for the top directory; unset for a loop.
    [[nodiscard]] std::optional<fs::path> confined(const fs::path& name) const {
        fs::path path = cleaned(name);
        if (directory(path.parent_path())) return path;
        const auto parent = resolve_inside(descriptor_path(top_), path.parent_path());
        return parent ? std::optional(*parent / path.filename()) : std::nullopt;
    }

    Result<void>
    for_each_entry(Stream& stream, const std::function<Result<void>(const fs::path&)>& visit) {
        PROMTACT_ASSERT(top_);
        if (!stream.open(file_)) return damaged(stream.reader.get());
        const auto next_chunk = [](archive*, void* source, const void** chunk) {
            *chunk = static_cast<Stream*>(source)->chunk.data();
            return static_cast<Stream*>(source)->read();
        };
        const Reader reader(::archive_read_new(), ::archive_read_free);
        reader_ = reader.get();
        ::archive_read_support_format_tar(reader_);
        ::archive_read_support_format_empty(reader_);
        int status = ::archive_read_open(reader_, &stream, nullptr, next_chunk, nullptr);
        // A warning says that a name is not in the locale's character set. Its bytes are kept.
        const auto good = [&status] { return status == ARCHIVE_OK || status == ARCHIVE_WARN; };
        while (good()) {
            status = ::archive_read_next_header(reader_, &entry_);
            if (!good()) break;
            const auto path = confined(text_of(::archive_entry_pathname(entry_)));
            if (!path) return failure();
            if (path->empty() && ::archive_entry_filetype(entry_) != AE_IFDIR)
                return refusal("names the root, but is not a directory");
            if (!path->empty()) PROMTACT_TRY(visit(*path));
        }
        if (status == ARCHIVE_EOF) return {};
        const bool undecodable = ::archive_errno(stream.reader.get()) != 0;
        return damaged(undecodable ? stream.reader.get() : reader_);
    }

    [[nodiscard]] UniqueFd directory(const fs::path& path) const {
        return open_confined(
            top_.get(), path, O_PATH | O_DIRECTORY, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
    }

    // An archive need not list the directories of its files.
    Result<UniqueFd> create_directories(const fs::path& path) const {
        if (UniqueFd existing = directory(path)) return existing;
        UniqueFd parent = directory({});
        fs::path prefix;
        for (const fs::path& part : path) {
            if (::mkdirat(parent.get(), part.c_str(), 0755) == 0)
                ::fchmodat(parent.get(), part.c_str(), 0755, 0);
            UniqueFd next = directory(prefix /= part);
            if (!next) return failure();
            parent = std::move(next);
        }
        return parent;
    }

    Result<void> remove(const fs::path& path) const {
        std::error_code error;
        fs::remove_all(path, error);
        errno = error.value();
        if (error) return failure();
        return {};
    }

    // A whiteout hides only files of earlier layers, wherever it is in its own.
    Result<void> hide(const fs::path& path) const {
        if (written_.contains(path)) return hide_below(path);
        const UniqueFd parent = directory(path.parent_path());
        return parent ? remove(descriptor_path(parent) / path.filename()) : Result<void>{};
    }

    Result<void> hide_below(const fs::path& path) const {
        UniqueFd own = directory(path);
        if (!own) return {};
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(descriptor_path(own)));
        own.reset();
        for (const std::string& name : names)
            PROMTACT_TRY(hide(path / name));
        return {};
    }

    Result<void> apply_whiteout(const fs::path& path) const {
        if (path.filename() == opaque_marker) return hide_below(path.parent_path());
        const std::string hidden = path.filename().string().substr(whiteout_prefix.size());
        if (hidden.empty() || hidden == "." || hidden == "..")
            return refusal("is a whiteout that escapes its directory");
        return hide(path.parent_path() / hidden);
    }

    Result<void> link(const fs::path& place, const std::string& target) const {
        const std::optional<fs::path> path = confined(target);
        if (!path) return failure();
        const UniqueFd from = directory(path->parent_path());
        // Without AT_SYMLINK_FOLLOW, a link to a symbolic link is only another name for that.
        if (from && ::linkat(from.get(), path->filename().c_str(), AT_FDCWD, place.c_str(), 0) == 0)
            return {};
        return refusal("is a hard link to \"" + target + "\", which is not a file of the root");
    }

    Result<void> write_file(const fs::path& place) const {
        const UniqueFd fd(::open(place.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
        if (!fd) return failure();
        const void* block = nullptr;
        std::size_t size = 0;
        la_int64_t offset = 0;
        int status = ARCHIVE_OK;
        while ((status = ::archive_read_data_block(reader_, &block, &size, &offset)) ==
               ARCHIVE_OK) {
            if (::lseek(fd.get(), offset, SEEK_SET) < 0) return failure();
            PROMTACT_TRY(write_all(
                fd.get(), {static_cast<const std::byte*>(block), size}, "a file of " + name_));
        }
        if (status != ARCHIVE_EOF) return refusal("is truncated or damaged");
        if (::ftruncate(fd.get(), ::archive_entry_size(entry_)) != 0) return failure();
        return {};
    }

    Result<void> set_attributes(const fs::path& place) const {
        const auto user = static_cast<uid_t>(::archive_entry_uid(entry_));
        const auto group = static_cast<gid_t>(::archive_entry_gid(entry_));
        if (!is_rootless() && ::lchown(place.c_str(), user, group) != 0) return failure();
        const bool is_link = ::archive_entry_filetype(entry_) == AE_IFLNK;
        if (!is_link && ::chmod(place.c_str(), ::archive_entry_perm(entry_)) != 0) return failure();
        const char* name = nullptr;
        const void* value = nullptr;
        std::size_t size = 0;
        ::archive_entry_xattr_reset(entry_);
        while (::archive_entry_xattr_next(entry_, &name, &value, &size) == ARCHIVE_OK) {
            // Other attributes are labels of the host that built it, or would instruct overlayfs.
            if (is_link || text_of(name) != "security.capability") continue;
            if (::lsetxattr(place.c_str(), name, value, size, 0) != 0) return failure();
        }
        const timespec time{::archive_entry_mtime(entry_), ::archive_entry_mtime_nsec(entry_)};
        const std::array<timespec, 2> times{time, time};
        ::utimensat(AT_FDCWD, place.c_str(), times.data(), AT_SYMLINK_NOFOLLOW);
        return {};
    }

    Result<void> create(const fs::path& path) const {
        PROMTACT_TRY_ASSIGN(const UniqueFd parent, create_directories(path.parent_path()));
        const fs::path place = descriptor_path(parent) / path.filename();
        const char* hard_link = ::archive_entry_hardlink(entry_);
        if (hard_link != nullptr && confined(hard_link) == path) return {}; // a file listed twice
        const auto type = ::archive_entry_filetype(entry_);
        std::error_code ignored;
        if (hard_link == nullptr && type == AE_IFDIR &&
            fs::is_directory(fs::symlink_status(place, ignored))) {
            return set_attributes(place);
        }
        PROMTACT_TRY(remove(place));
        if (hard_link != nullptr) return link(place, hard_link);
        int status = 0;
        if (type == AE_IFREG) {
            PROMTACT_TRY(write_file(place));
        } else if (type == AE_IFDIR) {
            status = ::mkdir(place.c_str(), 0700);
        } else if (type == AE_IFLNK) {
            status = ::symlink(text_of(::archive_entry_symlink(entry_)).c_str(), place.c_str());
        } else if (type == AE_IFIFO) {
            status = ::mkfifo(place.c_str(), 0600);
        } else {
            return {};
        }
        if (status != 0) return failure();
        return set_attributes(place);
    }

    fs::path file_;
    std::string name_;
    UniqueFd top_;
    std::set<std::string> written_{}; // by this layer, with the directories above
    archive* reader_ = nullptr;       // during for_each_entry()
    archive_entry* entry_ = nullptr;  // the one that it visits
};

} // namespace
} // namespace tar

Result<void> unpack_archive(
    const std::filesystem::path& file, const std::string& name,
    const std::filesystem::path& directory) {
    return tar::Unpacker(file, name, directory).extract();
}

Result<void> unpack_layer(
    const std::filesystem::path& file, const std::string& name, const std::string& diff_id,
    const std::filesystem::path& directory) {
    return tar::Unpacker(file, name, directory).extract_layer(diff_id);
}

} // namespace promtact::sandbox
