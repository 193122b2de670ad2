// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Probes at a steady rate during the whole measurement of a path, so that no outage falls between
// two of its phases.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <thread>

#include "path_internal.hpp"
#include "prober_internal.hpp"

namespace promtact::gates::peer_network {

inline constexpr std::chrono::milliseconds heartbeat_interval{10};

/// The longest time in which every probe or its echo was lost. A pause of the sender counts for at
/// most 10 intervals, because nothing is known about the path during it.
std::uint64_t longest_outage_ns(std::span<const Probe> probes);

/// Sends on a thread and a session of its own. One other thread starts and finishes it.
class Heartbeats {
  public:
    /// Errors: those of peer::Session; denied if no thread can start
    static Result<std::unique_ptr<Heartbeats>> start(const peer::Session& beside);
    explicit Heartbeats(peer::Session session) : session_(std::move(session)) {}
    Heartbeats(const Heartbeats&) = delete;
    Heartbeats& operator=(const Heartbeats&) = delete;
    ~Heartbeats() { stop(); }

    /// Waits for the end of an outage that is in progress, but for at most 5 s. Then sets the
    /// `outage_ns` and `slowest_ns` of the path.
    void finish(Path& path);

  private:
    void run();
    void stop();

    peer::Session session_;
    std::optional<Prober> prober_{}; // used only by the thread while that runs
    std::atomic<bool> stopping_ = false;
    std::thread thread_{};
};

} // namespace promtact::gates::peer_network
