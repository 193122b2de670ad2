// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether the threads of other processes have anything left to do, according to /proc.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::process {

class ThreadStates {
  public:
    void add(pid_t thread) {
        const std::string id = std::to_string(thread);
        const std::string path = "/proc/" + id + "/task/" + id + "/stat";
        stats_[thread] = UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    }
    void remove(pid_t thread) { stats_.erase(thread); }

    /// Looks twice, because a thread can wake one that was seen already, and then block itself.
    [[nodiscard]] bool all_blocked() const {
        const auto blocked = [](const auto& thread) { return is_blocked(thread.second); };
        return std::ranges::all_of(stats_, blocked) &&
               (stats_.size() < 2 || std::ranges::all_of(stats_, blocked));
    }

  private:
    static bool is_blocked(const UniqueFd& stat) {
        std::array<char, 1024> line{};
        const auto thread = parse_task_stat(reread(stat.get(), line)); // empty once it has gone
        return !thread || thread->state == 'S' || thread->state == 'Z';
    }

    std::map<pid_t, UniqueFd> stats_{};
};

} // namespace promtact::process
