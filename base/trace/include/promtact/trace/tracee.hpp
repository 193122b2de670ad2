// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The memory and the files of a thread that waits for a tracer or a seccomp listener.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include <sys/uio.h>

namespace promtact::trace {

/// Returns the number of bytes read, which ends at the first page that is not mapped. Sets
/// `*hidden` if the thread is there but we may not read its memory.
std::size_t read_memory(
    int thread, std::uint64_t address, void* into, std::size_t size, bool* hidden = nullptr);
/// False unless all of it was written.
bool write_memory(int thread, std::uint64_t address, const void* from, std::size_t size);
/// These two take the thread's buffers of a call such as writev(), and return a number of bytes.
std::size_t read_buffers(int thread, std::span<const iovec> buffers, void* into, std::size_t size);
std::size_t
write_buffers(int thread, std::span<const iovec> buffers, const void* from, std::size_t size);

/// False unless the whole value was read.
template <class T>
bool read_from(int thread, std::uint64_t address, T& value) {
    return read_memory(thread, address, &value, sizeof value) == sizeof value;
}

/// False unless the whole value was written.
template <class T>
bool write_to(int thread, std::uint64_t address, T value) {
    return write_memory(thread, address, &value, sizeof value);
}

/// A string that ends with a zero byte, or its first PATH_MAX bytes. Empty if it cannot be read.
/// It touches no page after the string, because that page may map a file on a stalled disk.
std::optional<std::string> read_path(int thread, std::uint64_t address, bool* hidden = nullptr);

/// The link in /proc to the file of a descriptor.
std::string descriptor_link(int thread, int fd);
/// The same, but AT_FDCWD stands for the working directory.
std::string directory_link(int thread, int fd);
/// Puts the path of that directory before a relative `path`; an empty `path` names the descriptor's
/// own file. It follows no symbolic link. The result is relative if the descriptor is no file's.
std::string full_path(int thread, int fd, const std::string& path);

} // namespace promtact::trace
