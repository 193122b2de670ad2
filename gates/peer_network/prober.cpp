// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>

#include <promtact/base/durations.hpp>

#include "prober_internal.hpp"
#include "support/peer/pattern_internal.hpp"

namespace promtact::gates::peer_network {

Result<Prober> Prober::open(const peer::Session& session) {
    const peer::Address& address = session.address();
    PROMTACT_TRY_ASSIGN(UniqueFd fd, peer::datagram_socket(address));
    if (::connect(fd.get(), address.raw(), address.size) != 0)
        return session.failure("connect a UDP socket", errno);
    return Prober(session, std::move(fd));
}

std::size_t Prober::send(std::uint64_t packet_bytes) {
    PROMTACT_ASSERT(packet_bytes <= peer::packet_bytes_max);
    const std::size_t index = probes_.size();
    const peer::Message message{
        .kind = peer::Kind::probe, .session = session_.id(), .number = index};
    std::ranges::copy(peer::encode(message, session_.token()), out_.begin());
    packet_bytes = std::max(packet_bytes, packet_bytes_min());
    peer::pad_probe(std::span(out_).first(packet_bytes - headers_), index);
    probes_.push_back(
        {.sent = peer::now(), .sent_wall_ns = peer::wall_clock_ns(), .packet_bytes = packet_bytes});
    // The first call may only report the ICMP error of an earlier probe.
    for (int call = 0; call < 2; ++call)
        if (::send(fd(), out_.data(), packet_bytes - headers_, 0) >= 0) break;
    return index;
}

void Prober::collect() {
    for (int i = 0; i < 1024; ++i) {
        const ssize_t got = ::recv(fd(), in_.data(), in_.size(), 0);
        const peer::Time arrived = peer::now();
        if (got < 0 && peer::try_again()) return;
        if (got < 0) continue; // an ICMP error
        const auto size = static_cast<std::size_t>(got);
        const auto echo = peer::decode({in_.data(), size}, session_.token());
        // The socket is connected, so whatever it receives comes from the listener.
        if (!echo || !peer::padding_is_intact({in_.data(), size}, echo->number))
            ++session_.altered().udp_back;
        if (!echo || !echo->reply || echo->kind != peer::Kind::probe ||
            echo->session != session_.id() || echo->number >= probes_.size())
            continue;
        Probe& probe = probes_[echo->number];
        if (probe.round_trip_ns || size + headers_ != probe.packet_bytes) continue;
        probe.round_trip_ns =
            static_cast<std::uint64_t>(std::chrono::nanoseconds(arrived - probe.sent).count());
        probe.peer_wall_ns = echo->values[0];
        session_.altered().udp_out += echo->values[1];
        answered_end_ = std::max<std::size_t>(answered_end_, echo->number + 1);
    }
}

void Prober::wait(peer::Time deadline, std::optional<std::size_t> probe) {
    collect();
    while (peer::now() < deadline && !(probe && probes_[*probe].round_trip_ns)) {
        if (peer::wait_until(fd(), POLLIN, deadline)) collect();
    }
}

bool Prober::drain(std::chrono::nanoseconds interval) {
    const std::size_t earlier = probes_.size();
    for (const peer::Time end = peer::now() + silence_max;
         answered_end_ <= earlier && peer::now() < end;) {
        const std::size_t probe = send();
        wait(probes_[probe].sent + interval, probe);
    }
    return answered_end_ > earlier;
}

Result<peer::Values> Prober::status(peer::Session& session) {
    PROMTACT_ASSERT(&session == &session_);
    PROMTACT_TRY(session.send(peer::Kind::status, {}));
    for (const peer::Time end = peer::now() + peer::reply_timeout; peer::now() < end;) {
        std::array<pollfd, 2> polled{pollfd{fd(), POLLIN, 0}, pollfd{session.fd(), POLLIN, 0}};
        static_cast<void>(peer::wait_until(polled, end));
        collect();
        PROMTACT_TRY_ASSIGN(const auto reply, session.receive(peer::now()));
        if (reply) return reply->values;
    }
    return session.failure("no reply within " + format_duration(peer::reply_timeout));
}

std::string Prober::local_address() const {
    peer::Address local;
    if (::getsockname(fd(), local.raw(), &local.size) != 0) return {};
    const Result<peer::HostPort> split = peer::split_address(local.text());
    return split ? split->host : "";
}

} // namespace promtact::gates::peer_network
