// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The directory named by --out. Its marker file lists what the last run left there, so that the
// next run removes that and nothing else.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <utility>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::chaos {

/// What writes into the directory.
enum class OutputKind : std::uint8_t { run, search };

/// Whether a run or search may write or remove this path, which is relative to its directory.
bool is_reserved(OutputKind kind, const std::filesystem::path& relative);

/// Holds the directory's lock. One thread uses it.
class OutputDirectory {
  public:
    /// Creates the directory, and clears the reserved paths. If they were never listed, because
    /// the run was killed or its release kept no list, they move to previous-N and `note` is told.
    /// Errors: refused, with nothing removed, if the directory is foreign or a reserved path was
    /// added or changed; busy
    static Result<OutputDirectory> claim(
        const std::filesystem::path& out, OutputKind kind,
        const std::function<void(const std::string&)>& note);
    OutputDirectory(OutputDirectory&&) noexcept = default;
    OutputDirectory& operator=(OutputDirectory&&) = delete;
    /// Lists the reserved paths, and makes them private to the invoking user.
    /// Requires: nothing writes to them
    ~OutputDirectory();

    /// There is no failure, so the reports keep the modes of the umask.
    void keep_modes() { failed_ = false; }

  private:
    OutputDirectory(std::filesystem::path out, OutputKind kind, UniqueFd marker)
        : out_(std::move(out)), kind_(kind), marker_(std::move(marker)) {}

    std::filesystem::path out_;
    OutputKind kind_;
    UniqueFd marker_;
    bool failed_ = true;
};

} // namespace promtact::chaos
