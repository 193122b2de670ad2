// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <numeric>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {
namespace {

void add_to(Split& sum, const Split& more) {
    for (const Wait wait : waits)
        sum[wait] += more[wait];
}

// A job that starts one process after another is one user. A new user replaces the least.
void add_user(std::vector<DiskUser>& users, DiskUser user) {
    const auto known = std::ranges::find_if(users, [&](const DiskUser& one) {
        return one.command == user.command && one.cgroup == user.cgroup;
    });
    if (known != users.end()) {
        user.delay_ns += known->delay_ns;
        user.bytes += known->bytes;
        users.erase(known);
    }
    if (users.size() == Ledger::kept_max) users.pop_back();
    const auto less = [&](const DiskUser& one) { return one.delay_ns < user.delay_ns; };
    users.insert(std::ranges::find_if(users, less), user);
}

void add_hang(HangGroup& group, const Stall& stall, std::uint64_t ns) {
    if (stall.at_ns >= group.end_ns) ++group.count;
    group.end_ns = std::max(group.end_ns, stall.at_ns + stall.took_ns);
    if (ns <= group.longest_ns) return;
    group.longest_ns = ns;
    group.main_wait = stall.main_wait();
}

} // namespace

std::uint64_t total(const Split& split) {
    return std::accumulate(split.begin(), split.end(), std::uint64_t{0});
}

std::uint64_t scaled(std::uint64_t value, std::uint64_t part, std::uint64_t whole) {
    return whole == 0 ? 0 : static_cast<std::uint64_t>(__uint128_t{value} * part / whole);
}

Wait Stall::main_wait() const {
    Wait largest = unexplained;
    for (const Wait wait : waits)
        if (wait != device && split[wait] > split[largest]) largest = wait;
    const bool tipped = split[device] < slow_ns && split[largest] >= took_ns / 4;
    return split[device] > split[largest] && !tipped ? device : largest;
}

std::optional<Hang> Stall::hang(std::uint64_t limit_ns) const {
    PROMTACT_ASSERT(limit_ns > 0);
    if (call == Call::estimate) return std::nullopt;
    for (const Wait wait : hang_waits) {
        if (wait == stopped && owner && owner->visitor) continue;
        const std::uint64_t ns = wait == device ? stuck_ns : split[wait];
        if (ns >= limit_ns) return Hang{wait, ns};
    }
    const Wait wait = main_wait();
    if ((wait != absent && wait != unexplained) || split[wait] < limit_ns) return std::nullopt;
    return Hang{wait, split[wait]};
}

void Timeline::extend_to(std::uint64_t ns) {
    for (; ns / interval_ns >= intervals_max; interval_ns *= 2) {
        std::vector<Split> merged((intervals.size() + 1) / 2);
        for (std::size_t at = 0; at < intervals.size(); ++at)
            add_to(merged[at / 2], intervals[at]);
        intervals = std::move(merged);
    }
    intervals.resize(std::max(intervals.size(), ns / interval_ns + 1));
    PROMTACT_ASSERT(intervals.size() <= intervals_max);
}

void Timeline::add(const Stall& stall) {
    const std::uint64_t end = stall.at_ns + stall.took_ns;
    extend_to(end);
    for (std::uint64_t from = stall.at_ns; from < end;) {
        const std::uint64_t at = from / interval_ns;
        const std::uint64_t to = std::min(end, (at + 1) * interval_ns);
        for (const Wait wait : waits)
            intervals[at][wait] += scaled(stall.split[wait], to - from, stall.took_ns);
        from = to;
    }
}

Split Coverage::add(const Stall& stall, std::uint64_t window_ns) {
    const std::uint64_t slot_ns = window_ns / window_slots;
    PROMTACT_ASSERT(slot_ns > 0);
    const auto back = [](std::uint64_t at, std::uint64_t by) { return at - std::min(at, by); };
    const std::uint64_t to = (stall.at_ns + stall.took_ns) / slot_ns;
    for (end_ = std::max(end_, back(to, slots_.size())); end_ < to; ++end_)
        slots_[end_ % slots_.size()].reset();
    const std::uint64_t oldest = back(end_, slots_.size());
    const Wait wait = stall.main_wait();
    for (std::uint64_t at = std::max(oldest, stall.at_ns / slot_ns); at < to; ++at) {
        std::optional<Wait>& slot = slots_[at % slots_.size()];
        const bool foreign = slot && !is_own(*slot);
        if (!foreign && !is_own(wait)) foreign_ns_ += slot_ns;
        if (!foreign || (slot == unexplained && !is_own(wait))) slot = wait;
    }
    Split window{};
    for (std::uint64_t at = std::max(oldest, back(to, window_slots)); at < to; ++at)
        if (const std::optional<Wait> slot = slots_[at % slots_.size()]) window[*slot] += slot_ns;
    return window;
}

void Ledger::add_sync(Call call, std::uint64_t took_ns) {
    SyncTimes& times = syncs[static_cast<std::size_t>(call)];
    times.latency.record(took_ns);
    times.sum_ns += took_ns;
    for (std::size_t at = 0; at < SyncTimes::bounds; ++at)
        if (took_ns <= SyncTimes::bound_ns(at)) ++times.at_most[at];
}

void Ledger::add_stall(const Stall& stall) {
    PROMTACT_ASSERT(stall.took_ns > 0);
    StallGroup& group = groups[stall.main_wait()];
    ++group.count;
    add_to(group.split, stall.split);
    if (stall.took_ns > group.longest.took_ns) group.longest = stall;
    if (!stall.user.command.empty()) add_user(users, stall.user);
    const auto shorter = [&](const Stall& one) { return one.took_ns < stall.took_ns; };
    longest.insert(std::ranges::find_if(longest, shorter), stall);
    if (longest.size() > kept_max) longest.pop_back();
    timeline.add(stall);
    if (stall.call == Call::estimate) return;
    if (const auto hang = stall.hang(limits.hang_ns)) add_hang(hangs[hang->wait], stall, hang->ns);
    if (stall.call <= Call::pause && !is_own(stall.main_wait())) ++slow_calls;
    const Split window = coverage.add(stall, limits.timeout_ns);
    if (total(window) > total(most_crowded)) most_crowded = window;
    if (stall.took_ns >= limits.stall_ns(stall.main_wait()) || total(window) >= limits.crowded_ns())
        ++group.outages;
}

std::uint64_t Ledger::sync_count() const {
    std::uint64_t count = 0;
    for (const SyncTimes& times : syncs)
        count += times.latency.count();
    return count;
}

std::uint64_t Ledger::stall_count() const {
    std::uint64_t count = 0;
    for (const StallGroup& group : groups)
        count += group.count;
    return count;
}

Split Ledger::stalled() const {
    Split sum{};
    for (const StallGroup& group : groups)
        add_to(sum, group.split);
    return sum;
}

} // namespace promtact::gates::stalls
