// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stalls, and their totals in bounded memory. Pure.
#pragma once

#include <array>
#include <cstdint>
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
    unexplained,
};
inline constexpr std::array waits{device,   neighbour, own_io,    discard, file_system, frozen,
                                  io_limit, cpu,       cpu_quota, stopped, unexplained};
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
};
inline constexpr std::array call_names{"estimate", "fsync",    "fdatasync", "sync_write", "msync",
                                       "syncfs",   "io_uring", "write",     "file_range", "pause"};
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

/// A slow call. All its texts are printable.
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
    std::uint64_t slow_ns = 0; // the limit that made it a stall

    /// The largest part. But a device that kept the limit yields to a part of a quarter or more.
    [[nodiscard]] Wait main_wait() const;
};

/// The stalls that have one main wait.
struct StallGroup {
    std::uint64_t count = 0;
    Split split{};
    Stall longest{};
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

struct Ledger {
    static constexpr std::size_t kept_max = 20;
    std::array<SyncTimes, call_names.size()> syncs{};
    std::array<StallGroup, waits.size()> groups{};
    std::vector<DiskUser> users{}; // by delay, descending
    std::vector<Stall> longest{};  // descending
    Timeline timeline{};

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
