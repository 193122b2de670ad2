// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <cstdio>
#include <utility>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/sim/data_files.hpp>

namespace promtact::sim::program {
namespace {

constexpr std::size_t unsynced_max = 128; // descriptors

Result<void> checked(bool succeeded, const char* call, const std::string& name) {
    if (succeeded) return {};
    const int error = errno;
    if (error == ENOENT) return Error{Errc::format, 0, "there is no file " + json_string(name)};
    return Error::from_errno(error, format_text("{} {}", call, name));
}

} // namespace

DataFiles::~DataFiles() {
    if (!thread_.joinable()) return;
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    queued_.notify_one();
    thread_.join();
}

Result<void> DataFiles::open(const std::filesystem::path& directory) {
    path_ = directory;
    completion_ = UniqueFd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!completion_) return Error::from_errno(errno, "create an eventfd");
    directory_ = UniqueFd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory_) return Error::from_errno(errno, "open " + directory.string());
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(directory));
    for (const std::string& name : names) {
        if (file_kind(directory / name) != FileKind::regular) continue;
        const UniqueFd file(::openat(directory_.get(), name.c_str(), O_RDONLY | O_CLOEXEC));
        PROMTACT_TRY(checked(file && ::fsync(file.get()) == 0, "sync", name));
        // After a failed sync, the page cache holds bytes that the disk never got.
        ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
    }
    return checked(::fsync(directory_.get()) == 0, "sync", directory);
}

Result<std::map<std::string, std::string>> DataFiles::read_all() const {
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path_));
    std::map<std::string, std::string> files;
    for (const std::string& name : names) {
        if (file_kind(path_ / name) == FileKind::directory) continue;
        PROMTACT_TRY_ASSIGN(
            files[name], read_text_file(path_ / name, Bytes{std::uint64_t{1} << 40}));
    }
    return files;
}

Result<void> DataFiles::write(const Effect& effect) {
    const bool at_offset = effect.kind == EffectKind::write_async || effect.in_place;
    int flags = O_WRONLY | O_CREAT | O_CLOEXEC;
    if (!at_offset) flags |= effect.kind == EffectKind::write ? O_TRUNC : O_APPEND;
    UniqueFd file(::openat(directory_.get(), effect.name.c_str(), flags, 0644));
    PROMTACT_TRY(checked(file.get() >= 0, "open", effect.name));
    if (at_offset) ::lseek(file.get(), static_cast<off_t>(effect.amount), SEEK_SET);
    for (std::string_view rest = effect.text; !rest.empty();) {
        const ssize_t written = ::write(file.get(), rest.data(), rest.size());
        PROMTACT_TRY(checked(written >= 0 || errno == EINTR, "write", effect.name));
        if (written > 0) rest.remove_prefix(static_cast<std::size_t>(written));
    }
    if (at_offset && unsynced_.size() < unsynced_max)
        unsynced_.try_emplace(effect.name, std::move(file));
    if (effect.kind >= EffectKind::write_async) complete(effect.subject, 0);
    return {};
}

Result<void> DataFiles::apply(const Effect& effect) {
    using Kind = EffectKind;
    const Kind kind = effect.kind;
    const int directory = directory_.get();
    const std::string name = effect.name.empty() ? "." : effect.name;
    if (kind == Kind::write || kind == Kind::append || kind == Kind::write_async ||
        kind == Kind::append_async)
        return write(effect);
    auto held = kind == Kind::truncate ? decltype(unsynced_)::node_type() : unsynced_.extract(name);
    if (kind == Kind::remove)
        return checked(::unlinkat(directory, name.c_str(), 0) == 0, "remove", name);
    if (kind == Kind::rename) {
        PROMTACT_TRY(checked(
            ::renameat(directory, name.c_str(), directory, effect.text.c_str()) == 0, "rename",
            name));
        unsynced_.erase(effect.text);
        if (held) unsynced_[effect.text] = std::move(held.mapped());
        return {};
    }
    const int access = kind == Kind::truncate ? O_WRONLY : O_RDONLY;
    UniqueFd file = held ? std::move(held.mapped())
                         : UniqueFd(::openat(directory, name.c_str(), access | O_CLOEXEC));
    PROMTACT_TRY(checked(file.get() >= 0, "open", name));
    if (kind == Kind::truncate) {
        return checked(
            ::ftruncate(file.get(), static_cast<off_t>(effect.amount)) == 0, "truncate", name);
    }
    if (kind == Kind::sync || kind == Kind::sync_directory)
        return checked(::fsync(file.get()) == 0, "sync", name);
    PROMTACT_ASSERT(kind == Kind::sync_async || kind == Kind::sync_directory_async);
    sync_later({std::move(file), effect.subject});
    return {};
}

void DataFiles::sync_later(Sync sync) {
    if (!thread_.joinable()) thread_ = std::thread([this] { run_syncs(); });
    const std::lock_guard lock(mutex_);
    syncs_.push_back(std::move(sync));
    queued_.notify_one();
}

void DataFiles::run_syncs() {
    for (;;) {
        std::unique_lock lock(mutex_);
        queued_.wait(lock, [this] { return stopping_ || !syncs_.empty(); });
        if (stopping_) return;
        const Sync next = std::move(syncs_.front());
        syncs_.pop_front();
        lock.unlock();
        complete(next.token, ::fsync(next.file.get()) == 0 ? 0 : errno);
    }
}

void DataFiles::complete(std::uint64_t token, int error) {
    const std::lock_guard lock(mutex_);
    completed_.push_back(token);
    if (error_ == 0) error_ = error;
    ::eventfd_write(completion_.get(), 1);
}

Result<std::vector<std::uint64_t>> DataFiles::take_completed() {
    const std::lock_guard lock(mutex_);
    if (error_ != 0) return Error::from_errno(error_, "sync a file");
    eventfd_t ignored = 0;
    if (!completed_.empty()) ::eventfd_read(completion_.get(), &ignored);
    return std::exchange(completed_, {});
}

} // namespace promtact::sim::program
