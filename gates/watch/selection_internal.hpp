// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which processes are the server: a process with its descendants, or those of a cgroup.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include <promtact/watch/watch.hpp>

#include "activity_internal.hpp"

namespace promtact::gates::stalls {

using Processes = std::set<std::uint32_t>;

struct Selection {
    DiskUser main{};
    std::string cgroup{}; // its directory; empty for a process

    /// Those that exist now, without the caller.
    [[nodiscard]] Processes processes() const;
    /// Nothing if the thread has ended.
    [[nodiscard]] std::optional<ThreadOwner> owner_of(std::uint32_t thread) const;
};

/// Errors, naming the flag: no such process, unit or cgroup, or one without a process
Result<Selection> select_server(const WatchOptions& options);
/// Errors: not_found also for a zombie; invalid_argument for a thread
Result<DiskUser> find_process(std::uint32_t pid);
/// The one that started first; nothing if all have ended.
std::optional<DiskUser> oldest_of(const Processes& processes);
/// True if the process started within the last minute.
bool is_young(std::uint32_t pid);
/// Any user may read them.
Threads read_threads(const Processes& processes);

} // namespace promtact::gates::stalls
