// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/uio.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/host/block_device.hpp>
#include <promtact/base/os/huge_pages.hpp>

#include "wal_throughput/ceiling_internal.hpp"

namespace promtact::gates::wal_throughput {

Ceiling::Ceiling(UniqueFd file, uring::AlignedBuffer buffer, uring::Ring ring)
    : file_(std::move(file)), buffer_(std::move(buffer)), ring_(std::move(ring)) {}

Result<std::unique_ptr<Ceiling>> Ceiling::open(const SyncedFile& file) {
    PROMTACT_TRY_ASSIGN(UniqueFd direct, reopen_descriptor(file.fd(), O_RDWR | O_DIRECT));
    // A huge page, like the log's buffers: scattered pages would slow the ceiling's large writes.
    static_assert(write_bytes_max <= huge_page_bytes);
    PROMTACT_TRY_ASSIGN(auto buffer, uring::AlignedBuffer::allocate(1, huge_page_bytes));
    std::fill(buffer.all().begin(), buffer.all().end(), std::byte{0x5a});
    PROMTACT_TRY_ASSIGN(auto ring, uring::Ring::open({.entries = 8}));
    const std::array buffers{buffer.all()};
    const bool registered = ring.register_buffers(buffers).has_value();
    const std::array files{direct.get()};
    PROMTACT_TRY(ring.register_files(files));
    auto ceiling = std::make_unique<Ceiling>(std::move(direct), std::move(buffer), std::move(ring));
    ceiling->registered_ = registered;
    PROMTACT_TRY(fill_with_zeros(file.fd(), region_bytes, "the baseline's file"));
    return ceiling;
}

Result<void> Ceiling::commit(std::uint64_t bytes, std::uint64_t offset) {
    if (mode_ != Mode::ring) {
        const iovec data{buffer_.all().data(), bytes};
        const int flags = mode_ == Mode::dsync ? RWF_DSYNC : 0;
        const ssize_t written =
            ::pwritev2(file_.get(), &data, 1, static_cast<off_t>(offset), flags);
        if (written < 0) return Error::from_errno(errno, "write the baseline's file");
        if (static_cast<std::uint64_t>(written) != bytes)
            return Error{Errc::short_write, 0, "write the baseline's file"};
        return mode_ == Mode::dsync ? Result<void>{} : ring_.data_sync(file_.get());
    }
    PROMTACT_TRY(ring_.prepare(
        {.kind = registered_ ? uring::OpKind::write_fixed : uring::OpKind::write,
         .registered_file = true,
         .file = 0,
         .offset = offset,
         .data = buffer_.all().first(bytes)}));
    std::array<uring::Finished, 1> answer{};
    PROMTACT_TRY_ASSIGN(const std::size_t got, ring_.wait(answer, 1, std::chrono::seconds(30)));
    PROMTACT_ASSERT(got == 1);
    PROMTACT_TRY(answer[0].check());
    return ring_.data_sync(file_.get());
}

Result<std::string_view> Ceiling::choose_mode(std::uint64_t bytes) {
    constexpr std::array<std::string_view, 3> names{
        "io_uring+fdatasync", "pwrite+fdatasync", "pwrite+RWF_DSYNC"};
    // With FUA, RWF_DSYNC sends no flush, and the gates qualify only flushes.
    const auto location = locate(file_.get());
    const std::size_t modes = location && !location->device.fua.value_or(true) ? 3 : 2;
    std::array<std::vector<std::uint64_t>, names.size()> times{};
    const MonotonicClock clock;
    const auto end = clock.now() + std::chrono::seconds(1);
    for (int turn = 0; turn < 63 && (turn == 0 || clock.now() < end); ++turn) {
        for (std::size_t mode = 0; mode < modes; ++mode) {
            mode_ = static_cast<Mode>(mode);
            PROMTACT_TRY_ASSIGN(const std::uint64_t ns, run(bytes, 4));
            times[mode].push_back(ns);
        }
    }
    std::size_t best = 0;
    for (std::size_t mode = 0; mode < modes; ++mode) {
        std::ranges::sort(times[mode]);
        const std::size_t middle = times[mode].size() / 2;
        if (times[mode][middle] < times[best][middle]) best = mode;
    }
    mode_ = static_cast<Mode>(best);
    return names[best];
}

Result<std::uint64_t> Ceiling::run(std::uint64_t bytes, std::uint64_t count, FrameLoop* frames) {
    PROMTACT_ASSERT(bytes > 0 && bytes <= write_bytes_max);
    const MonotonicClock clock;
    const std::uint64_t begin = clock.now_ns();
    for (std::uint64_t i = 0; i < count; ++i) {
        if (next_ + bytes > region_bytes) next_ = 0;
        if (frames != nullptr) frames->encode(buffer_.all().first(bytes), next_);
        PROMTACT_TRY(commit(bytes, next_));
        next_ += bytes;
    }
    return clock.now_ns() - begin;
}

} // namespace promtact::gates::wal_throughput
