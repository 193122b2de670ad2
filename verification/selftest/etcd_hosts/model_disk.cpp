// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A FUSE filesystem with one file, "disk", for a loop device. It is kept in memory and serves one
// request at a time. It runs at full speed until SIGUSR1, and then as machine.py's options say.
#define FUSE_USE_VERSION 31

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <thread>

#include <fuse.h>
#include <sys/mman.h>

namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::microseconds;

// 0 means no limit.
struct Model {
    long size_mib = 0;
    long flush_us = 0;
    long mb_per_s = 0;
    long iops = 0;
    long credit_mb = 0; // transferred before mb_per_s applies
    long discard_us_per_mib = 0;
    long burst_us = 0; // idle time that is saved up, as by a token bucket
};

Model model;
char* content = nullptr;
long transferred = 0;
Clock::time_point free_at;
volatile std::sig_atomic_t limited = 0;

// The slack absorbs this program's own time and oversleeping, so that the rate is exact.
void pace(std::size_t bytes) {
    if (limited == 0) return;
    transferred += static_cast<long>(bytes);
    long us = model.iops > 0 ? 1'000'000 / model.iops : 0;
    if (model.mb_per_s > 0 && transferred > model.credit_mb * 1'000'000)
        us = std::max(us, static_cast<long>(bytes) / model.mb_per_s);
    free_at =
        std::max(free_at, Clock::now() - microseconds{2000 + model.burst_us}) + microseconds{us};
    std::this_thread::sleep_until(free_at);
}

std::size_t within_disk(std::size_t bytes, off_t at) {
    return std::min(bytes, static_cast<std::size_t>(std::max(0L, (model.size_mib << 20) - at)));
}

int attributes(const char* path, struct stat* status, fuse_file_info*) {
    const bool root = std::string_view(path) == "/";
    *status = {};
    status->st_mode = root ? S_IFDIR | 0755 : S_IFREG | 0600;
    status->st_nlink = 1;
    status->st_size = model.size_mib << 20;
    return root || std::string_view(path) == "/disk" ? 0 : -ENOENT;
}

int open_disk(const char*, fuse_file_info* file) {
    file->direct_io = 1;
    return 0;
}

int read_disk(const char*, char* to, std::size_t bytes, off_t at, fuse_file_info*) {
    bytes = within_disk(bytes, at);
    std::memcpy(to, content + at, bytes);
    pace(bytes);
    return static_cast<int>(bytes);
}

int write_disk(const char*, const char* from, std::size_t bytes, off_t at, fuse_file_info*) {
    if (within_disk(bytes, at) != bytes) return -ENOSPC;
    std::memcpy(content + at, from, bytes);
    pace(bytes);
    return static_cast<int>(bytes);
}

int flush_disk(const char*, int, fuse_file_info*) {
    if (limited != 0) std::this_thread::sleep_for(microseconds{model.flush_us});
    return 0;
}

// Only blocks that hold data take time.
int discard(const char*, int, off_t at, off_t length, fuse_file_info*) {
    static constexpr std::array<char, 512> zeros{};
    const std::size_t bytes = within_disk(static_cast<std::size_t>(length), at);
    long used = 0;
    for (std::size_t done = 0; done + zeros.size() <= bytes; done += zeros.size()) {
        char* const sector = content + at + done;
        if (std::memcmp(sector, zeros.data(), zeros.size()) == 0) continue;
        std::ranges::copy(zeros, sector);
        used += std::ssize(zeros);
    }
    if (limited != 0)
        std::this_thread::sleep_for(microseconds{model.discard_us_per_mib * used >> 20});
    return 0;
}

} // namespace

int main(int argc, char** argv) {
    const std::array<fuse_opt, 8> options{{
        {"size_mib=%ld", offsetof(Model, size_mib), 0},
        {"flush_us=%ld", offsetof(Model, flush_us), 0},
        {"mb_per_s=%ld", offsetof(Model, mb_per_s), 0},
        {"iops=%ld", offsetof(Model, iops), 0},
        {"credit_mb=%ld", offsetof(Model, credit_mb), 0},
        {"discard_us_per_mib=%ld", offsetof(Model, discard_us_per_mib), 0},
        {"burst_us=%ld", offsetof(Model, burst_us), 0},
    }};
    fuse_args arguments = FUSE_ARGS_INIT(argc, argv);
    if (fuse_opt_parse(&arguments, &model, options.data(), nullptr) != 0) return 2;
    const auto bytes = static_cast<std::size_t>(model.size_mib) << 20;
    void* const memory = ::mmap(
        nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED) return 1;
    static_cast<void>(::madvise(memory, bytes, MADV_HUGEPAGE));
    content = static_cast<char*>(memory);
    std::memset(content, 0, bytes); // later page faults would slow a fast disk
    static_cast<void>(std::signal(SIGUSR1, [](int) { limited = 1; }));
    fuse_operations operations{};
    operations.getattr = attributes;
    operations.open = open_disk;
    operations.read = read_disk;
    operations.write = write_disk;
    operations.fsync = flush_disk;
    operations.fallocate = discard;
    const int status = fuse_main(arguments.argc, arguments.argv, &operations, nullptr);
    fuse_opt_free_args(&arguments);
    return status;
}
