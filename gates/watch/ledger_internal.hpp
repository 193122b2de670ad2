// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stalls, and their totals in bounded memory. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/histogram.hpp>

namespace promtact::gates::stalls {

inline constexpr std::uint64_t second_ns = 1'000'000'000;

/// What a call waited for, in the order of promtact_wait.
enum Wait : std::uint8_t {
    device,
    neighbour,
    own_io,
    discard,
    file_system,
    frozen,
    io_limit,
    cpu,
    cpu_quota,
    stopped,
    memory,
    reads,
    output,
    absent,
    unexplained,
};
inline constexpr std::array waits{device, neighbour, own_io, discard,   file_system,
                                  frozen, io_limit,  cpu,    cpu_quota, stopped,
                                  memory, reads,     output, absent,    unexplained};
/// True for a wait that a healthy server's background work causes too.
constexpr bool is_own(Wait wait) {
    return wait == own_io || wait == reads;
}
/// Units: nanoseconds, by Wait.
using Split = std::array<std::uint64_t, waits.size()>;
std::uint64_t total(const Split& split);

/// In the order of promtact_call. `estimate` is an interval of statistics.
enum class Call : std::uint8_t {
    estimate,
    fsync,
    fdatasync,
    sync_write,
    msync,
    syncfs,
    ring,
    write,
    file_range,
    pause,
    read,
    async_write,
    metadata,
    output,
    page_fault,
    other,
};
inline constexpr std::array call_names{
    "estimate",   "fsync", "fdatasync", "sync_write",  "msync",    "syncfs", "io_uring",   "write",
    "file_range", "pause", "read",      "async_write", "metadata", "output", "page_fault", "other"};
inline constexpr std::array sync_calls{
    Call::fsync, Call::fdatasync, Call::sync_write, Call::msync, Call::syncfs};
inline std::string name_of(Call call) {
    return call_names[static_cast<std::size_t>(call)];
}

/// Another process on the same disk.
struct DiskUser {
    std::string command{};
    std::string cgroup{};
    std::uint32_t pid = 0;
    std::uint64_t delay_ns = 0; // that it caused
    std::uint64_t bytes = 0;    // of all other processes meanwhile
};

/// The process of a thread that was stopped.
struct ThreadOwner {
    DiskUser process{};
    bool visitor = false; // a command that only shares the server's cgroup, as after `docker exec`
};

/// A long wait without progress. A backup makes a disk busy, but a busy disk completes requests.
/// With `unexplained`, as on NFS, nothing shows whether there was progress.
struct Hang {
    Wait wait = unexplained;
    std::uint64_t ns = 0;
};
/// The waits of the certain hangs of a server that has a process.
inline constexpr std::array hang_waits{stopped, device, frozen};

/// A slow call, or waits in close succession. All its texts are printable.
struct Stall {
    Call call = Call::fsync;
    std::uint64_t at_ns = 0; // since the watch began
    std::uint64_t took_ns = 0;
    Split split{};
    bool main_thread = false;
    std::string file{};
    std::string disk{};
    DiskUser user{};
    std::string statistics{}; // behind an estimate
    bool unfinished = false;
    std::uint64_t slow_ns = 0;  // the limit that made it a stall
    std::uint64_t stuck_ns = 0; // its longest part in which the disk completed none of its requests
    std::optional<ThreadOwner> owner{};

    /// The largest part. But a device that kept the limit yields to a part of a quarter or more.
    [[nodiscard]] Wait main_wait() const;
    /// Its hang of at least this length, if any.
    [[nodiscard]] std::optional<Hang> hang(std::uint64_t limit_ns) const;
};

/// The hangs that have one wait.
struct HangGroup {
    std::uint64_t count = 0; // those that overlap, as in several threads, count once
    std::uint64_t end_ns = 0;
    std::uint64_t longest_ns = 0;
    Wait main_wait = unexplained; // of the stall with the longest
};

/// The stalls that have one main wait.
struct StallGroup {
    std::uint64_t count = 0;
    Split split{};
    Stall longest{};
    std::uint64_t outages = 0; // those that were too long, alone or with the stalls before them
};

/// Stalled time by interval. The intervals double in length to keep their number bounded.
struct Timeline {
    static constexpr std::size_t intervals_max = 160;
    std::uint64_t interval_ns = second_ns / 4;
    std::vector<Split> intervals{};

    void extend_to(std::uint64_t ns);
    void add(const Stall& stall);
};

/// The syncs of one kind.
struct SyncTimes {
    static constexpr std::size_t bounds = 17;
    /// 125 µs to 8.192 s, which includes the buckets of etcd's WAL histogram.
    static constexpr std::uint64_t bound_ns(std::size_t at) { return 125'000ULL << at; }
    Histogram latency{};
    std::uint64_t sum_ns = 0;
    std::array<std::uint64_t, bounds> at_most{};
};

/// When at least one thread was stalled, to a thousandth of a window.
class Coverage {
  public:
    /// Returns the stalled time, by main wait, in the window that ends with this stall.
    /// Requires: the same window each time
    Split add(const Stall& stall, std::uint64_t window_ns);
    /// The total, without the server's own I/O. A stall counts for at most 4 windows.
    [[nodiscard]] std::uint64_t foreign_ns() const { return foreign_ns_; }

  private:
    static constexpr std::uint64_t window_slots = 1000;
    // A ring, longer than a window because stalls do not arrive quite in order.
    std::array<std::optional<Wait>, 4 * window_slots> slots_{};
    std::uint64_t end_ = 0; // of the newest slot
    std::uint64_t foreign_ns_ = 0;
};

/// What stalls may not reach.
struct Limits {
    std::uint64_t timeout_ns = second_ns; // of an election
    std::uint64_t hang_ns = timeout_ns;

    [[nodiscard]] std::uint64_t stall_ns(Wait wait) const {
        return is_own(wait) ? crowded_ns() : timeout_ns / 4;
    }
    /// Of any one timeout.
    [[nodiscard]] std::uint64_t crowded_ns() const { return timeout_ns / 4 * 3; }
    /// A busy server's threads often wait for 10 ms. Below this, a request would have to pass
    /// through 20 waiting threads to take a whole timeout.
    [[nodiscard]] std::uint64_t slow_wait_ns() const { return timeout_ns / 20; }
};

struct Ledger {
    static constexpr std::size_t kept_max = 20;
    Limits limits{};
    std::array<SyncTimes, static_cast<std::size_t>(Call::ring) + 1> syncs{};
    std::array<StallGroup, waits.size()> groups{};
    std::array<HangGroup, waits.size()> hangs{};
    std::vector<DiskUser> users{}; // by delay, descending
    std::vector<Stall> longest{};  // descending
    Timeline timeline{};
    Coverage coverage{};
    Split most_crowded{};         // the stalled time in one timeout
    std::uint64_t slow_calls = 0; // syncs, writes and pauses, unless behind own I/O

    void add_sync(Call call, std::uint64_t took_ns);
    void add_stall(const Stall& stall);
    [[nodiscard]] const SyncTimes& of(Call call) const {
        return syncs[static_cast<std::size_t>(call)];
    }
    [[nodiscard]] std::uint64_t sync_count() const;
    [[nodiscard]] std::uint64_t stall_count() const;
    [[nodiscard]] Split stalled() const;
};

/// value * part / whole, without overflow; 0 if whole is.
std::uint64_t scaled(std::uint64_t value, std::uint64_t part, std::uint64_t whole);

} // namespace promtact::gates::stalls
