// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cstring>
#include <memory>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <promtact/crash_model/image.hpp>

namespace promtact::crash_model {
namespace {

Result<void> replayed(bool succeeded, const char* call) {
    if (succeeded) return {};
    return Error::from_errno(errno, std::string("replay ") + call);
}

bool write_fully(int fd, const char* data, const Op& op) {
    errno = ENOSPC; // for a short write
    return ::pwrite(fd, data, op.length, static_cast<off_t>(op.offset)) ==
           static_cast<ssize_t>(op.length);
}

bool write_direct(int fd, const Op& op) {
    std::vector<char> buffer(op.length + 4096);
    void* aligned = buffer.data();
    std::size_t space = buffer.size();
    std::memcpy(std::align(4096, op.length, aligned, space), op.data.data(), op.length);
    return write_fully(fd, static_cast<const char*>(aligned), op);
}

// msync() is the one call that syncs part of a file.
bool sync_range(int fd, const Op& op) {
    const auto page = static_cast<std::uint64_t>(::getpagesize());
    const std::uint64_t from = op.offset / page * page;
    const std::uint64_t length = op.offset + op.length - from;
    void* pages =
        ::mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, static_cast<off_t>(from));
    if (pages == MAP_FAILED) return false;
    const bool synced = ::msync(pages, length, MS_SYNC) == 0;
    return ::munmap(pages, length) == 0 && synced;
}

Result<void> change_attributes(const UniqueFd& file, const Op& op) {
    const std::string path = "/proc/thread-self/fd/" + std::to_string(file.get());
    const std::string name(op.name);
    if (op.call == Call::set_xattr) {
        return replayed(
            ::setxattr(path.c_str(), name.c_str(), op.data.data(), op.data.size(), 0) == 0,
            "setxattr");
    }
    if (op.call == Call::remove_xattr)
        return replayed(::removexattr(path.c_str(), name.c_str()) == 0, "removexattr");
    if (op.call == Call::set_time) {
        const timespec time{op.time_ns / 1'000'000'000, op.time_ns % 1'000'000'000};
        const auto ns = static_cast<std::int64_t>(op.offset);
        const timespec access{ns / 1'000'000'000, ns % 1'000'000'000};
        const std::array<timespec, 2> times{ns != 0 ? access : time, time};
        return replayed(::utimensat(AT_FDCWD, path.c_str(), times.data(), 0) == 0, "utimensat");
    }
    return replayed(
        ::fchownat(file.get(), "", op.uid, op.gid, AT_EMPTY_PATH) == 0 &&
            (S_ISLNK(op.mode) || ::chmod(path.c_str(), op.mode & 07777U) == 0),
        "chmod");
}

Result<void>
write_range(const UniqueFd& file, std::uint64_t offset, std::uint64_t length, unsigned flags) {
    if (!file) return replayed(errno == ESTALE || errno == ENOENT, "open");
    return replayed(
        ::sync_file_range(
            file.get(), static_cast<off_t>(offset), static_cast<off_t>(length), flags) == 0,
        "sync_file_range");
}

} // namespace

Result<Replayer> Replayer::open(const std::filesystem::path& root) {
    Replayer replayer;
    replayer.root_ = UniqueFd(::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!replayer.root_) return Error::from_errno(errno, "open " + root.string());
    PROMTACT_TRY(replayer.remember(root_inode, replayer.root_.get(), ""));
    return replayer;
}

// A handle finds a file under any name, and unlike a descriptor does not keep it alive.
Result<void> Replayer::remember(Inode inode, int directory, const std::string& name) {
    std::vector<std::uint64_t>& words = handles_[inode];
    words.resize((sizeof(file_handle) + MAX_HANDLE_SZ) / sizeof words[0]);
    auto* handle = reinterpret_cast<file_handle*>(words.data());
    handle->handle_bytes = MAX_HANDLE_SZ;
    int mount = 0;
    return replayed(
        ::name_to_handle_at(directory, name.c_str(), handle, &mount, AT_EMPTY_PATH) == 0,
        "name_to_handle_at");
}

