// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Scenario faults on a real network. Packet i of a link gets the fate that the simulator gives
// message i under "key": "index". The clients' links have faults only where one names them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <promtact/base/fault.hpp>
#include <promtact/base/histogram.hpp>
#include <promtact/netns/fabric.hpp>

namespace promtact::chaos {

/// Whether the kind acts on processes instead of packets.
constexpr bool is_process_fault(FaultKind kind) noexcept {
    return kind == FaultKind::crash || kind == FaultKind::restart || kind == FaultKind::pause;
}

/// Whether the kind acts on packets.
constexpr bool is_network_fault(FaultKind kind) noexcept {
    return !is_process_fault(kind) && kind != FaultKind::disk && kind != FaultKind::clock;
}

/// Whether the kind holds packets back, which takes the TAP relay.
constexpr bool needs_relay(FaultKind kind) noexcept {
    return kind == FaultKind::delay || kind == FaultKind::reorder || kind == FaultKind::rate;
}

/// Raises the calling thread to SCHED_FIFO, so that it wakes on time on a busy host.
/// Returns false if that is not permitted.
bool use_realtime_priority() noexcept;

/// Pairs of a sender and a receiver. 0 is the clients' host.
using HostLinks = std::set<std::pair<std::uint32_t, std::uint32_t>>;

struct NetworkOptions {
    std::uint32_t nodes = 0;
    std::uint64_t seed = 0;
    std::uint64_t tick_ns = 1'000'000; // for durations given in steps
    bool relay = false;                // required by faults for which needs_relay() holds
    bool clients = false; // required by faults that name the clients; at most 63 nodes then
    std::vector<netns::TestAddress> addresses{}; // if any, for Fabric::for_containers()
    /// Required by start(), close_port() and silence(). Without it, BPF only counts packets, and
    /// the kernel may lack it.
    bool faults = true;
};

struct NetworkStatistics {
    std::uint64_t packets = 0;     // between nodes
    std::uint64_t unaccounted = 0; // lost or mishandled by the injector itself
    Histogram relay_lateness_ns{}; // how long after its due time each packet was released
    bool relay_realtime = false;
    bool counted = true; // whether `packets` is known
};

/// Requests go to a port, and replies come from it.
enum class Direction : std::uint8_t { both, requests, replies };

/// Narrows a fault to the traffic of a port.
struct PortScope {
    std::uint16_t port = 0;                // TCP and UDP; 0: all packets
    Direction direction = Direction::both; // requires a port
    /// Of a `reset`: instead, each connection ends after the port has sent this many more bytes.
    std::optional<std::uint32_t> reply_bytes{};
};

/// An Ethernet frame.
using Frame = std::vector<std::byte>;
/// May change a frame, or empty it to drop it. Unless the result is empty, it goes to the sender.
using Inspector = std::function<Frame(Frame&)>;

/// A fabric with its fault injectors. Not thread-safe.
class Network {
  public:
    static constexpr std::uint32_t active_max = 32;
    /// Ids from here on are a scenario's top-level rates, which draw from its seed directly.
    static constexpr std::uint32_t background_id = 1U << 30;

    /// Errors: denied naming a capability; unsupported naming a kernel option.
    static Result<Network> create(const NetworkOptions& options);
    Network(Network&&) noexcept;
    ~Network();

    [[nodiscard]] const netns::Fabric& fabric() const noexcept;

    /// Starts a fault at the next commit(), ignoring its window. `id` is its index in the scenario.
    /// Requires: a network fault that read_plan() accepts, without roles; an unused id; at most
    /// active_max faults active after the commit
    void start(std::uint32_t id, const Fault& fault);
    /// Like start(), within the scope. A `reset` hits every packet, and so refuses connections too.
    /// In one direction, it and a partition spare the handshake and bare acknowledgements.
    void start_within(std::uint32_t id, const Fault& fault, const PortScope& scope);
    /// From now on, the frames of a `link` or a `split` pass the relay, which calls `inspector` on
    /// its thread. Errors: as allow(). Requires: it is the first call
    Result<void> inspect(const Fault& links, Inspector inspector);
    /// Returns once the inspector has had its last call.
    void stop_inspecting();
    /// Enables only_refused(). Requires: NetworkOptions::faults
    void watch_tcp();
    /// Whether the TCP port has refused a connection by itself, and accepted none.
    [[nodiscard]] bool only_refused(std::uint16_t port) const;
    /// Adds what start() requires for a fault that the options did not foresee.
    /// Errors: as create(); invalid_argument if there is no room for the clients' links
    Result<void> allow(const Fault& fault);
    /// Like start(), for the traffic of one port of a `link`'s receivers, in both directions.
    void close_port(std::uint32_t id, const Fault& link, std::uint16_t port, bool reject);
    /// Ends a fault at the next commit().
    void stop(std::uint32_t id);
    /// From the next commit(), nothing that the node sends arrives, not even at the clients' host.
    /// Calls nest.
    void silence(std::uint32_t node);
    /// Undoes one silence() at the next commit().
    void end_silence(std::uint32_t node);
    /// Applies every start() and stop() since the last commit in one atomic step, and likewise the
    /// changes of silence.
    void commit();
    /// Gives the node a new network stack, which has no sockets. See Fabric::renew_host().
    Result<void> reboot(std::uint32_t node);

    /// The number of packets that the fault has dropped, copied, corrupted, reset or delayed.
    [[nodiscard]] std::uint64_t fired(std::uint32_t id) const;
    /// Whether it has fired, or decided on a packet that it then spared, as a loss mostly does.
    [[nodiscard]] bool met_packet(std::uint32_t id) const;
    /// The links on which close_port() has stopped a packet.
    [[nodiscard]] HostLinks cut_links(std::uint32_t id) const;
    [[nodiscard]] NetworkStatistics statistics() const;

  private:
    struct State;
    explicit Network(std::unique_ptr<State> state) noexcept;
    std::unique_ptr<State> state_;
};

} // namespace promtact::chaos
