// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A temporary file whose syncs do what those of a server's file do. btrfs skips the log commit and
// the flush for a file without a name, so there it gets one, in a folder that the next run reaps.
#pragma once

#include <filesystem>
#include <optional>

#include <promtact/base/storage/scratch_file.hpp>
#include <promtact/gates/temp_directory.hpp>

namespace promtact::gates {

class SyncedFile {
  public:
    /// Errors: as ScratchFile::create()
    static Result<SyncedFile> create(const std::filesystem::path& directory, int flags = 0);
    /// One like an empty file without a name in `directory`: with its O_DIRECT, and on btrfs its
    /// copy-on-write setting.
    static Result<SyncedFile> like(int scratch, const std::filesystem::path& directory);

    [[nodiscard]] int fd() const noexcept { return file_.get(); }
    [[nodiscard]] const std::filesystem::path& directory() const noexcept { return directory_; }
    [[nodiscard]] Result<UniqueFd> reopen(int flags) const {
        return reopen_descriptor(fd(), flags);
    }

  private:
    explicit SyncedFile(std::filesystem::path directory) : directory_(std::move(directory)) {}

    std::filesystem::path directory_;
    std::optional<TempDirectory> folder_{};
    UniqueFd file_{};
};

} // namespace promtact::gates