Originals Replayer::originals() const {
    Originals originals;
    for (const auto& [inode, words] : handles_) {
        const auto* handle = reinterpret_cast<const file_handle*>(words.data());
        const char* bytes = reinterpret_cast<const char*>(words.data()) + sizeof(file_handle);
        originals.by_handle[{bytes, handle->handle_bytes}] = inode;
    }
    return originals;
}

UniqueFd Replayer::reopen(Inode inode, int flags) const {
    if (const auto held = unnamed_.find(inode); held != unnamed_.end()) {
        const std::string path = "/proc/thread-self/fd/" + std::to_string(held->second.get());
        return UniqueFd(::open(path.c_str(), flags | O_CLOEXEC));
    }
    const auto found = handles_.find(inode);
    errno = ESTALE;
    if (found == handles_.end()) return {};
    std::vector<std::uint64_t> words = found->second;
    return UniqueFd(::open_by_handle_at(
        root_.get(), reinterpret_cast<file_handle*>(words.data()), flags | O_CLOEXEC));
}

Result<void> Replayer::create(const Op& op, int directory, const std::string& name) {
    if (op.directory == 0) {
        UniqueFd file(::openat(root_.get(), ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
        PROMTACT_TRY(replayed(static_cast<bool>(file), "open(O_TMPFILE)"));
        PROMTACT_TRY(remember(op.inode, file.get(), ""));
        unnamed_[op.inode] = std::move(file);
    } else {
        const std::string target(op.data);
        const bool made =
            S_ISDIR(op.mode)   ? ::mkdirat(directory, name.c_str(), 0700) == 0 || errno == EEXIST
            : S_ISLNK(op.mode) ? ::symlinkat(target.c_str(), directory, name.c_str()) == 0
                               : ::mknodat(directory, name.c_str(), op.mode, 0) == 0;
        PROMTACT_TRY(replayed(made, "create"));
        PROMTACT_TRY(remember(op.inode, directory, name));
    }
    return change_attributes(reopen(op.inode, O_PATH), op);
}

Result<void> Replayer::change_names(const Op& op) {
    const UniqueFd directory = reopen(op.directory, O_PATH);
    const std::string name(op.name);
    if (op.call == Call::create) return create(op, directory.get(), name);
    if (op.call == Call::link) {
        const UniqueFd file = reopen(op.inode, O_PATH);
        PROMTACT_TRY(replayed(
            ::linkat(file.get(), "", directory.get(), name.c_str(), AT_EMPTY_PATH) == 0, "link"));
        unnamed_.erase(op.inode);
        return {};
    }
    if (op.call == Call::unlink) {
        return replayed(
            ::unlinkat(directory.get(), name.c_str(), 0) == 0 ||
                (errno == EISDIR && ::unlinkat(directory.get(), name.c_str(), AT_REMOVEDIR) == 0),
            "unlink");
    }
    const UniqueFd target = reopen(op.to_directory, O_PATH);
    const unsigned flags = op.call == Call::exchange ? RENAME_EXCHANGE : 0;
    return replayed(
        ::renameat2(
            directory.get(), name.c_str(), target.get(), std::string(op.to_name).c_str(), flags) ==
            0,
        "rename");
}

Result<void> Replayer::change_file(const Op& op) {
    if (op.inode != open_inode_) {
        open_ = reopen(op.inode, O_RDWR);
        if (!open_ && errno == EISDIR) open_ = reopen(op.inode, O_RDONLY);
        if (!open_) return replayed(errno == ESTALE || errno == ENOENT, "open");
        open_inode_ = op.inode;
    }
    const int fd = open_.get();
    const auto offset = static_cast<off_t>(op.offset);
    const auto length = static_cast<off_t>(op.length);
    if (op.call == Call::truncate) return replayed(::ftruncate(fd, length) == 0, "truncate");
    if (op.call == Call::allocate)
        return replayed(::fallocate(fd, 0, offset, length - offset) == 0, "fallocate");
    if (op.call == Call::release && op.offset + op.length == file_bytes_max)
        return replayed(::ftruncate(fd, ::lseek(fd, 0, SEEK_END)) == 0, "truncate");
    if (op.call == Call::sync) {
        if (op.length != UINT64_MAX) return replayed(sync_range(fd, op), "msync");
        return replayed((op.data_only ? ::fdatasync(fd) : ::fsync(fd)) == 0, "fsync");
    }
    if (op.data.empty()) {
        const int clears = op.mode != 0 ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE;
        const int mode = FALLOC_FL_KEEP_SIZE | (op.call == Call::reserve ? 0 : clears);
        return replayed(::fallocate(fd, mode, offset, length) == 0, "fallocate");
    }
    if (op.direct && write_direct(reopen(op.inode, O_WRONLY | O_DIRECT).get(), op)) return {};
    PROMTACT_TRY(replayed(write_fully(fd, op.data.data(), op), "write"));
    return op.direct ? write_back(op.inode, op.offset, op.length) : Result<void>();
}

Result<void> Replayer::apply(const Op& op) {
    if (op.call == Call::write_back) return write_back(op.inode, op.offset, op.length);
    if (op.call == Call::reserve || op.call == Call::release) return change_file(op);
    if (op.changes_data() || (op.call == Call::sync && !op.failed)) return change_file(op);
    open_.reset();
    open_inode_ = 0;
    if (op.changes_names()) return change_names(op);
    if (op.call == Call::sync_all) {
        if (std::exchange(sync_failed_, false)) ::syncfs(root_.get()); // reports that error again
        return replayed(::syncfs(root_.get()) == 0, "syncfs");
    }
    if (!op.changes_attributes()) return {};
    const UniqueFd file = reopen(op.inode, O_PATH);
    if (!file) return replayed(errno == ESTALE || errno == ENOENT, "open");
    return change_attributes(file, op);
}

bool Replayer::fails_alike(const Op& op) {
    PROMTACT_ASSERT(op.failed || op.call == Call::error);
    if (op.failed) {
        open_.reset(); // or its next sync would report the error again
        open_inode_ = 0;
        sync_failed_ = true;
        const UniqueFd directory = reopen(op.inode, O_RDONLY | O_DIRECTORY);
        if (directory) return ::fsync(directory.get()) != 0;
        return !write_back(op.inode, op.offset, op.length == UINT64_MAX ? 0 : op.length);
    }
    if (op.attempt == Call::read) {
        const UniqueFd file = reopen(op.inode, O_RDONLY);
        const off_t data = ::lseek(file.get(), 0, SEEK_DATA); // a hole needs no disk
        char byte = 0;
        return data >= 0 && ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED) == 0 &&
               ::pread(file.get(), &byte, 1, data) < 0 && errno == op.error;
    }
    if (op.attempt != Call::write) {
        Op call = op;
        call.call = op.attempt;
        const Result<void> made = apply(call);
        return !made && made.error().sys_errno == op.error;
    }
    // The part that fitted is in the file already.
    const UniqueFd file = reopen(op.inode, O_RDWR);
    const auto offset = static_cast<off_t>(op.offset);
    std::string bytes(op.length - op.data.size(), '\0');
    const auto fitted = static_cast<ssize_t>(bytes.size());
    if (::pread(file.get(), bytes.data(), bytes.size(), offset) != fitted) return false;
    bytes += op.data;
    const ssize_t written = ::pwrite(file.get(), bytes.data(), bytes.size(), offset);
    return op.error == 0 ? written == fitted : written < 0 && errno == op.error;
}

Result<void> Replayer::write_back(Inode inode, std::uint64_t offset, std::uint64_t length) {
    return write_range(
        reopen(inode, O_RDONLY), offset, length,
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

Result<void> Replayer::start_write_back(Inode inode, std::uint64_t offset, std::uint64_t length) {
    return write_range(reopen(inode, O_RDONLY), offset, length, SYNC_FILE_RANGE_WRITE);
}

} // namespace promtact::crash_model
