// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <system_error>

#include "heartbeats_internal.hpp"

namespace promtact::gates::peer_network {

std::uint64_t longest_outage_ns(std::span<const Probe> probes) {
    using std::chrono::nanoseconds;
    nanoseconds longest{};
    nanoseconds outage{};
    for (std::size_t i = 0; i < probes.size(); ++i) {
        if (probes[i].round_trip_ns) continue;
        if (i == 0 || probes[i - 1].round_trip_ns) {
            outage = heartbeat_interval;
        } else {
            PROMTACT_ASSERT(probes[i].sent >= probes[i - 1].sent);
            outage +=
                std::min<nanoseconds>(probes[i].sent - probes[i - 1].sent, 10 * heartbeat_interval);
        }
        longest = std::max(longest, outage);
    }
    return static_cast<std::uint64_t>(longest.count());
}

Result<std::unique_ptr<Heartbeats>> Heartbeats::start(const peer::Session& beside) {
    PROMTACT_TRY_ASSIGN(peer::Session session, beside.sibling());
    auto self = std::make_unique<Heartbeats>(std::move(session));
    PROMTACT_TRY_ASSIGN(Prober prober, Prober::open(self->session_));
    self->prober_.emplace(std::move(prober));
    try {
        self->thread_ = std::thread(&Heartbeats::run, self.get());
    } catch (const std::system_error& error) {
        return Error{Errc::denied, error.code().value(), "start a thread"};
    }
    return self;
}

void Heartbeats::run() {
    while (!stopping_)
        prober_->wait(prober_->probes()[prober_->send()].sent + heartbeat_interval);
}

void Heartbeats::stop() {
    stopping_ = true;
    if (thread_.joinable()) thread_.join();
}

void Heartbeats::finish(Path& path) {
    PROMTACT_ASSERT(thread_.joinable());
    stop();
    const bool ended = prober_->drain(heartbeat_interval);
    // The probes after the newest echo may be in flight still.
    const std::size_t settled = prober_->probes().size() - (ended ? prober_->in_flight() : 0);
    path.outage_ns = longest_outage_ns(std::span(prober_->probes()).first(settled));
    for (const Probe& probe : prober_->probes())
        path.slowest_ns = std::max(path.slowest_ns, probe.round_trip_ns.value_or(0));
}

} // namespace promtact::gates::peer_network
