// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact gates watch`: why a running server stalls. See docs/hosts/watch.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates {

/// The callbacks must be set. They run in the calling thread.
struct WatchOptions {
    std::uint32_t pid = 0; // exactly one of these three selects the server
    std::string unit{};
    std::string cgroup{};
    Profile profile{};
    std::chrono::nanoseconds duration{}; // 0: until interrupted, or the process ends
    std::chrono::nanoseconds slow{};
    std::string metrics_address{}; // empty: none
    std::function<bool()> interrupted{};
    std::function<void(const std::string& line)> on_stall{};
    std::function<void(const std::string& line)> on_notice{};
    std::string probe{};                       // a shell command or an http:// URL; empty: none
    std::string probe_user{};                  // empty: the server's if the caller is root
    std::chrono::nanoseconds probe_timeout{};  // 0: the profile's election timeout
    std::chrono::nanoseconds probe_interval{}; // 0: half of the timeout
};

/// The summary in each format.
struct WatchReport {
    int exit_code = 0;
    std::string text{};
    std::string json{};
    std::string html{};
};

/// Writes no file. With a probe it forks, so call it before starting any thread.
/// Errors, all at its start: no such server; a bad or busy metrics address; a probe that cannot run
Result<WatchReport> watch_server(const WatchOptions& options);

} // namespace promtact::gates
