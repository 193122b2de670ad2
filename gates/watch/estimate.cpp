// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/gates/format.hpp>

#include "statistics_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::uint64_t bulk_request_bytes = 64 << 10;

std::uint64_t grown(std::uint64_t before, std::uint64_t after) {
    return after - std::min(before, after);
}

// The difference of two readings.
class Interval {
  public:
    Interval(const Statistics& before, const Statistics& after)
        : before_(before), after_(after), length_ns_(after.at_ns - before.at_ns) {}

    [[nodiscard]] std::optional<Stall> of_cpu() const {
        const std::uint64_t throttled = grown(before_.throttled_ns, after_.throttled_ns);
        if (throttled > length_ns_ / 10)
            return stall(cpu_quota, throttled, "the cgroup was throttled for " + share(throttled));
        std::uint64_t waited = 0;
        for (const auto& [thread, ns] : after_.cpu_wait_ns) {
            const auto earlier = before_.cpu_wait_ns.find(thread);
            if (earlier != before_.cpu_wait_ns.end())
                waited = std::max(waited, grown(earlier->second, ns));
        }
        if (waited <= length_ns_ / 4) return std::nullopt;
        return stall(cpu, waited, "a thread waited for a CPU for " + share(waited));
    }

    [[nodiscard]] std::optional<Stall> of_disk(std::size_t at, std::uint64_t slow_ns) const {
        const DiskCounters& disk = after_.disks[at];
        const auto more = [&](std::uint64_t DiskCounters::*field) {
            return grown(before_.disks[at].*field, disk.*field);
        };
        const auto reaches = [&](std::uint64_t DiskCounters::*field, std::uint64_t limit) {
            return limit > 0 && per_second(more(field)) >= limit - limit / 4;
        };
        const std::uint64_t busy = std::min(length_ns_, more(&DiskCounters::busy_ns));
        const std::uint64_t writes = more(&DiskCounters::writes);
        const std::uint64_t bytes = more(&DiskCounters::bytes);
        const std::uint64_t mean_ns = scaled(1, more(&DiskCounters::write_ns), writes);
        const std::string text = disk.name + " was busy for " + share(busy) + ", with " +
                                 grouped(per_second(bytes) / 1'000'000) + " MB/s and " +
                                 grouped(per_second(writes)) + " writes/s of " +
                                 duration_text(mean_ns) + " each";
        if (busy < length_ns_ / 2 &&
            (reaches(&DiskCounters::writes, disk.limits.writes_per_second) ||
             reaches(&DiskCounters::written_bytes, disk.limits.bytes_per_second)))
            return stall(io_limit, length_ns_ - busy, text);
        // A sync is about 3 requests in a row.
        if (mean_ns <= slow_ns / 3 || busy == 0) return std::nullopt;
        if (more(&DiskCounters::discard_ns) > busy / 2) return stall(discard, busy, text);
        if (bytes < more(&DiskCounters::requests) * bulk_request_bytes)
            return stall(device, busy, text);
        if (!before_.own_bytes || !after_.own_bytes) return stall(unexplained, busy, text);
        const bool own = grown(*before_.own_bytes, *after_.own_bytes) >= bytes / 4;
        return stall(own ? own_io : neighbour, busy, text);
    }

    [[nodiscard]] std::optional<Stall> of_pressure() const {
        const std::uint64_t ns = grown(before_.io_pressure_ns, after_.io_pressure_ns);
        if (ns <= length_ns_ / 2) return std::nullopt;
        return stall(unexplained, ns, "tasks of this host waited for I/O for " + share(ns));
    }

  private:
    [[nodiscard]] std::uint64_t per_second(std::uint64_t count) const {
        return scaled(count, second_ns, length_ns_);
    }

    [[nodiscard]] std::string share(std::uint64_t ns) const {
        return duration_text(std::min(ns, length_ns_)) + " of " + duration_text(length_ns_);
    }

    [[nodiscard]] Stall stall(Wait wait, std::uint64_t ns, const std::string& text) const {
        Stall made{
            .call = Call::estimate,
            .at_ns = before_.at_ns,
            .took_ns = std::min(ns, length_ns_),
            .statistics = text};
        made.split[wait] = made.took_ns;
        return made;
    }

    const Statistics& before_;
    const Statistics& after_;
    std::uint64_t length_ns_;
};

} // namespace

std::optional<Stall>
estimate(const Statistics& before, const Statistics& after, std::uint64_t slow_ns) {
    PROMTACT_ASSERT(after.at_ns > before.at_ns);
    PROMTACT_ASSERT(after.disks.size() == before.disks.size());
    const Interval interval(before, after);
    std::optional<Stall> largest = interval.of_cpu();
    for (std::size_t at = 0; at < after.disks.size(); ++at) {
        const std::optional<Stall> one = interval.of_disk(at, slow_ns);
        if (one && (!largest || one->took_ns > largest->took_ns)) largest = one;
    }
    return largest || !after.disks.empty() ? largest : interval.of_pressure();
}

} // namespace promtact::gates::stalls
