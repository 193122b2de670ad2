// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs the probe, one at a time, in a process of its own. A busy watch therefore does not distort
// its times, and a probe that cannot be killed does not block the watch. Only numbers come back,
// so neither its text nor its output can reach a report.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/base/unique_fd.hpp>
#include <promtact/watch/watch.hpp>

#include "outages_internal.hpp"

namespace promtact::gates::stalls {

/// Used by one thread. The process and all that it started end with this object, or with the watch.
class Prober {
  public:
    Prober() = default;
    ~Prober();
    Prober(const Prober&) = delete;
    Prober& operator=(const Prober&) = delete;

    /// Starts the process, which waits for begin(). Errors: a bad URL or user; those of fork
    Result<void> start(const WatchOptions& options, std::uint32_t server);
    /// The times of all events count from `origin_ns` on the monotonic clock.
    void begin(std::uint64_t origin_ns);
    /// Those since the last call. Never waits.
    std::vector<ProbeEvent> events();

    [[nodiscard]] bool started() const { return pid_ > 0; }
    /// True once events() has found the process gone.
    [[nodiscard]] bool lost() const { return lost_; }
    /// True for the process, and for those of a probe.
    [[nodiscard]] bool owns(std::uint32_t pid) const;
    [[nodiscard]] const ProbeTimes& times() const { return times_; }
    [[nodiscard]] const std::string& user() const { return user_; }

  private:
    int pid_ = 0;
    UniqueFd channel_{};
    ProbeTimes times_{};
    std::string user_{};
    bool lost_ = false;
};

} // namespace promtact::gates::stalls
