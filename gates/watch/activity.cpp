// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "activity_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::size_t remembered_max = 4096;
// What takes half of an outage explains it. Waits of under a quarter are those of any busy server.
constexpr std::uint64_t explaining_percent = 50;
constexpr std::uint64_t harmless_percent = 25;

std::uint64_t percent_of(std::uint64_t part, std::uint64_t whole) {
    return scaled(100, std::min(part, whole), whole);
}

} // namespace

void Activity::add(const Stall& stall, std::uint64_t to_ns) {
    std::uint64_t from = std::max(from_ns_, stall.at_ns);
    std::uint64_t to = std::min(to_ns, stall.at_ns + stall.took_ns);
    if (from >= to) return;
    by_wait_[stall.main_wait()] += to - from;
    for (auto span = spans_.lower_bound(from); span != spans_.end() && span->second <= to;
         span = spans_.erase(span)) {
        from = std::min(from, span->second);
        to = std::max(to, span->first);
        stalled_ns_ -= span->first - span->second;
    }
    spans_[to] = from;
    stalled_ns_ += to - from;
    if (spans_.size() > remembered_max) spans_.erase(spans_.begin());
}

// Each interval counts for its busiest thread. A sum over all threads would call a server with many
// idle ones busy, and the total of one thread would miss work that moves, as a goroutine does.
void Activity::sample(Threads threads, std::uint64_t now_ns) {
    PROMTACT_ASSERT(now_ns >= sampled_at_ns_);
    const std::uint64_t length = threads_.empty() ? 0 : now_ns - sampled_at_ns_;
    std::uint32_t busiest = 0;
    ThreadTimes most;
    bool blocked = false;
    for (const auto& [id, now] : threads) {
        // A thread that is new has done all of its work in this interval.
        const ThreadTimes& before = threads_[id];
        const std::uint64_t ran = now.ran_ns - std::min(now.ran_ns, before.ran_ns);
        const std::uint64_t runnable =
            now.runnable_ns - std::min(now.runnable_ns, before.runnable_ns);
        blocked = blocked || now.blocked;
        if (length == 0 || ran + runnable <= most.ran_ns + most.runnable_ns) continue;
        busiest = id;
        most = {now.name, ran, runnable};
    }
    if (busiest != 0 && (busiest_.size() < remembered_max || busiest_.contains(busiest))) {
        busiest_[busiest].name = most.name;
        busiest_[busiest].ran_ns += most.ran_ns;
    }
    sampled_ns_ += length;
    ran_ns_ += most.ran_ns;
    runnable_ns_ += most.runnable_ns;
    if (blocked) blocked_ns_ += length;
    threads_ = std::move(threads);
    sampled_at_ns_ = now_ns;
}

Explanation Activity::explain(std::uint64_t to_ns, bool traced) const {
    PROMTACT_ASSERT(to_ns >= from_ns_);
    const std::uint64_t stalled = percent_of(stalled_ns_, to_ns - from_ns_);
    const std::uint64_t runnable = percent_of(runnable_ns_, sampled_ns_);
    const std::uint64_t blocked = percent_of(blocked_ns_, sampled_ns_);
    Explanation made{
        .host_percent = std::max({stalled, runnable, blocked}),
        .computing_percent = percent_of(ran_ns_, sampled_ns_)};
    const bool active = made.computing_percent + runnable >= explaining_percent;
    if (stalled >= explaining_percent || (!traced && blocked >= explaining_percent)) {
        // Many threads may queue on a kernel lock behind the one whose wait is explained.
        Split explained = by_wait_;
        explained[unexplained] = std::min(explained[unexplained], stalled_ns_ / 4);
        made.doing = Doing::waiting_for_host;
        made.wait = Stall{.split = explained}.main_wait();
    } else if (active && runnable > made.computing_percent) {
        made.doing = Doing::waiting_for_host;
        made.wait = by_wait_[cpu_quota] > by_wait_[cpu] ? cpu_quota : cpu;
    } else if (sampled_ns_ > 0 && (active || blocked < explaining_percent)) {
        made.doing = active ? Doing::computing : Doing::sleeping;
        made.host_cleared = traced && made.host_percent < harmless_percent;
    }
    const auto most =
        std::ranges::max_element(busiest_, {}, [](const auto& one) { return one.second.ran_ns; });
    if (most != busiest_.end() && made.computing_percent >= harmless_percent) {
        made.thread = most->first;
        made.thread_name = most->second.name;
    }
    return made;
}

} // namespace promtact::gates::stalls
