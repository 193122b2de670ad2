// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Builds a log under temporary names and swaps it in, all inside one directory, which may be a
// mount point. Protocol: wal/FORMAT.md. Target promtact::wal_tools.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/base/storage.hpp>

namespace promtact::wal {

inline constexpr std::string_view staged_suffix = ".staged";
/// Present during an import, whose files, unlike those of a repair, can be made again.
inline constexpr std::string_view import_marker_name = "IMPORT.staged";
/// True for the files of a staged log and for the import marker.
bool is_staged_name(std::string_view name) noexcept;

/// A storage to create one log on. It appends staged_suffix to every name and lists nothing.
/// Requires: the directory holds no staged log. Lifetime: directory outlives it.
class StagedStorage final : public Storage {
  public:
    explicit StagedStorage(Storage& directory) : directory_(&directory) {}

    [[nodiscard]] StorageLimits limits() const override { return directory_->limits(); }
    [[nodiscard]] bool submit(const IoOp& op) override;
    [[nodiscard]] std::size_t poll(std::span<IoDone> done) override;
    [[nodiscard]] std::size_t wait(std::span<IoDone> done, std::uint64_t timeout_ns) override;
    /// Waits for the requests of a log that is abandoned. Call it before their buffers are freed.
    void drain();

  private:
    Storage* directory_;
    std::size_t in_flight_ = 0;
    std::set<std::string> names_{}; // requests in flight refer to them
};

/// Quarantines the directory's log, if any, and installs the staged one. Also resumes an
/// interrupted call. Requires: the staged log was closed. Durable: yes. Errors: the storage's
Result<void> install_staged_log(Storage& directory);

/// Removes all staged files. Requires: no install is unfinished. Errors: the storage's
Result<void> discard_staged_log(Storage& directory);

} // namespace promtact::wal
