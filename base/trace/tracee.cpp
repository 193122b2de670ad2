// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <string_view>

#include <fcntl.h>

#include <climits>

#include <promtact/trace/tracee.hpp>

namespace promtact::trace {

std::size_t read_buffers(int thread, std::span<const iovec> buffers, void* into, std::size_t size) {
    const iovec ours{into, size};
    const ssize_t got = ::process_vm_readv(thread, &ours, 1, buffers.data(), buffers.size(), 0);
    return static_cast<std::size_t>(std::max<ssize_t>(got, 0));
}

std::size_t
write_buffers(int thread, std::span<const iovec> buffers, const void* from, std::size_t size) {
    const iovec ours{const_cast<void*>(from), size}; // NOLINT: it is only read
    const ssize_t put = ::process_vm_writev(thread, &ours, 1, buffers.data(), buffers.size(), 0);
    return static_cast<std::size_t>(std::max<ssize_t>(put, 0));
}

std::size_t
read_memory(int thread, std::uint64_t address, void* into, std::size_t size, bool* hidden) {
    const iovec theirs{reinterpret_cast<void*>(address), size};
    const std::size_t got = read_buffers(thread, {&theirs, 1}, into, size);
    if (hidden != nullptr && got == 0 && size > 0 && errno != EFAULT && errno != ESRCH)
        *hidden = true;
    return got;
}

bool write_memory(int thread, std::uint64_t address, const void* from, std::size_t size) {
    const iovec theirs{reinterpret_cast<void*>(address), size};
    return write_buffers(thread, {&theirs, 1}, from, size) == size;
}

std::optional<std::string> read_path(int thread, std::uint64_t address, bool* hidden) {
    std::string path;
    for (std::array<char, 4096> page{}; path.size() < PATH_MAX;) {
        const std::uint64_t next = address + path.size();
        const std::size_t size = std::min(page.size() - next % page.size(), PATH_MAX - path.size());
        if (read_memory(thread, next, page.data(), size, hidden) != size) return std::nullopt;
        const std::string_view piece(page.data(), size);
        const std::size_t end = piece.find('\0');
        path += piece.substr(0, end);
        if (end != std::string_view::npos) break;
    }
    return path;
}

std::string descriptor_link(int thread, int fd) {
    return "/proc/" + std::to_string(thread) + "/fd/" + std::to_string(fd);
}

std::string directory_link(int thread, int fd) {
    return fd == AT_FDCWD ? "/proc/" + std::to_string(thread) + "/cwd"
                          : descriptor_link(thread, fd);
}

std::string full_path(int thread, int fd, const std::string& path) {
    if (path.starts_with('/')) return path;
    std::error_code closed;
    const auto directory = std::filesystem::read_symlink(directory_link(thread, fd), closed);
    return path.empty() ? directory : directory / path;
}

} // namespace promtact::trace
