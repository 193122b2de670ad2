// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether the threads of other processes have anything left to do, according to /proc.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <string_view>

#include <fcntl.h>
#include <unistd.h>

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
        std::array<char, 64> start{}; // "123 (name) S ...", with a name of at most 15 bytes
        const ssize_t got = ::pread(stat.get(), start.data(), start.size(), 0);
        if (got <= 0) return true; // it has gone
        const std::string_view line(start.data(), static_cast<std::size_t>(got));
        const char state = line[line.rfind(')') + 2];
        return state == 'S' || state == 'Z';
    }

    std::map<pid_t, UniqueFd> stats_{};
};

} // namespace promtact::process
