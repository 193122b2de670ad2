// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lists and hashes a tree without changing it.
#include <algorithm>
#include <array>
#include <cerrno>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <dirent.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/trace_hash.hpp>
#include <promtact/base/unique_fd.hpp>

#include "file_tree_internal.hpp"

namespace promtact::block {
namespace {

constexpr std::size_t tree_names_max = 200'000;
constexpr std::uint64_t hashed_block_bytes = 4096;
constexpr std::uint64_t uncached_bytes_max = std::uint64_t{8} << 20;
constexpr std::uint64_t hashed_offset_max = std::uint64_t{64} << 30; // the largest disk

UniqueFd open_unnoticed(const std::filesystem::path& path) {
    return UniqueFd(
        ::open(path.c_str(), O_RDONLY | O_NOATIME | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
}

// A file handle holds the inode's number and generation.
std::string identity_of(int directory, const char* name, std::uint64_t inode) {
    alignas(file_handle) std::array<char, sizeof(file_handle) + MAX_HANDLE_SZ> buffer{};
    auto* handle = reinterpret_cast<file_handle*>(buffer.data());
    handle->handle_bytes = MAX_HANDLE_SZ;
    int mount = 0;
    if (::name_to_handle_at(directory, name, handle, &mount, 0) != 0) return std::to_string(inode);
    return {&buffer[sizeof(file_handle)], handle->handle_bytes};
}

Result<FileState> state_of(int directory, const char* name) {
    using Type = std::filesystem::file_type;
    struct stat status {};
    if (::fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return Error::from_errno(errno, "stat a file of the program");
    const Type other = S_ISDIR(status.st_mode) ? Type::directory : Type::unknown;
    return FileState{
        .identity = identity_of(directory, name, status.st_ino),
        .inode = status.st_ino,
        .type = S_ISREG(status.st_mode) ? Type::regular : other,
        .size = S_ISREG(status.st_mode) ? static_cast<std::uint64_t>(status.st_size) : 0,
        .changed_ns = status.st_ctim.tv_sec * 1'000'000'000 + status.st_ctim.tv_nsec};
}

struct CloseDirectory {
    void operator()(DIR* directory) const noexcept { ::closedir(directory); }
};

Result<void>
add_entries(const std::filesystem::path& root, const std::string& path, FileTree& tree) {
    UniqueFd opened = open_unnoticed(root / path);
    const std::unique_ptr<DIR, CloseDirectory> directory(::fdopendir(opened.get()));
    if (!directory) return Error::from_errno(errno, "open a directory of the program");
    const int fd = opened.release();
    for (;;) {
        errno = 0;
        const dirent* entry = ::readdir(directory.get());
        if (entry == nullptr && errno == 0) return {};
        if (entry == nullptr) return Error::from_errno(errno, "list a directory of the program");
        const std::string name = entry->d_name;
        if (name == "." || name == "..") continue;
        if (tree.size() > tree_names_max)
            return Error{Errc::out_of_range, 0, "there are more than 200,000 files"};
        PROMTACT_TRY_ASSIGN(FileState state, state_of(fd, name.c_str()));
        tree.emplace((std::filesystem::path(path) / name).string(), std::move(state));
    }
}

std::optional<std::uint64_t> hash_block(int file, std::uint64_t offset, std::uint64_t length) {
    std::array<std::byte, hashed_block_bytes> block; // filled by pread
    const ssize_t got = ::pread(file, block.data(), length, static_cast<off_t>(offset));
    if (got != static_cast<ssize_t>(length)) return std::nullopt;
    return digest128(std::span<const std::byte>(block.data(), length)).low;
}

// One byte for each page, whose lowest bit is set if the page is cached.
std::vector<unsigned char> cached_pages(int file, std::uint64_t size, std::uint64_t page) {
    std::vector<unsigned char> cached((size + page - 1) / page);
    void* mapped = ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, file, 0);
    if (mapped == MAP_FAILED) return cached;
    ::mincore(mapped, size, cached.data());
    ::munmap(mapped, size);
    return cached;
}

// The bytes that may still be hashed.
struct HashBudget {
    std::uint64_t all = 0;
    std::uint64_t uncached = uncached_bytes_max;
};

// A page that is not cached has reached the disk. Direct writes may still be unflushed there.
void hash_file(const std::filesystem::path& path, FileState& state, HashBudget& left) {
    const UniqueFd file = open_unnoticed(path);
    ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_RANDOM);
    const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    const std::uint64_t end = std::min(state.size, hashed_offset_max);
    const std::vector<unsigned char> cached = cached_pages(file.get(), end, page);
    for (std::uint64_t offset = 0; offset < end && left.all > 0; offset += hashed_block_bytes) {
        if ((cached[offset / page] & 1U) == 0) {
            if (left.uncached == 0) continue;
            left.uncached -= hashed_block_bytes;
        }
        left.all -= std::min(left.all, hashed_block_bytes);
        const std::uint64_t length = std::min(hashed_block_bytes, state.size - offset);
        if (const auto hash = hash_block(file.get(), offset, length))
            state.blocks.push_back({offset, *hash});
    }
    state.partial = state.blocks.size() * hashed_block_bytes < state.size;
}

} // namespace

Result<FileTree> list_tree(const std::filesystem::path& root) {
    FileTree tree;
    PROMTACT_TRY_ASSIGN(tree[""], state_of(AT_FDCWD, root.c_str()));
    // An entry sorts after its directory, so this loop reaches what it adds.
    for (auto at = tree.begin(); at != tree.end(); ++at) {
        if (at->second.type == std::filesystem::file_type::directory)
            PROMTACT_TRY(add_entries(root, at->first, tree));
    }
    return tree;
}

Result<FileTree>
capture_tree(const std::filesystem::path& root, const FileTree& durable, std::uint64_t bytes_max) {
    PROMTACT_TRY_ASSIGN(FileTree tree, list_tree(root));
    const PathIndex known = paths_by_identity(durable);
    std::vector<FileTree::value_type*> changed;
    for (auto& entry : tree) {
        FileState& state = entry.second;
        const auto old = known.find(state.identity);
        state.inherited = old != known.end();
        if (state.inherited && durable.at(old->second).changed_ns == state.changed_ns) continue;
        if (state.size > 0) changed.push_back(&entry);
    }
    std::ranges::stable_sort(
        changed, std::greater(), [](const auto* entry) { return entry->second.changed_ns; });
    HashBudget left{.all = bytes_max};
    for (auto* entry : changed)
        hash_file(root / entry->first, entry->second, left);
    return tree;
}

PathIndex paths_by_identity(const FileTree& tree) {
    PathIndex index;
    for (const auto& [path, state] : tree)
        index.emplace(state.identity, path);
    return index;
}

std::string parent_of(const std::string& path) {
    return std::filesystem::path(path).parent_path().string();
}

const FileState*
find_inode(const FileTree& tree, const std::string& path, const std::string& identity) {
    const auto found = tree.find(path);
    return found != tree.end() && found->second.identity == identity ? &found->second : nullptr;
}

Difference
differing_blocks(const FileState& before, const std::filesystem::path& file, std::uint64_t size) {
    if (before.blocks.empty()) return {};
    const UniqueFd opened = open_unnoticed(file);
    Difference differing;
    for (const BlockHash& block : before.blocks) {
        const std::uint64_t length = std::min(hashed_block_bytes, before.size - block.offset);
        if (block.offset + length > size) break;
        if (hash_block(opened.get(), block.offset, length) == block.hash) continue;
        if (differing.bytes == 0) differing.first_block = block.offset;
        differing.bytes += length;
    }
    return differing;
}

} // namespace promtact::block
