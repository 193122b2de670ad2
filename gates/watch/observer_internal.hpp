// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Collects the stalls of one server: from the kernel's tracer, or else from statistics.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <promtact/ebpf/sync_tracer.hpp>

#include "disk_layout_internal.hpp"
#include "rules_internal.hpp"
#include "statistics_internal.hpp"
#include "stuck_disks_internal.hpp"

namespace promtact::gates::stalls {

/// Used by one thread.
class Observer {
  public:
    struct Options {
        std::uint32_t pid = 0; // of the main process
        ebpf::SyncTracer::Options tracer{};
        Limits limits{};
        std::vector<BlockDeviceFacts> devices{}; // that the process is known to write to
        std::string not_traced{};                // a reason not to try the tracer
        std::function<void(const Stall&)> on_stall{};
        std::function<void(const Exit&)> on_crash{};
        std::function<std::optional<ThreadOwner>(std::uint32_t)> owner_of{}; // a thread, by its id
    };
    explicit Observer(Options options);

    /// Watches one more process. Returns its PID on the host; 0 if it is not traced.
    std::uint32_t adopt(std::uint32_t pid);
    /// Stops watching each process that is missing here twice in a row. Takes PIDs on the host.
    void keep_only(const std::set<std::uint32_t>& processes);
    /// Replaces the main process after note_end().
    void set_main(std::uint32_t pid, bool restarted);
    /// Until set_main(), the server is stalled because it has no process.
    void note_absence();

    /// Takes in what happened since the last call. Never waits.
    void poll();
    /// The caller has just woken this late. A stall that spans that time may be a pause of the
    /// whole machine, so the device is not blamed for it.
    void overslept(std::uint64_t ns);
    /// Reads the cgroup's limits, which is possible only while the process lives.
    void read_limits();
    /// Records that the main process has ended, and how. Requires: poll() since it did
    void note_end();
    /// The last poll(). A slow call that is still in progress counts too.
    void finish();

    /// The calls in progress that are slow.
    std::vector<Stall> open_stalls();
    /// The oldest call in progress, if it is slow.
    [[nodiscard]] std::optional<Stall> unfinished();
    [[nodiscard]] ebpf::SyncTracer::Missed missed() const;
    [[nodiscard]] const Ledger& ledger() const { return ledger_; }
    [[nodiscard]] const Circumstances& known() const { return known_; }
    /// The start of the watch on the monotonic clock.
    [[nodiscard]] std::uint64_t began_ns() const { return began_ns_; }

  private:
    // A call can span several pauses. Each takes at least 2 polls, so these cover about a minute.
    static constexpr std::size_t pauses_max = 256;

    struct Pause {
        std::uint64_t from_ns = 0; // of the monotonic clock
        std::uint64_t took_ns = 0;
    };

    Result<void> start_tracer();
    void add_disks_below(const BlockDeviceFacts& top);
    std::string disk_name(std::uint32_t kernel_number);
    [[nodiscard]] std::uint64_t paused_ns(const promtact_timed_call& call) const;
    std::optional<ThreadOwner> owner_of(std::uint32_t thread);
    Stall stall_of(const promtact_timed_call& call);
    Stall named(Stall stall);
    void add(const Stall& stall);
    void sample();
    void sample_hang();
    void drain(std::vector<Stall>& open);
    void note_exit(const promtact_exit& end);
    void poll_disks();
    std::optional<Stall> oldest_request();
    void explain_by_limits(std::vector<Stall>& open) const;
    [[nodiscard]] std::optional<Stall> absence() const;
    [[nodiscard]] std::optional<Stall> earlier_requests() const;

    Options options_;
    DiskLayout layout_;
    std::optional<ebpf::SyncTracer> tracer_{};
    std::vector<BlockDeviceFacts> disks_{};
    Statistics sampled_{};
    Ledger ledger_{};
    Circumstances known_{};
    std::uint64_t began_ns_ = 0;
    std::deque<Pause> pauses_{}; // in which the caller did not run; the latest is last
    StuckDisks stuck_{};
    bool earlier_requests_ended_ = false;
    std::uint32_t main_ = 0; // on the host
    int main_status_ = 0;
    std::uint32_t last_crashed_ = 0;
    std::set<std::uint32_t> missing_{};
    std::map<std::uint32_t, ThreadOwner> owners_{}; // of the threads that were seen stopped
    std::optional<std::uint64_t> absent_since_ns_{};
    std::optional<std::uint64_t> stopped_since_ns_{}; // only without the tracer
    std::optional<Stall> sampled_hang_{};             // the same; it is in progress
    ebpf::SyncTracer::Missed missed_{};               // beside what the tracer counts
};

} // namespace promtact::gates::stalls
