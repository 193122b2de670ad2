// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The bytes of a file, as references to the writes that produced them. Copying a file copies no
// data, so a crash state costs about as much as the operations in which it differs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace promtact::crash_model {

/// Append-only memory for names and data. fork() does not copy it, which keeps starting a checker
/// cheap however large the recording is.
class Arena {
  public:
    Arena() = default;
    Arena(const Arena&) = delete;
    Arena& operator=(const Arena&) = delete;
    ~Arena();

    /// A copy that lives as long as the arena. Empty if the host has no memory for it.
    std::optional<std::string_view> keep(std::string_view bytes);
    [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }

  private:
    std::vector<std::span<char>> chunks_{};
    std::span<char> free_{};
    std::uint64_t bytes_ = 0;
};

/// A range of a file. Null `data` stands for zeros.
struct Extent {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    const char* data = nullptr;

    [[nodiscard]] std::uint64_t end() const noexcept { return offset + length; }
    /// Requires: offset <= from <= to <= end()
    [[nodiscard]] Extent part(std::uint64_t from, std::uint64_t to) const noexcept;
};

/// Sorted extents that do not overlap, and a size. Gaps read as zeros.
class Content {
  public:
    /// Neither of these two changes the size.
    void put(const Extent& extent);
    void erase(std::uint64_t from, std::uint64_t to);
    /// Also drops everything beyond the new size.
    void resize(std::uint64_t size);

    [[nodiscard]] std::uint64_t size() const noexcept { return size_; }
    [[nodiscard]] const std::vector<Extent>& extents() const noexcept { return extents_; }
    /// Extents that cover the whole range, gaps included.
    [[nodiscard]] std::vector<Extent> slice(std::uint64_t from, std::uint64_t to) const;
    void read(std::uint64_t offset, std::span<char> into) const;
    [[nodiscard]] std::string bytes() const;
    /// Whether the file has these bytes in that place.
    [[nodiscard]] bool holds(const Extent& extent) const;
    /// Compares the bytes, however they were written.
    friend bool operator==(const Content& one, const Content& other);

  private:
    [[nodiscard]] std::size_t first_ending_after(std::uint64_t offset) const;

    std::vector<Extent> extents_{};
    std::uint64_t size_ = 0;
};

} // namespace promtact::crash_model
