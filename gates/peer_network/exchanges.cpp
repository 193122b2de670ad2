// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include "body_internal.hpp"
#include "exchanges_internal.hpp"
#include "prober_internal.hpp"

namespace promtact::gates::peer_network {
namespace exchanges {
namespace {

using peer::now;
using peer::Time;

// A loss blocks its connection for 200 ms, so one connection would give too small a sample.
constexpr std::size_t lanes_max = 4;
constexpr std::size_t connects_max = 20;
constexpr std::chrono::milliseconds interval{4};
// Just under Linux's shortest retransmission timeout. A reply that the peer had to send again
// shows in no counter of this host.
constexpr std::uint64_t late_ns = 180'000'000;

// One connection, with at most one request in flight.
struct Lane {
    peer::Session session;
    Time sent{};
    bool waiting = false;
    std::uint32_t retransmitted = 0; // before that request

    Result<void> send() {
        PROMTACT_ASSERT(!waiting);
        PROMTACT_TRY_ASSIGN(const tcp_info counters, tcp_counters(session));
        retransmitted = counters.tcpi_total_retrans;
        sent = now();
        waiting = true;
        return session.send(peer::Kind::status, {});
    }

    Result<void> collect(std::uint64_t usual_ns, TcpMeasurement& tcp) {
        PROMTACT_ASSERT(waiting);
        const bool overdue = now() >= sent + silence_max;
        PROMTACT_TRY_ASSIGN(const auto reply, session.receive(now()));
        if (!reply && !overdue) return {};
        const std::uint64_t ns = ns_since(sent);
        PROMTACT_TRY_ASSIGN(const tcp_info counters, tcp_counters(session));
        const bool resent = counters.tcpi_total_retrans != retransmitted;
        waiting = false;
        tcp.exchange_ns.record(ns);
        if (resent || ns >= usual_ns + late_ns) ++tcp.delayed;
        if (resent) tcp.stall_ns = std::max(tcp.stall_ns, ns);
        if (!reply) return session.failure("a TCP exchange got no reply");
        return {};
    }
};

Result<std::vector<Lane>> connect(peer::Session& session, const Plan& plan, TcpMeasurement& tcp) {
    std::vector<Lane> lanes;
    const Time end = now() + plan.transfer / 3;
    for (std::size_t i = 0; i < connects_max && (i < lanes_max || now() < end); ++i) {
        const Time start = now();
        Result<peer::Session> opened = session.sibling();
        if (!opened) {
            // A listener that is full or has ended is no fault of the path.
            const int code = opened.error().sys_errno;
            const bool blocked = code == ECONNREFUSED || code == ETIMEDOUT || code == EHOSTUNREACH;
            if (blocked && session.call(peer::Kind::status)) ++tcp.failed_connects;
            return std::move(opened).error();
        }
        tcp.connect_ns.record(ns_since(start));
        if (lanes.size() < lanes_max) lanes.push_back({std::move(*opened)});
    }
    return lanes;
}

Result<void> exchange(std::vector<Lane>& lanes, const Plan& plan, Path& path) {
    const std::uint64_t usual_ns = path.idle_ns.p90();
    const Time end = now() + plan.transfer;
    std::uint64_t left = plan.probes * 2 / 3;
    std::vector<pollfd> polled;
    while (left > 0 || !polled.empty()) {
        static_cast<void>(peer::wait_until(polled, now() + interval / 4));
        polled.clear();
        for (Lane& lane : lanes) {
            if (lane.waiting) PROMTACT_TRY(lane.collect(usual_ns, path.tcp));
            if (!lane.waiting && left > 0 && now() >= lane.sent + interval) {
                PROMTACT_TRY(lane.send());
                --left;
            }
            if (lane.waiting) polled.push_back({lane.session.fd(), POLLIN, 0});
        }
        if (now() >= end) left = 0;
    }
    return {};
}

} // namespace
} // namespace exchanges

Result<tcp_info> tcp_counters(const peer::Session& session) {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (::getsockopt(session.fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return session.failure("read TCP_INFO", errno);
    return info;
}

Result<void> measure_exchanges(peer::Session& session, const Plan& plan, Path& path) {
    PROMTACT_ASSERT(path.idle_ns.count() > 0);
    PROMTACT_TRY_ASSIGN(auto lanes, exchanges::connect(session, plan, path.tcp));
    return exchanges::exchange(lanes, plan, path);
}

} // namespace promtact::gates::peer_network
