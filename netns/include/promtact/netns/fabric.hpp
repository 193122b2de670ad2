// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// An isolated Ethernet segment: one namespace per node, one for clients, and a hub namespace with
// the bridge between them. All are anonymous, so they vanish with the last process that uses them.
#pragma once

#include <cstdint>
#include <vector>

#include <promtact/netns/link.hpp>

namespace promtact::netns {

/// A TAP device, which exists as long as `fd` is open. Reads do not block.
struct Tap {
    UniqueFd fd{};
    std::uint32_t index = 0;
};

/// Hosts are numbered: 1 to nodes() are the nodes, and 0 is the clients' host.
class Fabric {
  public:
    static constexpr std::uint32_t clients = 0;
    static constexpr std::uint32_t nodes_max = 64;

    /// Errors: invalid_argument; denied naming a capability; unsupported naming a kernel option.
    static Result<Fabric> create(std::uint32_t nodes);
    /// A network as containers expect it: each host has eth0, with its element of `addresses`.
    /// Errors: as create(). Requires: distinct IPv4 addresses of one network
    static Result<Fabric> for_containers(std::vector<TestAddress> addresses);
    /// One node whose packets meet no faults, so it needs no bridge and has no ports. A kernel
    /// without veth gives it its address on the loopback interface. Errors: as Namespace::create()
    static Result<Fabric> for_one_node();

    /// What create() gives a host: 192.0.2.<host>/24; the clients have 192.0.2.254.
    static TestAddress address(std::uint32_t host);
    /// The host's address in this fabric.
    [[nodiscard]] const TestAddress& address_of(std::uint32_t host) const {
        PROMTACT_ASSERT(host < addresses_.size());
        return addresses_[host];
    }
    /// Of each host: promtact-eth or eth0.
    [[nodiscard]] const InterfaceName& interface_name() const noexcept { return interface_name_; }

    [[nodiscard]] std::uint32_t nodes() const noexcept {
        return static_cast<std::uint32_t>(hosts_.size() - 1);
    }
    [[nodiscard]] const Namespace& hub() const noexcept { return hub_; }
    [[nodiscard]] const Namespace& host(std::uint32_t host) const { return at(host).where; }
    /// The index of the host's interface in its own namespace.
    [[nodiscard]] std::uint32_t interface(std::uint32_t host) const { return at(host).interface; }
    /// The index of the host's bridge port in the hub.
    [[nodiscard]] std::uint32_t port(std::uint32_t host) const { return at(host).port; }

    /// Moves the host's interface into a new namespace, as a reboot would leave it: with the same
    /// addresses and no sockets. The bridge port stays. Whatever still uses the old one is cut off.
    Result<void> renew_host(std::uint32_t host);

    /// Adds a TAP device to the hub, outside the bridge. Errors: unsupported naming CONFIG_TUN.
    Result<Tap> add_tap() const;
    /// Whether this host offers TAP devices. Creates nothing. Errors: unsupported, denied
    static Result<void> probe_tap();

  private:
    struct Host {
        Namespace where;
        std::uint32_t interface = 0;
        std::uint32_t port = 0;
    };
    Fabric(Namespace hub, InterfaceName name, std::vector<TestAddress> addresses) noexcept
        : hub_(std::move(hub)), interface_name_(name), addresses_(std::move(addresses)) {}
    static Result<Fabric> build(InterfaceName name, std::vector<TestAddress> addresses);
    Result<void> add_host(NetlinkSocket& hub);
    [[nodiscard]] const Host& at(std::uint32_t host) const {
        PROMTACT_ASSERT(host < hosts_.size());
        return hosts_[host];
    }

    Namespace hub_;
    InterfaceName interface_name_;
    std::vector<TestAddress> addresses_;
    std::vector<Host> hosts_{};
};

} // namespace promtact::netns
