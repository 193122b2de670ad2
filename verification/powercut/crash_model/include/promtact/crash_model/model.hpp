// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// When each operation of a recording becomes durable, and what a crash leaves on the disk.
// docs/powercut/model.md states the rules.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

/// The index of an operation. As a crash point, the number of operations that came before it.
using Index = std::uint32_t;
inline constexpr Index never = UINT32_MAX;
inline constexpr std::uint64_t page_bytes = 4096;

/// Rounds up.
constexpr std::uint64_t whole_pages(std::uint64_t bytes) {
    return (bytes + page_bytes - 1) / page_bytes * page_bytes;
}

/// The start and the end of the part of a file that a sync covers.
std::pair<std::uint64_t, std::uint64_t> synced_pages(const Op& sync);

/// An operation that did not reach the disk. A write may be lost in part.
struct Loss {
    Index op = 0;
    std::uint64_t from = 0; // the sectors that hold this range of the file are lost
    std::uint64_t to = UINT64_MAX;
    bool size_kept = false;

    [[nodiscard]] bool whole() const noexcept { return *this == Loss{op}; }
    /// The data is there, but the file has its old size, which is `from`.
    [[nodiscard]] bool size_only() const noexcept { return from == to && !size_kept; }
    friend auto operator<=>(const Loss&, const Loss&) = default;
};

/// A crash point and what the crash lost, in the order of the operations.
struct Crash {
    Index point = 0;
    std::vector<Loss> losses{};

    friend auto operator<=>(const Crash&, const Crash&) = default;
};

/// What the model knows about one operation.
struct Facts {
    Index durable_at = never;                        // the sync that covers it
    Index size_durable_at = never;                   // the sync that covers the size that it set
    Index source_synced_at = never;                  // of a rename between two directories
    Index dropped_at = never;                        // the sync that failed to write it
    std::array<Index, 3> after{never, never, never}; // it is lost if one of these is
    Index acknowledged = 0;                          // lines before it
    std::uint32_t path = 0;                          // see Model::path(); for a rename, the target
    std::uint32_t from_path = 0;
    bool resizes = false;
    bool overwrites = false; // it changes bytes that were not zero, and not the size
    bool hot = false;        // it overwrites the place in its file that is written most often
    bool directory = false;  // `inode` is one
    /// Equal for operations that play the same role, also in different recordings.
    std::uint64_t shape = 0;
    std::uint64_t site = 0;   // the same, by the call and the kind of file alone
    std::uint64_t caller = 0; // that of the operation, if it is among the first few of its site
    std::uint64_t changed_from = 0; // the sectors in which a write differs from the old content
    std::uint64_t changed_to = 0;
    /// The old size, if a write extends the file and also changes bytes before that. Otherwise 0.
    std::uint64_t crossed_end = 0;
};

/// Immutable, so threads may share it. Time and memory are linear in the recording.
class Model {
  public:
    /// Requires: `sector_bytes` divides page_bytes
    Model(Recording recording, std::uint64_t sector_bytes);

    [[nodiscard]] Index size() const noexcept { return static_cast<Index>(facts_.size()); }
    [[nodiscard]] const Recording& recording() const noexcept { return recording_; }
    [[nodiscard]] const Op& op(Index index) const { return recording_.ops[index]; }
    [[nodiscard]] const Facts& facts(Index index) const { return facts_[index]; }
    [[nodiscard]] std::uint64_t sector_bytes() const noexcept { return sector_bytes_; }
    /// The name that a file had at the time, below the data directory, which is itself ".".
    [[nodiscard]] const std::string& path(std::uint32_t number) const { return paths_[number]; }

    /// The files after all operations.
    [[nodiscard]] const Tree& end() const noexcept { return end_; }
    /// The first call that was made to fail or come up short, or `never`.
    [[nodiscard]] Index first_error() const noexcept { return first_error_; }

    /// How many lines were acknowledged before the point, and those lines with their ends.
    [[nodiscard]] Index acknowledged(Index point) const;
    [[nodiscard]] std::string_view lines(Index point) const;
    /// Whether a crash at the point may lose the operation.
    [[nodiscard]] bool pending(Index index, Index point) const;
    /// Adds the directory operations that cannot be durable without the lost ones.
    [[nodiscard]] Crash closed(const Crash& crash) const;
    /// The disk after the crash. Requires: the losses are pending, or were added by closed()
    [[nodiscard]] Image image(const Crash& crash) const;

  private:
    void describe();
    void order_names();
    void skip_deleted_files();

    Recording recording_;
    std::uint64_t sector_bytes_;
    std::vector<Facts> facts_{};
    std::vector<std::string> paths_{};
    std::string lines_{};
    std::vector<std::size_t> line_ends_{0};
    Index snapshot_every_ = 1;
    std::vector<Tree> snapshots_{};
    Tree end_{};
    Index first_error_ = never;
};

} // namespace promtact::crash_model
