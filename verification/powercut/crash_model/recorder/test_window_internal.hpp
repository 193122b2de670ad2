// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The part of a test runner's work that is recorded: from the end of the test's fixture to its
// clean-up. Mount::await_test() describes what the test sees.
#pragma once

#include <filesystem>
#include <optional>
#include <set>
#include <string>

#include <promtact/crash_model/mount.hpp>

namespace promtact::crash_model {

/// Belongs to the server's thread. One that is not opened hides nothing.
class TestWindow {
  public:
    /// Adds the test's files to the live tree of the mount at `mount`.
    void open(const std::filesystem::path& mount, Tree& live);
    /// Whether calls on this file are now neither recorded nor made to fail.
    [[nodiscard]] bool hides(Inode inode) const;
    [[nodiscard]] bool is_channel(Inode inode) const;
    [[nodiscard]] bool said_done() const noexcept { return stage_ == Stage::done; }

    /// A write to a channel. The fixture's end replaces `start`. Returns the acknowledgement that
    /// the write completes. Errors, here and below: invalid_argument, with advice for the test
    Result<std::optional<std::string>>
    receive(const Op& write, int thread, const Tree& live, Tree& start);
    /// Sees each change of a name before it is made.
    Result<void> see(const Op& op);
    /// Sees each part of a directory listing, after `point` operations.
    void see_listing(const Tree& live, Inode directory, bool first, bool last, std::size_t point);
    /// Drops the clean-up and the runner's own files.
    Result<void> close(Recording& recording) const;

  private:
    enum class Stage : std::uint8_t { no_test, fixture, recording, done, removed };

    Result<void> end_fixture(std::string_view path, const Tree& live, Tree& start);
    Result<std::optional<std::string>> acknowledge(std::string_view text);
    [[nodiscard]] Inode resolve(const Tree& live, const std::filesystem::path& path) const;
    void copy_program(int thread, const Tree& live) const;
    [[nodiscard]] std::size_t start_of_clean_up(const std::vector<Op>& ops) const;

    Stage stage_ = Stage::no_test;
    std::filesystem::path mount_{};
    Inode link_ = 0; // left free for close()
    Inode ready_ = 0;
    Inode acks_ = 0;
    Inode done_ = 0;
    Inode directory_ = 0;       // the test's
    std::set<Inode> unnamed_{}; // at the mark, such as the files in which pytest captures output
    std::string line_{};
    std::size_t listed_at_ = 0;
    bool listing_ = false; // it has not been read to its end
};

/// Where the stack reader finds a copy of a test's program, which it cannot read from the mount.
inline std::filesystem::path copies_beside(const std::filesystem::path& mount) {
    return mount.parent_path() / "programs";
}

} // namespace promtact::crash_model
