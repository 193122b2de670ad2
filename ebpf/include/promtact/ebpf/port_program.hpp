// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Per-link faults for up to 64 nodes on one bridge. Rules are prepared in slots and then switched
// on and off together. Nothing is pinned.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include <promtact/ebpf/attachment.hpp>
#include <promtact/ebpf/port_shared.h>

struct promtact_ports; // the generated skeleton

namespace promtact::ebpf {

/// The loaded program and its attachments. Counters may be read from any thread.
class PortProgram {
  public:
    /// Errors: denied naming CAP_BPF; refused with the verifier's reason; unsupported.
    static Result<PortProgram> load();

    /// `port` is the bridge port that leads to `node`, whose MAC address must end in its id.
    Result<void> attach(const AttachTarget& port, std::uint32_t node);
    /// Makes rules treat the host behind `port`, whose MAC address must end in 0, as `node`.
    Result<void> attach_clients(const AttachTarget& port, std::uint32_t node);
    /// For a port to which only silence() applies.
    Result<void> attach_without_rules(const AttachTarget& port);
    /// Turns attach_without_rules() for the port with this index into attach_clients().
    Result<void> include_clients(std::uint32_t port_index, std::uint32_t node);
    /// Where relay rules send frames: an interface in the namespace of the ports.
    void divert_to(std::uint32_t interface_index) noexcept;

    /// Fills a slot and resets its counter. Requires: the slot is not active
    void prepare(std::uint32_t slot, const promtact_rule& rule) noexcept;
    /// Makes exactly these slots active. A packet sees the old set or the new one, never a mixture.
    void activate(std::uint64_t slots) noexcept;
    /// Drops, uncounted, every frame that these nodes send from now on. Bit 0 is node 1.
    void silence(std::uint64_t nodes) noexcept;

    /// From now on, notes how TCP ports answer connections, and passes PROMTACT_PROD_FLAGS.
    void watch_tcp() noexcept;
    /// Whether the port has refused a connection since then, without a rule, and accepted none.
    [[nodiscard]] bool only_refused(std::uint16_t port) const noexcept;

    [[nodiscard]] std::uint64_t fired(std::uint32_t slot) const noexcept;
    /// The packets that the rule has decided on, also those that chance or another rule spared it.
    [[nodiscard]] std::uint64_t seen(std::uint32_t slot) const noexcept;
    /// Whether the slot has a rule for a port, and that has stopped a packet of the link.
    [[nodiscard]] bool
    hit_port(std::uint32_t slot, std::uint32_t from, std::uint32_t to) const noexcept;
    [[nodiscard]] std::uint64_t packets(std::uint32_t from, std::uint32_t to) const noexcept;
    [[nodiscard]] std::uint64_t diverted() const noexcept;
    [[nodiscard]] std::uint64_t errors() const noexcept;

  private:
    struct Unload {
        void operator()(promtact_ports* skeleton) const noexcept;
    };
    PortProgram() = default;
    [[nodiscard]] promtact_port_table& table() const noexcept;
    void catch_up_bursts(std::uint32_t slot) noexcept;

    std::unique_ptr<promtact_ports, Unload> skeleton_;
    std::vector<Attachment> attachments_;
};

/// Sends the unicast packets of the loopback interface beside `node_1` across the bridge to
/// `node_2` and back, so that they meet the rules of both links. These are the nodes' own
/// interfaces. It lasts as long as the result. Errors: as PortProgram::load()
/// Requires: netns::prepare_loopback_detour() for the namespace of `node_1`
Result<std::vector<Attachment>>
detour_loopback(const AttachTarget& node_1, const AttachTarget& node_2);

} // namespace promtact::ebpf
