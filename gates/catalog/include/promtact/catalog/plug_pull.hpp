// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The first half of the plug-pull test, which runs until the power is cut. The gate plug_pull is
// the second half. gates/plug_pull/README.md explains the design.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/gates/gate.hpp>

namespace promtact::gates {

/// The arguments of write_plug_pull(). Every member is required.
struct PlugPullWriter {
    Peer peer{};
    std::filesystem::path directory{};
    std::chrono::nanoseconds duration{};
    int witness = -1; // the non-blocking write end of the pipe of witness_plug_pull()
    std::function<bool()> stop{};
    std::function<void(std::string_view)> log{};
};

/// Replaces the files of an earlier test in the directory, then writes and reports blocks. It
/// returns, with their number, only if the power stayed on until `stop` or the end of `duration`.
/// Errors: busy if another writer uses the directory; those of the disk and of the listener
Result<std::uint64_t> write_plug_pull(const PlugPullWriter& writer);

/// Runs in a process that outlives the writer. Whenever the writer pauses or ends, it removes the
/// sign of a cut, because a disk that is idle at the cut proves nothing. Returns at the end of
/// `pipe`.
void witness_plug_pull(int pipe, const std::filesystem::path& directory);

/// Removes the test's ledger from the listener and then its files from the directory.
/// Errors: those of the listener and of unlink
Result<void> clear_plug_pull(const Peer& peer, const std::filesystem::path& directory);

} // namespace promtact::gates
