// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Root::open() and its cache. An entry is named by a digest, appears through one rename, and never
// changes, so readers need no lock. A link for each archive file leads to its entry.
// An entry of 0.3.0 lacks the file "configuration", and gains it when its archive is next opened.
#include <cerrno>
#include <cstdlib>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sandbox/root.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "root_image_internal.hpp"

namespace promtact::sandbox {
namespace root_cache {
namespace {

namespace fs = std::filesystem;

fs::path location() {
    const char* chosen = std::getenv("XDG_CACHE_HOME");
    const char* home = is_rootless() ? std::getenv("HOME") : nullptr;
    const fs::path usual =
        home != nullptr && *home == '/' ? fs::path(home) / ".cache" : "/var/cache";
    // Files that were unpacked without root have lost their owners.
    return (chosen != nullptr && *chosen == '/' ? chosen : usual) /
           (is_rootless() ? "promtact/rootless" : "promtact/roots");
}

bool has(const std::string& name) {
    return file_kind(location() / name) == FileKind::directory;
}

bool has_configuration(const std::string& name) {
    return file_kind(location() / name / "configuration") == FileKind::regular;
}

Result<void> make_directory(const fs::path& path, mode_t mode) {
    if ((::mkdir(path.c_str(), mode) == 0 || errno == EEXIST) && ::chmod(path.c_str(), mode) == 0)
        return {};
    return Error::from_errno(errno, "create " + path.string());
}

// The right to add an entry, and an empty directory to build it in.
class Workshop {
  public:
    Workshop() = default;
    Workshop(const Workshop&) = delete;
    Workshop& operator=(const Workshop&) = delete;
    ~Workshop() {
        std::error_code ignored;
        if (!locked_) return;
        fs::remove_all(scratch_, ignored);
        ::flock(cache_.get(), LOCK_UN); // a child of another thread may share the descriptor
    }

