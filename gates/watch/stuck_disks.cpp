// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/base/host/block_counters.hpp>

#include "stuck_disks_internal.hpp"

namespace promtact::gates::stalls {

void StuckDisks::poll(const std::string& disk, std::uint64_t now_ns) {
    const BlockCounters counted = read_block_counters(disk).value_or({});
    const std::uint64_t completed = counted.completed();
    Disk& known = disks_[disk];
    if (counted.in_flight == 0) {
        known.busy_since_ns.reset();
    } else if (!known.busy_since_ns || completed != known.completed) {
        known.busy_since_ns = now_ns;
    } else {
        if (known.stuck.empty() || known.stuck.back().from_ns != *known.busy_since_ns)
            known.stuck.push_back({.from_ns = *known.busy_since_ns});
        known.stuck.back().to_ns = now_ns;
        if (known.stuck.size() > periods_max) known.stuck.pop_front();
    }
    known.completed = completed;
}

void StuckDisks::explain(Stall& stall) const {
    const auto disk = disks_.find(stall.disk);
    if (disk == disks_.end()) return;
    std::uint64_t stuck = 0;
    for (const Period& period : disk->second.stuck) {
        const std::uint64_t to = std::min(stall.at_ns + stall.took_ns, period.to_ns);
        const std::uint64_t shared = to - std::min(to, std::max(stall.at_ns, period.from_ns));
        stuck += shared;
        stall.stuck_ns = std::max(stall.stuck_ns, shared);
    }
    PROMTACT_ASSERT(stuck <= stall.took_ns);
    const std::uint64_t explained = total(stall.split) - stall.split[unexplained];
    const std::uint64_t ns = std::min(stall.split[unexplained], stuck - std::min(stuck, explained));
    stall.split[unexplained] -= ns;
    stall.split[device] += ns;
}

std::optional<Stall> StuckDisks::initial() const {
    Stall longest{.call = Call::other};
    for (const auto& [name, disk] : disks_) {
        if (disk.stuck.empty()) continue;
        const Period& last = disk.stuck.back();
        if (last.from_ns > 0 || last.to_ns <= longest.took_ns) continue;
        longest.took_ns = longest.stuck_ns = longest.split[device] = last.to_ns;
        longest.disk = name;
        longest.unfinished = disk.busy_since_ns == 0;
    }
    return longest.took_ns > 0 ? std::optional(longest) : std::nullopt;
}

std::optional<Stall> StuckDisks::current() const {
    Stall longest{.call = Call::other};
    for (const auto& [name, disk] : disks_) {
        if (disk.stuck.empty() || disk.stuck.back().from_ns != disk.busy_since_ns) continue;
        const Period& last = disk.stuck.back();
        if (last.to_ns - last.from_ns <= longest.took_ns) continue;
        longest.at_ns = last.from_ns;
        longest.took_ns = longest.stuck_ns = longest.split[device] = last.to_ns - last.from_ns;
        longest.disk = name;
        longest.statistics = name + " had requests and completed none";
    }
    return longest.took_ns > 0 ? std::optional(longest) : std::nullopt;
}

} // namespace promtact::gates::stalls
