// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include "append_log_internal.hpp"
#include "sync_writer_internal.hpp"

namespace promtact::gates {

SyncWriter::SyncWriter(UniqueFd file, uring::AlignedBuffer buffer, uring::WriteMode mode)
    : file_(std::move(file)), buffer_(std::move(buffer)), mode_(mode),
      direct_((::fcntl(file_.get(), F_GETFL) & O_DIRECT) != 0) {}

Result<SyncWriter> SyncWriter::open(UniqueFd file, uring::WriteMode mode) {
    UniqueFd copy{::fcntl(file.get(), F_DUPFD_CLOEXEC, 0)};
    if (!copy) return Error::from_errno(errno, "duplicate a descriptor");
    PROMTACT_TRY_ASSIGN(auto buffer, uring::AlignedBuffer::allocate(1, uring::block_bytes));
    SyncWriter writer(std::move(file), std::move(buffer), mode);
    if (!writer.direct_) return writer;
    auto ring = uring::BlockWriter::open(
        std::move(copy), {.mode = mode, .allow_unregistered = true, .ring = {.entries = 8}});
    if (ring) writer.ring_.emplace(std::move(*ring));
    return writer;
}

Result<void> SyncWriter::write(std::uint64_t offset) {
    if (ring_) return ring_->durable_write(offset, block());
    PROMTACT_TRY(write_whole(file_.get(), block(), offset));
    if (mode_ == uring::WriteMode::write_only) return {};
    if (::fdatasync(file_.get()) != 0) return Error::from_errno(errno, "fdatasync");
    ++syncs_;
    return {};
}

Result<void> SyncWriter::close() {
    // So that reading back reaches the device.
    if (!direct_) static_cast<void>(::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_DONTNEED));
    file_.reset();
    return ring_ ? ring_->close() : Result<void>{};
}

std::string SyncWriter::io_path() const {
    if (ring_) return "io_uring, O_DIRECT";
    return direct_ ? "pwrite and fdatasync, O_DIRECT (io_uring is unavailable)"
                   : "pwrite and fdatasync, page cache (O_DIRECT is unavailable)";
}

std::string SyncWriter::ring_mode() const {
    return std::string(ring_ ? to_string(ring_->ring_setup().mode) : "none");
}

} // namespace promtact::gates
