// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <span>
#include <system_error>

#include <fcntl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/choice.h>
#include <promtact/base/crc32c.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "files_internal.hpp"
#include "support/peer/wire_internal.hpp"

namespace promtact::gates::plug_pull {
namespace {

constexpr std::size_t checksum_offset = block_bytes - sizeof(std::uint32_t);
constexpr std::size_t canary_bytes = 16;

std::uint32_t checksum_of(const Block& block) {
    return crc32c(std::span(block.bytes).first(checksum_offset));
}

} // namespace

Block make_block(std::uint64_t run, std::uint64_t sequence) {
    Block block;
    const std::uint64_t stream = promtact_choose_stream(run, PROMTACT_PURPOSE_WORKLOAD, sequence);
    for (std::size_t at = 0; at < block_bytes; at += 8)
        store_le<std::uint64_t>(block.bytes, at, promtact_choose_at(stream, at));
    store_le<std::uint64_t>(block.bytes, 0, run);
    store_le<std::uint64_t>(block.bytes, 8, sequence);
    store_le<std::uint32_t>(block.bytes, checksum_offset, checksum_of(block));
    return block;
}

BlockState classify(const Block& found, std::uint64_t run, std::uint64_t sequence) {
    if (found.bytes == make_block(run, sequence).bytes) return BlockState::intact;
    const bool whole = found.bytes == Block{}.bytes ||
                       load_le<std::uint32_t>(found.bytes, checksum_offset) == checksum_of(found);
    return whole ? BlockState::lost : BlockState::torn;
}

Result<void> write_canary(int fd, std::uint64_t run, std::uint64_t blocks) {
    std::array<std::byte, canary_bytes> bytes{};
    store_le<std::uint64_t>(bytes, 0, run);
    store_le<std::uint64_t>(bytes, 8, blocks);
    const ssize_t written = ::pwrite(fd, bytes.data(), bytes.size(), 0);
    if (written == ssize_t{canary_bytes}) return {};
    return Error::from_errno(written < 0 ? errno : ENOSPC, std::string("write ") + canary_name);
}

std::optional<std::uint64_t>
read_canary(const std::filesystem::path& directory, std::uint64_t run) {
    const auto bytes = read_file(directory / canary_name, Bytes{canary_bytes});
    if (!bytes || bytes->size() != canary_bytes || load_le<std::uint64_t>(*bytes, 0) != run)
        return std::nullopt;
    return load_le<std::uint64_t>(*bytes, 8);
}

void sync_canary(const std::filesystem::path& directory) {
    const UniqueFd fd(
        ::open((directory / canary_name).c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (fd) static_cast<void>(::fdatasync(fd.get()));
}

Result<UniqueFd> open_blocks(const std::filesystem::path& directory, int access) {
    const std::filesystem::path path = directory / blocks_name;
    UniqueFd fd(::open(path.c_str(), access | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (!fd) return Error::from_errno(errno, "open " + path.string());
    if (!lock_descriptor(fd.get(), LockMode::exclusive, std::chrono::seconds{1}))
        return Error{Errc::busy, 0, "a plug-pull writer is running in " + directory.string()};
    if (::fcntl(fd.get(), F_SETFL, O_DIRECT) != 0 && errno != EINVAL)
        return Error::from_errno(errno, "set O_DIRECT on " + path.string());
    return fd;
}

std::uint64_t place_of(const std::filesystem::path& directory) {
    utsname host{};
    static_cast<void>(::uname(&host));
    std::error_code ignored;
    return peer::digest_of(
        read_text_file("/etc/machine-id", Bytes{256}).value_or({}) + host.nodename + "\n" +
        std::filesystem::canonical(directory, ignored).string());
}

std::uint64_t mount_digest(const std::filesystem::path& directory) {
    // Device names and numbers can change with the reboot.
    const StorageStack stack = inspect_storage(directory);
    const bool on_device = stack.device && stack.mount.device.major != 0;
    return peer::digest_of(
        stack.mount.filesystem + "\n" + stack.mount.mount_point + "\n" +
        std::to_string(on_device ? stack.device->size_bytes : 0));
}

} // namespace promtact::gates::plug_pull
