// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <promtact/base/text/format.hpp>
#include <promtact/uring/block_writer.hpp>
#include <promtact/uring/direct_file.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "support/storage/sync_writer_internal.hpp"

namespace promtact::gates {
namespace {

using uring::AlignedBuffer;
using uring::block_bytes;

constexpr std::string_view direct_io_qualified[] = {"uring"};
constexpr std::uint64_t probe_bytes = 16 * block_bytes; // the stretch alignment is tried on

std::uint64_t blocks_of(const GateContext& context) {
    return context.quick() ? 256 : 4096;
}

// One attempt to write `length` bytes at `offset` from `shift` bytes into an aligned buffer.
struct Attempt {
    std::uint64_t offset = 0;
    std::size_t length = block_bytes;
    std::size_t shift = 0;
};

// 0 when the write was accepted in full, else the errno.
int try_write(int fd, const AlignedBuffer& buffer, const Attempt& attempt) {
    const auto from = buffer.all().subspan(attempt.shift, attempt.length);
    const ssize_t put = ::pwrite(fd, from.data(), from.size(), static_cast<off_t>(attempt.offset));
    if (put < 0) return errno;
    return static_cast<std::size_t>(put) == attempt.length ? 0 : EIO;
}

// Smallest power of two for which `make` gives an accepted attempt; 0 when even 4096 is refused.
template <class Make>
std::uint32_t smallest_accepted(int fd, const AlignedBuffer& buffer, Make make) {
    for (std::uint32_t size = 1; size <= block_bytes; size *= 2)
        if (try_write(fd, buffer, make(size)) == 0) return size;
    return 0;
}

struct Found {
    uring::DirectAlignment reported{};
    std::uint32_t offset = 0; // by attempt
    std::uint32_t length = 0;
    std::uint32_t memory = 0;
};

// On a file of its own: btrfs serves unaligned writes through the page cache, which says nothing
// about the aligned writes of the WAL.
Result<Found> find_alignment(const GateContext& context) {
    PROMTACT_TRY_ASSIGN(ScratchFile file, direct_scratch(context));
    PROMTACT_TRY(file.fill_with_zeros(probe_bytes));
    const int fd = file.fd();
    Found found;
    context.step("ask for the alignment");
    PROMTACT_TRY_ASSIGN(found.reported, uring::direct_io_alignment(fd));
    PROMTACT_TRY_ASSIGN(AlignedBuffer buffer, AlignedBuffer::allocate(1, 2 * block_bytes));
    context.step("attempt offsets");
    found.offset = smallest_accepted(
        fd, buffer, [](std::uint32_t size) { return Attempt{.offset = size % block_bytes}; });
    context.step("attempt lengths");
    found.length =
        smallest_accepted(fd, buffer, [](std::uint32_t size) { return Attempt{.length = size}; });
    context.step("attempt memory addresses");
    found.memory = smallest_accepted(
        fd, buffer, [](std::uint32_t size) { return Attempt{.shift = size % block_bytes}; });
    return found;
}

// Empty when the alignment rules hold.
std::string alignment_fault(const Found& found) {
    if (found.offset == 0 || found.length == 0 || found.memory == 0)
        return "a 4096-byte aligned direct write was refused";
    if (!found.reported.reported) return {};
    const auto broken = [](const char* what, std::uint32_t promised, std::uint32_t accepted) {
        return format_text(
            "statx promises {} alignment {}, accepted were only multiples of {}", what, promised,
            accepted);
    };
    const std::uint32_t offset = std::max(found.offset, found.length);
    if (offset > found.reported.offset) return broken("offset", found.reported.offset, offset);
    if (found.memory > found.reported.memory)
        return broken("memory", found.reported.memory, found.memory);
    return {};
}

// Pages of the file that the page cache holds, through a mapping that touches none of them.
Result<std::uint64_t> cached_pages(int fd, std::uint64_t bytes) {
    PROMTACT_TRY_ASSIGN(const UniqueFd buffered, reopen_descriptor(fd, O_RDWR));
    void* const at = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, buffered.get(), 0);
    if (at == MAP_FAILED) return Error::from_errno(errno, "map the file");
    std::vector<unsigned char> resident(
        bytes / static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)));
    const int failed = ::mincore(at, bytes, resident.data());
    const int failure = errno;
    static_cast<void>(::munmap(at, bytes));
    if (failed != 0) return Error::from_errno(failure, "ask which pages are cached");
    return static_cast<std::uint64_t>(std::count_if(
        resident.begin(), resident.end(), [](unsigned char page) { return (page & 1U) != 0; }));
}

