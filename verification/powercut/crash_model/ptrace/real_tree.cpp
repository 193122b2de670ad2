// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/model.hpp>

#include "places_internal.hpp"
#include "real_tree_internal.hpp"
#include "recorder/ext4_rules_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

constexpr std::uint64_t chunk_bytes = 64U << 10;

std::int64_t change_time(const struct stat& status) {
    return status.st_ctim.tv_sec * 1'000'000'000 + status.st_ctim.tv_nsec;
}

UniqueFd open_directory(int parent, const std::string& name) {
    return UniqueFd(::openat(parent, name.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

// A log has an extent for each record, so neighbours are written together.
Result<void> write_content(int file, const Content& content, const std::string& path) {
    std::string chunk;
    std::uint64_t done = 0;
    for (const Extent& extent : content.extents()) {
        while (extent.data != nullptr && done < std::min(extent.end(), content.size())) {
            done = std::max(done, extent.offset / page_bytes * page_bytes);
            if (done >= content.size()) break;
            chunk.resize(std::min(chunk_bytes, content.size() - done));
            content.read(done, chunk);
            ::lseek(file, static_cast<off_t>(done), SEEK_SET);
            PROMTACT_TRY(write_all(file, bytes_of(chunk), path));
            done += chunk.size();
        }
    }
    if (done == content.size() || ::ftruncate(file, static_cast<off_t>(content.size())) == 0)
        return {};
    return Error::from_errno(errno, "truncate " + path);
}

bool can_stay(const Node& old, const Node& wanted) {
    if (((old.attributes.mode ^ wanted.attributes.mode) & S_IFMT) != 0 ||
        old.attributes.extended != wanted.attributes.extended) {
        return false;
    }
    return old.is_directory() ||
           (old.links == 1 && wanted.links == 1 && old.content == wanted.content);
}

// Returns the change time.
Result<std::int64_t>
set_attributes(int directory, const std::string& name, const struct stat& wanted) {
    constexpr int here = AT_SYMLINK_NOFOLLOW;
    struct stat now {};
    bool done = ::fstatat(directory, name.c_str(), &now, here) == 0;
    const Attributes had = attributes_of(now);
    const bool owner = had.uid != wanted.st_uid || had.gid != wanted.st_gid;
    const bool mode = !S_ISLNK(now.st_mode) && (owner || had.mode != wanted.st_mode);
    const bool time = now.st_mtim.tv_sec != wanted.st_mtim.tv_sec ||
                      now.st_mtim.tv_nsec != wanted.st_mtim.tv_nsec;
    const uid_t user = wanted.st_uid == 0 ? ::geteuid() : wanted.st_uid;
    const gid_t group = wanted.st_gid == 0 ? ::getegid() : wanted.st_gid;
    const std::array times{wanted.st_atim, wanted.st_mtim};
    if (done && owner) done = ::fchownat(directory, name.c_str(), user, group, here) == 0;
    if (done && mode)
        done = ::fchmodat(directory, name.c_str(), wanted.st_mode & 07777U, here) == 0;
    if (done && time) done = ::utimensat(directory, name.c_str(), times.data(), here) == 0;
    if (done && (owner || mode || time)) done = ::fstatat(directory, name.c_str(), &now, here) == 0;
    if (!done) return Error::from_errno(errno, "set the attributes of " + name);
    return change_time(now);
}

} // namespace

Attributes attributes_of(const struct stat& status) {
    return {
        status.st_mode, status.st_uid == ::geteuid() ? 0 : status.st_uid,
        status.st_gid == ::getegid() ? 0 : status.st_gid};
}

Result<void> remove_tree(int directory, const std::string& name) {
    if (::unlinkat(directory, name.c_str(), 0) == 0 || errno == ENOENT ||
        ::unlinkat(directory, name.c_str(), AT_REMOVEDIR) == 0) {
        return {};
    }
    // A mount point has given EBUSY.
    const UniqueFd inner =
        errno == ENOTEMPTY || errno == EEXIST ? open_directory(directory, name) : UniqueFd();
    if (!inner) return Error::from_errno(errno, "remove " + name);
    const std::string link = format_text("/proc/self/fd/{}", inner.get());
    ::chmod(link.c_str(), S_IRWXU);
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(link));
    for (const std::string& child : names)
        PROMTACT_TRY(remove_tree(inner.get(), child));
    if (::unlinkat(directory, name.c_str(), AT_REMOVEDIR) == 0) return {};
    return Error::from_errno(errno, "remove " + name);
}

UniqueFd open_anyway(const char* path, int access) {
    const int flags = access | O_NONBLOCK | O_CLOEXEC;
    UniqueFd file(::open(path, flags));
    struct stat status {};
    if (file || errno != EACCES || ::stat(path, &status) != 0) return file;
    ::chmod(path, status.st_mode | S_IRUSR | S_IWUSR);
    file = UniqueFd(::open(path, flags));
    ::chmod(path, status.st_mode);
    return file;
}

Result<void> compare_pages(
    int file, const Content& content,
    const std::function<void(std::uint64_t, std::string_view)>& visit) {
    std::array<char, chunk_bytes> chunk;       // NOLINT: filled by pread()
    std::map<std::uint64_t, std::string> runs; // `visit` may change `content`
    std::uint64_t run_end = UINT64_MAX;
    for (std::uint64_t at = 0; at < content.size(); at += chunk_bytes) {
        const off_t data = at == 0 ? 0 : ::lseek(file, static_cast<off_t>(at), SEEK_DATA);
        if (static_cast<std::uint64_t>(data) > at && (data >= 0 || errno == ENXIO)) {
            at = std::min(static_cast<std::uint64_t>(data), next_data(content, at)) / page_bytes *
                 page_bytes;
        }
        const std::uint64_t size = std::min(chunk_bytes, content.size() - at);
        errno = EIO; // for a short count
        if (::pread(file, chunk.data(), size, static_cast<off_t>(at)) != static_cast<ssize_t>(size))
            return Error::from_errno(errno, "read a recorded file");
        for (std::uint64_t from = 0; from < size; from += page_bytes) {
            const Extent page{
                at + from, std::min<std::uint64_t>(page_bytes, size - from), &chunk[from]};
            if (content.holds(page)) continue;
            (run_end == page.offset ? runs.rbegin()->second : runs[page.offset])
                .append(page.data, page.length);
            run_end = page.end();
        }
    }
    for (const auto& [offset, bytes] : runs)
        visit(offset, bytes);
    return {};
}

Result<void>
RealTree::create(int directory, const std::string& path, const Node& node, Inode inode) {
    const char* name = &path[path.rfind('/') + 1];
    const std::uint32_t mode = node.attributes.mode;
    int result = 0;
    if (node.links > 1 && !node.is_directory() && !first_names_.emplace(inode, path).second) {
        if (::linkat(AT_FDCWD, first_names_[inode].c_str(), directory, name, 0) == 0) return {};
        result = -1;
    } else if (S_ISREG(mode)) {
        const UniqueFd file(::openat(
            directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, (mode & 0777U) | S_IWUSR));
        if (!file) return Error::from_errno(errno, "create " + path);
        PROMTACT_TRY(write_content(file.get(), node.content, path));
    } else if (S_ISLNK(mode)) {
        result = ::symlinkat(node.content.bytes().c_str(), directory, name);
    } else {
        result =
            S_ISDIR(mode) ? ::mkdirat(directory, name, 0755) : ::mknodat(directory, name, mode, 0);
    }
    for (const auto& [key, value] : node.attributes.extended) {
        if (result == 0) {
            result =
                ::lsetxattr(path.c_str(), std::string(key).c_str(), value.data(), value.size(), 0);
        }
    }
    if (result != 0) return Error::from_errno(errno, "create " + path);
    return {};
}

// `old` is the same directory in `shown_`, or 0 if it is new.
Result<void> RealTree::show_directory(
    int directory, const Tree& wanted, Inode inode, Inode old, const std::string& path) {
    std::map<Name, Inode> kept;
    if (old != 0) {
        for (const auto& [name, child] : shown_->tree[old].entries) {
            const Inode next = wanted.find(inode, name.text);
            if (next != 0 && can_stay(shown_->tree[child], wanted[next])) {
                kept.emplace(name, child);
            } else {
                PROMTACT_TRY(remove_tree(directory, std::string(name.text)));
            }
        }
    }
    for (const auto& [key, child] : wanted[inode].entries) {
        const std::string name(key.text);
        if (kept[key] == 0)
            PROMTACT_TRY(create(directory, path + "/" + name, wanted[child], child));
        if (wanted[child].is_directory()) {
            PROMTACT_TRY(show_directory(
                open_directory(directory, name).get(), wanted, child, kept[key],
                path + "/" + name));
        }
        PROMTACT_TRY_ASSIGN(
            change_times_[child], set_attributes(directory, name, file_status(wanted, child)));
    }
    return {};
}

Result<void> RealTree::show(const Tree& wanted) {
    if (!shown_) {
        PROMTACT_TRY(remove_tree(AT_FDCWD, path_));
        if (::mkdir(path_.c_str(), S_IRWXU) != 0)
            return Error::from_errno(errno, "create " + path_);
    }
    first_names_.clear();
    change_times_.clear();
    Result<void> done = show_directory(
        open_directory(AT_FDCWD, path_).get(), wanted, root_inode, shown_ ? root_inode : 0, path_);
    shown_.reset();
    if (done) PROMTACT_TRY(set_attributes(AT_FDCWD, path_, file_status(wanted, root_inode)));
    return done;
}

Result<void> RealTree::verify_file(
    const std::string& path, const Tree& tree, Inode inode, const std::set<Inode>& written) {
    const auto differs = [&](const char* what) {
        return Error{
            Errc::unsupported, 0,
            format_text(
                "the {} of {} changed in a way that the ptrace recorder did not see; the FUSE "
                "recorder sees every change",
                what, path)};
    };
    const Node& node = tree[inode];
    const struct stat real = Place{.path = path}.status();
    if (real.st_mode != node.attributes.mode) return differs("name or mode");
    if (node.is_directory()) {
        if ((real.st_mode & S_IRWXU) != S_IRWXU) // show() needs that too, and then resets it
            ::fchmodat(AT_FDCWD, path.c_str(), S_IRWXU, AT_SYMLINK_NOFOLLOW);
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
        if (names.size() != node.entries.size()) return differs("entries");
        for (const auto& [name, child] : node.entries)
            PROMTACT_TRY(verify_file((path + "/").append(name.text), tree, child, written));
        return {};
    }
    if (real.st_nlink != name_counts_.at(inode)) return differs("links");
    if (S_ISLNK(real.st_mode) && link_target(AT_FDCWD, path.c_str()) != node.content.bytes())
        return differs("target");
    if (!S_ISREG(real.st_mode)) return {};
    if (static_cast<std::uint64_t>(real.st_size) != node.content.size()) return differs("size");
    if (!written.contains(inode) && change_times_[inode] == change_time(real)) return {};
    bool same = true;
    PROMTACT_TRY(compare_pages(
        open_anyway(path.c_str(), O_RDONLY).get(), node.content,
        [&](std::uint64_t, std::string_view) { same = false; }));
    if (!same) return differs("content");
    return {};
}

Result<void> RealTree::verify(Image recorded, const std::set<Inode>& written) {
    PROMTACT_ASSERT(!shown_);
    // Node::links also counts the names in a directory that a crash has left unreachable.
    name_counts_.clear();
    recorded.tree.walk([this](const std::string&, Inode, std::string_view, Inode inode) {
        ++name_counts_[inode];
    });
    PROMTACT_TRY(verify_file(path_, recorded.tree, root_inode, written));
    shown_ = std::move(recorded);
    return {};
}

} // namespace promtact::crash_model::traced
