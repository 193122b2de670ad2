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
};

/// The summary in each format.
struct WatchReport {
    int exit_code = 0;
    std::string text{};
    std::string json{};
    std::string html{};
};

/// Writes no file. Errors, all before it starts: no such server; a bad or busy metrics address
Result<WatchReport> watch_server(const WatchOptions& options);

} // namespace promtact::gates