// Returns the number of blocks written: fewer on a slow disk, but always whole 64 KiB pages.
Result<std::uint64_t> write_blocks(const GateContext& context, const ScratchFile& file) {
    context.step("open the writer");
    PROMTACT_TRY_ASSIGN(UniqueFd direct, file.reopen(O_RDWR | O_DIRECT));
    PROMTACT_TRY_ASSIGN(
        SyncWriter writer, SyncWriter::open(std::move(direct), uring::WriteMode::write_only));
    std::uint64_t written = 0;
    do {
        context.step("write block " + std::to_string(written));
        for (int i = 0; i < 16; ++i, ++written) {
            fill_pattern(writer.block(), context.options().seed, written);
            PROMTACT_TRY(writer.write(written * block_bytes));
        }
    } while (written < blocks_of(context) && !context.out_of_time());
    context.step("flush");
    if (::fdatasync(file.fd()) != 0) return Error::from_errno(errno, "fdatasync");
    PROMTACT_TRY(writer.close());
    return written;
}

void add_parameters(
    const GateContext& context, const ScratchFile& file, const Found& found, GateReport& report) {
    report.parameters = {
        {"block_bytes", std::uint64_t{block_bytes}},
        sample_parameter(context),
        {"filesystem", uring::filesystem_name(file.fd())}};
    const auto add = [&](const char* name, const char* method, std::uint64_t value) {
        report.measurements.push_back({name, "bytes", method, Scalar{value}});
    };
    if (found.reported.reported) {
        add("offset_alignment_reported", "statx STATX_DIOALIGN", found.reported.offset);
        add("memory_alignment_reported", "statx STATX_DIOALIGN", found.reported.memory);
    } else {
        report.notes.emplace_back("this kernel does not report direct I/O alignment by statx");
    }
    add("offset_alignment", "smallest accepted offset", found.offset);
    add("length_alignment", "smallest accepted length", found.length);
    add("memory_alignment", "smallest accepted address offset", found.memory);
}

} // namespace

const GateInfo direct_io_info{
    .id = "direct_io",
    .tier = Tier::storage,
    .title = "O_DIRECT: alignment, page cache bypass, read back",
    .qualifies = direct_io_qualified,
    .budget = std::chrono::seconds{20},
    .establishes =
        "files here open with O_DIRECT, writes aligned as statx reports are accepted, the page "
        "cache keeps no copy of them, and a second O_DIRECT descriptor reads back every byte",
    .does_not_establish = "durability (no power is cut) and performance",
    .control = "flip_byte",
    .control_breaks =
        "one bit of one block is flipped on disk after the write; the comparison must name that "
        "block",
    .remedy = "choose a directory on ext4, XFS or btrfs on a local disk (--directory)",
    .preflight = &direct_preflight};

Result<GateReport> run_direct_io(const GateContext& context) {
    context.step("create a temporary file");
    PROMTACT_TRY_ASSIGN(ScratchFile file, direct_scratch(context));
    PROMTACT_TRY_ASSIGN(const Found found, find_alignment(context));
    PROMTACT_TRY_ASSIGN(const std::uint64_t blocks, write_blocks(context, file));
    if (context.sabotaged()) {
        context.step("flip one bit on disk");
        PROMTACT_TRY(flip_bit(file.fd(), blocks / 2 * block_bytes + 1234));
    }
    context.step("ask the page cache");
    PROMTACT_TRY_ASSIGN(const std::uint64_t cached, cached_pages(file.fd(), blocks * block_bytes));
    context.step("read back through a second descriptor");
    PROMTACT_TRY_ASSIGN(const UniqueFd second, file.reopen(O_RDONLY | O_DIRECT));
    PROMTACT_TRY_ASSIGN(
        const auto difference, first_difference(second.get(), 0, blocks, context.options().seed));
    context.step("check the results");
    GateReport report;
    add_parameters(context, file, found, report);
    report.parameters.push_back({"blocks", blocks});
    report.measurements.push_back(
        {"cached_pages", "count", "mincore(2) after the writes", Scalar{cached}});
    report.reason = alignment_fault(found);
    if (difference) {
        report.reason = format_text(
            "block {} reads back differently through a second O_DIRECT descriptor", *difference);
    } else if (report.reason.empty() && cached > 0) {
        report.reason = format_text(
            "the page cache holds {} pages of a file written with O_DIRECT only", cached);
    }
    const std::uint32_t alignment = std::max(found.offset, found.length);
    const std::string accepted = alignment == 1 ? "unaligned writes are accepted too"
                                                : format_text("alignment {}", alignment);
    return concluded(
        std::move(report),
        format_text("{} blocks bypassed the page cache and read back, {}", blocks, accepted));
}

} // namespace promtact::gates
