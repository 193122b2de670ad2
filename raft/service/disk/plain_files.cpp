// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/plain_files.hpp"

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <future>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/file_storage.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/storage/directory_owner.hpp>
#include <promtact/base/storage/storage_directory.hpp>

namespace promtact::service {
namespace {

Result<void> copy_to_new_file(const std::string& from, const std::string& to) {
    const UniqueFd source(::open(from.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    struct stat facts {};
    if (!source || ::fstat(source.get(), &facts) != 0)
        return Error::from_errno(errno, "open " + from);
    if (!S_ISREG(facts.st_mode)) return Error{Errc::refused, 0, from + " is not a regular file"};
    const UniqueFd copy(
        ::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, facts.st_mode & 0666));
    if (!copy) return Error::from_errno(errno, "create " + to);
    static_cast<void>(::fchown(copy.get(), facts.st_uid, facts.st_gid) == 0);
    std::vector<std::byte> piece(std::size_t{1} << 20);
    for (off_t at = 0; at < facts.st_size;) {
        const std::int64_t count =
            transfer_at(source.get(), IoKind::read, piece, static_cast<std::uint64_t>(at));
        if (count <= 0)
            return Error::from_errno(count == 0 ? EIO : static_cast<int>(-count), "read " + from);
        PROMTACT_TRY(write_all(copy.get(), {piece.data(), static_cast<std::size_t>(count)}, to));
        at += count;
    }
    if (::fsync(copy.get()) != 0) return Error::from_errno(errno, "fsync " + to);
    return {};
}

Result<void> write_in_place(const std::string& path, std::uint64_t offset, std::string_view bytes) {
    // Writing through a link would change a backup.
    if (system_host().is_linked(path)) PROMTACT_TRY(copy_file_atomic(path, path));
    const UniqueFd file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0640));
    if (!file) return Error::from_errno(errno, "open " + path);
    const bool created = ::lseek(file.get(), 0, SEEK_END) == 0;
    if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
        return Error::from_errno(errno, "seek in " + path);
    PROMTACT_TRY(write_all(file.get(), bytes_of(bytes), path));
    if (::fdatasync(file.get()) != 0) return Error::from_errno(errno, "fdatasync " + path);
    return created ? sync_directory(std::filesystem::path(path).parent_path()) : Result<void>();
}

} // namespace

PendingWrite overwrite_on_thread(const std::string& path, std::uint64_t offset, std::string bytes) {
    std::shared_future<Result<void>> write;
    try {
        write = std::async(std::launch::async, write_in_place, path, offset, std::move(bytes));
    } catch (const std::system_error& error) {
        const Result<void> failed = Error::from_errno(error.code().value(), "start a thread");
        return [failed](bool /*wait*/) { return std::optional(failed); };
    }
    return [write](bool wait) -> std::optional<Result<void>> {
        if (!wait && write.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
            return std::nullopt;
        return write.get();
    };
}

Result<void> copy_file_atomic(const std::string& from, const std::string& to) {
    static std::mutex mutex; // guards the partial file's name
    const std::scoped_lock lock(mutex);
    const std::filesystem::path directory = std::filesystem::path(to).parent_path();
    const std::string partial = directory / ".promtact-copy";
    ::unlink(partial.c_str()); // left by an interrupted call
    Result<void> copied = copy_to_new_file(from, partial);
    if (copied && std::rename(partial.c_str(), to.c_str()) != 0)
        copied = Error::from_errno(errno, "rename " + partial + " to " + to);
    if (copied) return sync_directory(directory);
    ::unlink(partial.c_str());
    return copied;
}

Result<void> make_empty_directory(const std::string& path) {
    if (::mkdir(path.c_str(), 0700) == 0) {
        // An offline command may run as root.
        constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
        const UniqueFd made(::open(path.c_str(), flags));
        const UniqueFd parent(::openat(made.get(), "..", flags));
        if (!parent) return Error::from_errno(errno, "open " + path);
        PROMTACT_TRY(give_to_directory_owner({.made = made.get(), .directory = parent.get()}));
        return sync_directory(path + "/..");
    }
    if (errno != EEXIST) return Error::from_errno(errno, "create " + path);
    PROMTACT_TRY_ASSIGN(auto directory, StorageDirectory::open(path, {}));
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    const std::string attempt = "empty " + path;
    for (const std::string& name : names) {
        if (name == "lost+found") continue;
        const std::int64_t result = directory.perform({.kind = IoKind::unlink, .name = name});
        if (result < 0) return Error::from_errno(static_cast<int>(-result), attempt);
    }
    return sync_directory(path);
}

} // namespace promtact::service
