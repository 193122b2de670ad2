// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where a gate keeps the data of its live cluster.
#pragma once

#include <filesystem>
#include <string>

#include <promtact/gates/gate.hpp>
#include <promtact/gates/temp_directory.hpp>

namespace promtact::gates {

struct NodeStorage {
    TempDirectory directory;
    std::string remark{}; // to append to the summary; empty on the disk under test
};

/// A directory below `parent`, or in /dev/shm if a synced write takes over 4 ms there. Five nodes
/// that share such a disk would miss time limits that five hosts meet. These gates kill processes
/// and not the kernel, so their safety checks do not depend on the disk.
/// With a GateOptions::disk_user, it is in /dev/shm too.
/// Errors: those of writing; unsupported (the disk is slow and /dev/shm has no room)
Result<NodeStorage>
make_node_storage(const std::filesystem::path& parent, const std::string& disk_user = {});

/// Adds the last 10 lines of a node's log to the notes, because the log is deleted with its
/// directory.
void quote_log(const std::filesystem::path& directory, const std::string& name, GateReport& report);

} // namespace promtact::gates
