// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A server that gets no CPU is not stuck, so the time limits leave out its wait for one.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>

#include <promtact/netns/fabric.hpp>

namespace promtact::chaos {

struct ThreadTimes {
    std::string process{};
    std::chrono::nanoseconds ran{};
    std::chrono::nanoseconds queued{};
    std::string cgroup{};        // if a `cpu` fault may limit it
    std::uint64_t throttled = 0; // the periods in which that has happened
};
using CpuSample = std::map<std::string, ThreadTimes>; // by thread id

/// The longest time that one process queued between two samples, `wall` apart. The CPU time of all
/// processes is never excused, or spinning threads would hide a livelock by delaying each other.
/// Nor is the wait of a node that a `cpu` fault has throttled meanwhile.
std::chrono::nanoseconds
delay_between(const CpuSample& before, const CpuSample& after, std::chrono::nanoseconds wall);

/// Measures one wait, over the fabric's nodes and clients. Without schedstat it finds no delay.
class CpuDelay {
  public:
    static constexpr const char* overload =
        "the host is overloaded: the cluster queued for a CPU for 2m while the run waited for ";

    explicit CpuDelay(const netns::Fabric& fabric) : fabric_(&fabric) {}

    /// The delay since the last call. It reads /proc at most every 500 ms.
    std::chrono::nanoseconds take();
    /// The same for a time limit. A server's own timeouts run on while it queues, so a period that
    /// it mostly spent queueing may allow no progress at all, and is lost as a whole.
    std::chrono::nanoseconds take_lost();
    [[nodiscard]] bool overloaded() const { return total_ >= std::chrono::minutes(2); }
    [[nodiscard]] std::chrono::steady_clock::time_point sampled() const { return sampled_; }
    /// Begins another wait.
    void reset() { *this = CpuDelay(*fabric_); }

  private:
    const netns::Fabric* fabric_;
    std::chrono::steady_clock::time_point sampled_ = std::chrono::steady_clock::now();
    std::optional<CpuSample> last_{};
    std::chrono::nanoseconds total_{};
};

} // namespace promtact::chaos
