// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The delay line. BPF cannot hold a packet, so the port program diverts the frames of delayed links
// to a TAP device. A thread reads them, asks the simulator's LinkFault how long to hold each, and
// sends them on through the receiver's port.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include <promtact/chaos/network.hpp>
#include <promtact/ebpf/port_shared.h>
#include <promtact/engine/link_fault.hpp>

namespace promtact::chaos {

/// CLOCK_MONOTONIC, which is also the clock of the port program.
std::uint64_t monotonic_ns() noexcept;

class Relay {
  public:
    /// Lifetime: the fabric outlives the relay.
    explicit Relay(const netns::Fabric& fabric) : fabric_(fabric) {}
    ~Relay();
    /// Returns the index of the TAP device.
    Result<std::uint32_t> start();

    /// Requires: the fault's durations are in nanoseconds
    void prepare(std::uint32_t slot, std::uint32_t id, const Fault& fault, std::uint64_t seed);
    /// Shows the frames of that slot's rule to `inspector`, unless that is empty.
    void inspect(std::uint32_t slot, Inspector inspector);
    [[nodiscard]] std::uint64_t fired(std::uint32_t slot);
    /// `diverted` is the kernel's count of the frames that it has sent here.
    void add_statistics(std::uint64_t diverted, NetworkStatistics& out);

  private:
    struct Held {
        std::uint32_t from = 0;
        std::uint32_t to = 0;
        Frame frame{};
    };
    /// The nodes, and after them the clients' host if there is room for it.
    [[nodiscard]] std::uint32_t hosts() const { return std::min(fabric_.nodes() + 1, nodes_max); }
    void run();
    bool receive();
    void release_due();
    bool send(const Held& held);

    const netns::Fabric& fabric_;
    netns::Tap tap_{};
    UniqueFd out_{};
    UniqueFd stop_{};
    std::mutex mutex_; // guards the members below, except thread_
    std::array<std::optional<engine::LinkFault>, PROMTACT_PORT_RULES> faults_{};
    std::vector<std::uint32_t> order_{};        // the prepared slots, in the order they apply
    std::multimap<std::uint64_t, Held> held_{}; // by due time, then in order of arrival
    Inspector inspector_{};
    std::uint32_t inspected_slot_ = 0;
    std::uint64_t received_ = 0;
    NetworkStatistics statistics_{};
    std::thread thread_{};
};

} // namespace promtact::chaos
