// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Numbered UDP probes to a listener, and their echoes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "support/peer/session_internal.hpp"

namespace promtact::gates::peer_network {

/// A path that answers nothing for this long is given up.
inline constexpr std::chrono::seconds silence_max{5};

struct Probe {
    peer::Time sent{};
    std::uint64_t sent_wall_ns = 0;
    std::uint64_t packet_bytes = 0;
    std::optional<std::uint64_t> round_trip_ns{}; // nothing until its echo arrives
    std::uint64_t peer_wall_ns = 0;
};

class Prober {
  public:
    /// Lifetime: the session outlives the prober.
    static Result<Prober> open(const peer::Session& session);

    /// Sends an IP packet of that size, or of the smallest, and returns its index in probes().
    /// A probe that the kernel refuses stays unanswered.
    std::size_t send(std::uint64_t packet_bytes = 0);
    /// Takes in the echoes that have arrived.
    void collect();
    /// Collects until the deadline, or until that probe has been answered.
    void wait(peer::Time deadline, std::optional<std::size_t> probe = {});
    /// Probes at that interval until one of these probes is answered, so that no earlier one is
    /// still queued. False if none is within silence_max.
    bool drain(std::chrono::nanoseconds interval);
    /// Asks for the session's status, and collects meanwhile: an echo that waited for the reply
    /// would have that time added to its round trip. Requires: the prober's own session
    Result<peer::Values> status(peer::Session& session);
    /// This host's IP address on the path; empty if the kernel does not tell.
    [[nodiscard]] std::string local_address() const;

    [[nodiscard]] const std::vector<Probe>& probes() const { return probes_; }
    /// How many probes were sent after the newest that has been answered.
    [[nodiscard]] std::size_t in_flight() const { return probes_.size() - answered_end_; }
    [[nodiscard]] std::uint64_t packet_bytes_min() const { return headers_ + peer::message_bytes; }
    [[nodiscard]] int fd() const { return fd_.get(); }

  private:
    Prober(const peer::Session& session, UniqueFd fd)
        : session_(session), fd_(std::move(fd)), headers_(session.address().is_ipv6() ? 48 : 28) {}

    const peer::Session& session_;
    UniqueFd fd_;
    std::uint64_t headers_; // IP and UDP
    std::vector<Probe> probes_{};
    std::size_t answered_end_ = 0;
    std::vector<std::byte> out_ = std::vector<std::byte>(peer::packet_bytes_max);
    std::vector<std::byte> in_ = std::vector<std::byte>(peer::packet_bytes_max);
};

} // namespace promtact::gates::peer_network
