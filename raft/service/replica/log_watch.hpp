// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks that the files that the WAL has open are still those that a restart would read. The WAL
// writes through descriptors, so a copy under the same name receives nothing and causes no error.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "disk/data_directory.hpp"
#include "disk/disk.hpp"

namespace promtact::service {

/// Used by the replica's thread. Lifetime: the constructor's arguments outlive it.
class LogWatch {
  public:
    LogWatch(const DataDirectory& directory, Disk& disk);
    LogWatch(const LogWatch&) = delete;
    LogWatch& operator=(const LogWatch&) = delete;
    ~LogWatch() { disk_.wal_files().screen = nullptr; }

    /// Looks at SUPER and the segments that were written since the last check: usually 2 files.
    void check_written();
    /// Also ends a loss whose files are back.
    void check_all();

    [[nodiscard]] bool lost() const noexcept { return !reason_.empty(); }
    /// Only a part of the log is lost. Writes then wait, or the files that remain would vouch for
    /// records that went to the lost one, and a restart would take those for acknowledged.
    [[nodiscard]] bool holds_writes() const noexcept { return lost() && partial_; }
    /// Empty unless lost().
    [[nodiscard]] const std::string& reason() const noexcept { return reason_; }

  private:
    struct File {
        std::string path{};
        FileFacts first{};
        bool live = false;      // a spare segment is not, yet
        bool complete = false;  // it was in its place when sealed, so a copy is as good
        bool truncated = false; // later writes may restore the size, but not the content
    };

    File& segment(std::uint64_t number);
    /// Empty if it is intact.
    std::string examine(File& file, bool sealed);
    void check(bool all);
    [[nodiscard]] FileFacts facts_of(std::string_view name) const;
    LoopStorage::Ruling screen(const IoOp& op);

    const DataDirectory& directory_;
    Disk& disk_;
    File super_;
    std::map<std::uint64_t, File> segments_{};
    std::string reason_{};
    bool partial_ = false;
    FileFacts recycled_{}; // the released segment that is becoming a spare
};

} // namespace promtact::service
