// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "detector_internal.hpp"

namespace promtact::subject {
namespace {

constexpr Millis silence{120};
constexpr Millis slow_round_trip{50};

std::uint64_t stamp_of(Millis time) {
    return static_cast<std::uint64_t>(time.count());
}

} // namespace

void Detector::on_ping(std::span<const std::byte> datagram, Millis now) {
    const auto frame = wire::parse_frame(datagram);
    if (!frame || !*frame) return;
    Peer said;
    raft::NodeId from = 0;
    std::uint64_t echo = 0; // our last stamp, plus the time for which the peer has held it
    wire::Reader reader((*frame)->payload);
    reader(from, said.incarnation, said.stamp, echo, said.hears_us, said.hears_all);
    if (!reader.finish("ping") || !peers.contains(from)) return;
    Peer& peer = peers.at(from);
    const bool restarted = said.incarnation != peer.incarnation;
    if (std::pair(said.incarnation, said.stamp) <= std::pair(peer.incarnation, peer.stamp)) return;
    if (restarted || (said.hears_us && (peer.silent || !peer.hears_us))) {
        log_line("info: connecting to peer " + std::to_string(from));
        peer.link = Link::dial(peer.address, peer_port);
        peer.reset.reset();
    }
    if (peer.reset && Millis(echo) > peer.reset->onset) {
        bug_.notice(*peer.reset);
        peer.reset.reset();
    }
    peer.incarnation = said.incarnation;
    peer.stamp = said.stamp;
    peer.hears_us = said.hears_us;
    peer.hears_all = said.hears_all;
    peer.heard = now;
    peer.silent = false;
    peer.round_trip = echo == 0 ? Millis(0) : now - Millis(echo);
}

void Detector::on_tick(const UniqueFd& socket, Situation situation, Millis now, Millis late) {
    recent_[now - late] = situation;
    if (recent_.size() > 16) recent_.erase(recent_.begin());
    if (late > tick) bug_.notice({Fault::pause, situation, late, now - late});
    if (late > silence || !awake_since_) { // a node that did not listen cannot blame the network
        awake_since_ = now;
        ongoing_.clear();
    }
    check_clock(situation);
    bool hears_all = true;
    for (auto& [id, peer] : peers) {
        // At the first start, a peer may not have been started yet.
        const bool expected = peer.heard || incarnation_ > 1;
        if (expected && !peer.silent &&
            now - std::max(*awake_since_, peer.heard.value_or(Millis(0))) > silence) {
            peer.silent = true;
            log_line("warning: peer " + std::to_string(id) + " is silent");
        }
        hears_all = hears_all && !peer.silent;
        if (peer.link.error == ECONNRESET && !peer.reset) {
            peer.reset = {Fault::reset, situation_at(now - tick), Millis(0), now};
        }
        if (!peer.link.socket) peer.link = Link::dial(peer.address, peer_port);
    }
    check_network(now);
    for (const auto& [id, peer] : peers) {
        const std::uint64_t echo = peer.heard ? peer.stamp + stamp_of(now - *peer.heard) : 0;
        send_datagram(
            socket, peer.address,
            framed(
                wire::FrameKind::ping, id_, incarnation_, stamp_of(now), echo, !peer.silent,
                hears_all));
    }
}

void Detector::check_network(Millis now) {
    PROMTACT_ASSERT(peers.size() == 2);
    const Peer& a = peers.begin()->second;
    const Peer& b = peers.rbegin()->second;
    const auto deaf = [](const Peer& peer) { return !peer.silent && !peer.hears_us; };
    const auto slow = [](const Peer& peer) {
        return !peer.silent && peer.hears_us && peer.round_trip >= slow_round_trip;
    };
    const bool one_silent = a.silent != b.silent;
    // A condition must outlast the ticks in which the nodes learn of a fault one after another.
    const Millis onset = now - tick * 3 / 2;
    track(Fault::isolation, a.silent && b.silent, now - silence, now);
    track(Fault::peer_loss, one_silent, now - silence, now);
    track(Fault::partial_partition, one_silent && (a.silent ? b : a).hears_all, onset, now);
    track(Fault::one_way, deaf(a) || deaf(b), onset, now);
    track(Fault::latency, slow(a) || slow(b), onset, now);
}

void Detector::track(Fault fault, bool holds, Millis onset, Millis now) {
    if (!holds) {
        ongoing_.erase(fault);
        return;
    }
    const Observation first{fault, situation_at(now - silence), Millis(0), onset};
    Observation& seen = ongoing_.try_emplace(fault, first).first->second;
    seen.length = now - seen.onset;
    bug_.notice(seen);
}

Situation Detector::situation_at(Millis time) const {
    const auto found = recent_.lower_bound(time);
    return found == recent_.end() ? recent_.rbegin()->second : found->second;
}

void Detector::check_clock(Situation situation) {
    const Millis before = read_clock();
    const Millis offset = read_clock<std::chrono::system_clock>() - before;
    if (read_clock() - before > tick / 2) return; // preempted between the two clocks
    const Millis jump = offset - clock_offset_.value_or(offset);
    clock_offset_ = offset;
    if (jump > tick) bug_.notice({Fault::clock_forward, situation, jump, before});
    if (-jump > tick) bug_.notice({Fault::clock_back, situation, -jump, before});
}

} // namespace promtact::subject