    Result<void> lock() {
        std::error_code ignored;
        fs::create_directories(location().parent_path(), ignored);
        // Other users must not reach the images' set-user-ID programs.
        PROMTACT_TRY(make_directory(location(), 0700));
        cache_ = UniqueFd(::open(location().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        while (::flock(cache_.get(), LOCK_EX) != 0)
            if (errno != EINTR) return Error::from_errno(errno, "lock " + location().string());
        locked_ = true;
        fs::remove_all(scratch_, ignored); // left by a process that was killed
        for (const fs::path& directory : {scratch_, archive(), entry_, files()})
            PROMTACT_TRY(make_directory(directory, 0755));
        return {};
    }

    [[nodiscard]] fs::path archive() const { return scratch_ / "archive"; }
    [[nodiscard]] fs::path files() const { return entry_ / "files"; }

    Result<void> publish(const std::string& name, const std::string& configuration) const {
        PROMTACT_ASSERT(locked_);
        if (has(name)) return write_file_atomic(location() / name / "configuration", configuration);
        PROMTACT_TRY(write_file_atomic(entry_ / "configuration", configuration));
        PROMTACT_TRY(read_configuration(configuration));
        if (::syncfs(cache_.get()) == 0 &&
            ::rename(entry_.c_str(), (location() / name).c_str()) == 0)
            return {};
        return Error::from_errno(errno, "add to " + location().string());
    }

    Result<void> add_image(const fs::path& layout, const Image& image) const {
        if (!has(image.id)) PROMTACT_TRY(unpack_image(layout, image, files()));
        return publish(image.id, image.configuration);
    }

  private:
    fs::path scratch_ = location() / "unpacking";
    fs::path entry_ = scratch_ / "entry";
    UniqueFd cache_{};
    bool locked_ = false;
};

Error has_no_tags() {
    return {Errc::format, 0, "it is not an image, so it has no tags"};
}

Result<Root> open_entry(const std::string& name, const std::string& configuration) {
    PROMTACT_TRY_ASSIGN(Root root, read_configuration(configuration));
    std::error_code ignored;
    root.directory = fs::weakly_canonical(location() / name / "files", ignored);
    return root;
}

Result<Root> from_layout(const fs::path& layout, const std::string& tag) {
    PROMTACT_TRY_ASSIGN(const Image image, select_image(layout, tag));
    if (!has(image.id)) {
        Workshop workshop;
        PROMTACT_TRY(workshop.lock());
        PROMTACT_TRY(workshop.add_image(layout, image));
    }
    return open_entry(image.id, image.configuration);
}

// These return the name of an entry.
Result<std::string> add_archive(Workshop& workshop, const fs::path& file, const std::string& tag) {
    PROMTACT_TRY(unpack_archive(file, "the file", workshop.archive()));
    if (is_image_layout(workshop.archive())) {
        PROMTACT_TRY_ASSIGN(const Image image, select_image(workshop.archive(), tag));
        PROMTACT_TRY(workshop.add_image(workshop.archive(), image));
        return image.id;
    }
    if (!tag.empty()) return has_no_tags();
    std::error_code ignored;
    if (fs::is_empty(workshop.archive(), ignored)) return Error{Errc::format, 0, "it has no files"};
    PROMTACT_TRY_ASSIGN(const Sha256Digest digest, sha256_file(file));
    if (::rename(workshop.archive().c_str(), workshop.files().c_str()) != 0)
        return Error::from_errno(errno, "add to " + location().string());
    PROMTACT_TRY(workshop.publish(to_hex(digest), "{}"));
    return to_hex(digest);
}

Result<std::string> from_archive(const fs::path& file, const std::string& tag) {
    struct stat status {};
    if (::stat(file.c_str(), &status) != 0) return Error::from_errno(errno, "open it");
    const std::string identity = format_text(
        "{} {} {} {}.{} {}", status.st_dev, status.st_ino, status.st_size, status.st_ctim.tv_sec,
        status.st_ctim.tv_nsec, tag);
    const std::string link = "file-" + to_hex(sha256(identity));
    if (has_configuration(link)) return link;
    Workshop workshop;
    PROMTACT_TRY(workshop.lock());
    if (has_configuration(link)) return link;
    PROMTACT_TRY_ASSIGN(const std::string entry, add_archive(workshop, file, tag));
    if (has(link)) return link;
    ::unlink((location() / link).c_str()); // if its entry was deleted
    if (::symlink(entry.c_str(), (location() / link).c_str()) == 0) return link;
    return Error::from_errno(errno, "add to " + location().string());
}

Result<Root> open_tagged(const fs::path& path, const std::string& tag) {
    const bool directory = file_kind(path) == FileKind::directory;
    if (directory && !is_image_layout(path)) {
        if (!tag.empty()) return has_no_tags();
        return Root{.directory = path};
    }
    if (!directory && file_kind(path) != FileKind::regular)
        return Error{Errc::format, 0, "it is neither a directory nor a file that can be read"};
    if (directory) return from_layout(path, tag);
    PROMTACT_TRY_ASSIGN(const std::string entry, from_archive(path, tag));
    PROMTACT_TRY_ASSIGN(
        const std::string configuration,
        read_text_file(location() / entry / "configuration", Bytes{16U << 20}));
    return open_entry(entry, configuration);
}

} // namespace
} // namespace root_cache

Result<Root> Root::open(const std::filesystem::path& source) {
    PROMTACT_ASSERT(source.is_absolute());
    const std::string& text = source.native();
    // Both a path and a tag may contain a colon. The longest path that exists wins.
    for (std::size_t end = text.size(); end != std::string::npos; end = text.rfind(':', end - 1)) {
        if (file_kind(text.substr(0, end)) == FileKind::absent) continue;
        const std::string tag = end < text.size() ? text.substr(end + 1) : "";
        Result<Root> root = root_cache::open_tagged(text.substr(0, end), tag);
        if (!root) {
            const Error& error = root.error();
            return Error{error.code, error.sys_errno, "root " + text + ": " + error.context};
        }
        root->source = source;
        return root;
    }
    return Error{Errc::not_found, 0, "root " + text};
}

} // namespace promtact::sandbox
