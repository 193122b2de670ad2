// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Collects the stalls of one process: from the kernel's tracer, or else from statistics.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <promtact/ebpf/sync_tracer.hpp>

#include "rules_internal.hpp"
#include "statistics_internal.hpp"

namespace promtact::gates::stalls {

/// Used by one thread.
class Observer {
  public:
    struct Options {
        ebpf::SyncTracer::Options tracer{};
        std::vector<BlockDeviceFacts> devices{}; // that the process is known to write to
        std::string not_traced{};                // a reason not to try the tracer
        std::function<void(const Stall&)> on_stall{};
    };
    explicit Observer(Options options);

    /// Takes in what happened since the last call. Never waits.
    void poll();
    /// The caller has just woken this late. A stall that spans that time may be a pause of the
    /// whole machine, so the device is not blamed for it.
    void overslept(std::uint64_t ns);
    /// Reads the cgroup's limits, which is possible only while the process lives.
    void read_limits();
    /// Records that the process has ended, and how.
    void note_end();
    /// The last poll(). A slow call that is still in progress counts too.
    void finish();

    /// The oldest call in progress, if it is slow.
    [[nodiscard]] std::optional<Stall> unfinished();
    [[nodiscard]] ebpf::SyncTracer::Missed missed() const;
    [[nodiscard]] const Ledger& ledger() const { return ledger_; }
    [[nodiscard]] const Circumstances& known() const { return known_; }

  private:
    Result<void> start_tracer();
    void add_disks_below(const BlockDeviceFacts& top);
    std::string disk_name(std::uint32_t kernel_number);
    Stall stall_of(const promtact_timed_call& call);
    void add(const Stall& stall);
    void sample();

    Options options_;
    std::optional<ebpf::SyncTracer> tracer_{};
    std::vector<BlockDeviceFacts> disks_{};
    Statistics sampled_{};
    Ledger ledger_{};
    Circumstances known_{};
    std::uint64_t began_ns_ = 0;
    std::uint64_t absent_from_ns_ = 0;
    std::uint64_t absent_ns_ = 0;
};

} // namespace promtact::gates::stalls
