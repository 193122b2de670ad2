// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <iterator>
#include <utility>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <linux/fuse.h>

#include <promtact/base/assert.hpp>

#include "store_barrier_internal.hpp"

namespace promtact::crash_model {
namespace {

template <class Part>
Part part_of_request(std::string_view request, std::size_t at) {
    Part part{};
    PROMTACT_ASSERT(at + sizeof part <= request.size());
    std::memcpy(&part, &request[at], sizeof part);
    return part;
}

// Whatever write-back may be waiting for must be answered at once: its own writes, reads, which
// hold a page's lock, and the truncation of a mapped file, during which the kernel sends no pages.
bool may_wait(std::string_view request, const std::set<Inode>& mapped) {
    constexpr std::array<std::uint32_t, 14> changes{
        FUSE_CREATE,   FUSE_MKNOD,     FUSE_MKDIR,    FUSE_SYMLINK,    FUSE_LINK,
        FUSE_UNLINK,   FUSE_RMDIR,     FUSE_RENAME,   FUSE_RENAME2,    FUSE_FSYNC,
        FUSE_FSYNCDIR, FUSE_FALLOCATE, FUSE_SETXATTR, FUSE_REMOVEXATTR};
    const auto header = part_of_request<fuse_in_header>(request, 0);
    if (header.opcode == FUSE_SETATTR) {
        return !mapped.contains(static_cast<Inode>(header.nodeid)) ||
               (part_of_request<fuse_setattr_in>(request, sizeof header).valid & FATTR_SIZE) == 0;
    }
    if (header.opcode != FUSE_WRITE) return std::ranges::count(changes, header.opcode) > 0;
    return (part_of_request<fuse_write_in>(request, sizeof header).write_flags &
            FUSE_WRITE_CACHE) == 0;
}

std::uint64_t cached_bytes(const UniqueFd& file, const StoreBarrier::CacheQuestion& write) {
    // To refresh the attributes, a kernel may wait for the write, which waits for this answer.
    struct statx status {};
    if (::statx(file.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &status) != 0 ||
        status.stx_ino != write.inode)
        return 0;
    const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    const std::uint64_t before = write.offset % page;
    const std::uint64_t length = before + write.length;
    void* mapping = ::mmap(
        nullptr, length, PROT_NONE, MAP_PRIVATE, file.get(),
        static_cast<off_t>(write.offset - before));
    if (mapping == MAP_FAILED) return 0;
    std::vector<unsigned char> pages((length + page - 1) / page);
    if (::mincore(mapping, length, pages.data()) != 0) pages.clear();
    ::munmap(mapping, length);
    std::uint64_t valid = 0;
    while (valid < pages.size() && (pages[valid] & 1U) != 0)
        ++valid;
    return std::clamp(valid * page, before, length) - before;
}

} // namespace

void StoreBarrier::start(UniqueFd root) {
    PROMTACT_ASSERT(!thread_.joinable());
    thread_ = std::thread([this, directory = std::move(root)] { write_back(directory); });
}

void StoreBarrier::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    arrived_.notify_one();
    if (thread_.joinable()) thread_.join();
    examined_.clear();
}

void StoreBarrier::write_back(const UniqueFd& root) {
    sigset_t all;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    std::unique_lock lock(mutex_);
    for (;;) {
        arrived_.wait(
            lock, [this] { return stopped_ || !waiting_.empty() || !questions_.empty(); });
        if (!questions_.empty()) {
            answer_question(root, lock);
            continue;
        }
        if (waiting_.empty()) return;
        const std::uint64_t last = waiting_.rbegin()->first;
        lock.unlock();
        // syncfs() may only queue the pages. The server answers the next request after them.
        ::syncfs(root.get());
        struct statfs ignored {};
        ::fstatfs(root.get(), &ignored);
        lock.lock();
        release_if([&](const Waiting& request) { return request.first <= last; });
    }
}

void StoreBarrier::ask(CacheQuestion question) {
    PROMTACT_ASSERT(question.length > 0);
    std::unique_lock lock(mutex_);
    if (stopped_) {
        lock.unlock();
        return question.then(0);
    }
    questions_.push_back(std::move(question));
    arrived_.notify_one();
}

void StoreBarrier::answer_question(const UniqueFd& root, std::unique_lock<std::mutex>& lock) {
    CacheQuestion question = std::move(questions_.back());
    questions_.pop_back();
    lock.unlock();
    // The writer's descriptor keeps this path cached, so the lookup needs no directory's lock.
    UniqueFd file(::openat(
        root.get(), question.path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    const std::uint64_t bytes = cached_bytes(file, question);
    lock.lock();
    examined_.push_back(std::move(file));
    answers_.emplace_back(std::move(question), bytes);
    ::eventfd_write(wake_, 1);
}

void StoreBarrier::deliver_answers() {
    std::unique_lock lock(mutex_);
    const auto answers = std::exchange(answers_, {});
    lock.unlock();
    for (const auto& [question, bytes] : answers)
        question.then(bytes);
}

void StoreBarrier::release_if(const std::function<bool(const Waiting&)>& ready) {
    for (auto request = waiting_.begin(); request != waiting_.end();) {
        const auto next = std::next(request);
        if (ready(*request)) released_.push_back(std::move(waiting_.extract(request).mapped()));
        request = next;
    }
    if (!released_.empty()) ::eventfd_write(wake_, 1);
}

void StoreBarrier::note_mapping(Inode inode) {
    const std::lock_guard lock(mutex_);
    mapped_.insert(inode);
    // A truncation that is already waiting would keep this file's pages from being written back.
    release_if([&](const Waiting& request) { return !may_wait(request.second, mapped_); });
}

void StoreBarrier::forget_mappings() {
    std::vector<UniqueFd> examined; // closed without the mutex, which the server needs
    const std::lock_guard lock(mutex_);
    examined.swap(examined_);
    mapped_.clear();
    release_if([](const Waiting&) { return true; });
}

bool StoreBarrier::has_mappings() {
    const std::lock_guard lock(mutex_);
    return !mapped_.empty();
}

bool StoreBarrier::is_mapped(Inode inode) {
    const std::lock_guard lock(mutex_);
    return mapped_.contains(inode);
}

bool StoreBarrier::holds_back(std::string_view request) {
    {
        const std::lock_guard lock(mutex_);
        if (stopped_ || mapped_.empty() || !may_wait(request, mapped_)) return false;
        waiting_.emplace(++arrivals_, request);
    }
    arrived_.notify_one();
    return true;
}

std::vector<std::string> StoreBarrier::released() {
    const std::lock_guard lock(mutex_);
    return std::exchange(released_, {});
}

} // namespace promtact::crash_model
