// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a server did while its probe got no answer. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {

/// A thread's totals since it started.
struct ThreadTimes {
    std::string name{};
    std::uint64_t ran_ns = 0;
    std::uint64_t runnable_ns = 0;
    bool blocked = false; // now stopped, or in an uninterruptible sleep
};
/// By thread id.
using Threads = std::map<std::uint32_t, ThreadTimes>;

enum class Doing : std::uint8_t { waiting_for_host, computing, sleeping, restarting, unknown };
inline constexpr std::array doing_names{
    "waiting_for_host", "computing", "sleeping", "restarting", "unknown"};

struct Explanation {
    Doing doing = Doing::unknown;
    Wait wait = unexplained; // for the host
    std::uint64_t host_percent = 0;
    std::uint64_t computing_percent = 0;
    std::uint32_t thread = 0; // that computed most
    std::string thread_name{};
    bool host_cleared = false;
};

/// The evidence from one point in time on, in bounded memory.
class Activity {
  public:
    explicit Activity(std::uint64_t from_ns = 0) : from_ns_(from_ns) {}

    /// Counts the part of the stall between the start and `to_ns`.
    void add(const Stall& stall, std::uint64_t to_ns);
    void sample(Threads threads, std::uint64_t now_ns);
    /// Unless `traced`, only the samples show waits for the host.
    [[nodiscard]] Explanation explain(std::uint64_t to_ns, bool traced) const;

    [[nodiscard]] std::uint64_t from_ns() const { return from_ns_; }
    [[nodiscard]] std::uint64_t sampled_at_ns() const { return sampled_at_ns_; }

  private:
    std::uint64_t from_ns_;
    std::map<std::uint64_t, std::uint64_t> spans_{}; // the latest with a stall, by their end
    std::uint64_t stalled_ns_ = 0;                   // in which at least one thread was
    Split by_wait_{};
    Threads threads_{};
    Threads busiest_{}; // their time in the intervals in which they were
    std::uint64_t sampled_at_ns_ = 0;
    std::uint64_t sampled_ns_ = 0;
    std::uint64_t ran_ns_ = 0;
    std::uint64_t runnable_ns_ = 0;
    std::uint64_t blocked_ns_ = 0;
};

} // namespace promtact::gates::stalls
