// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <cstring>

#include <fcntl.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <linux/if_link.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>

#include <promtact/base/os/kill_point.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/netns/fabric.hpp>

#include "message_internal.hpp"

namespace promtact::netns {
namespace {

constexpr std::uint32_t loopback_index = 1;
constexpr std::uint32_t bridge_index = 900; // above fallback tunnels, below our veth devices
constexpr std::uint32_t port_mac_base = 0x100;
constexpr std::uint32_t tap_queue_frames = 16'384;

Message link_message(std::uint32_t index, unsigned set_flags, int request_flags = 0) {
    ifinfomsg header{};
    header.ifi_index = static_cast<int>(index);
    header.ifi_change = header.ifi_flags = set_flags;
    return {RTM_NEWLINK, request_flags, header};
}

Message link_up(std::uint32_t index) {
    return link_message(index, IFF_UP);
}

// Without a link-local IPv6 address, a device of the hub sends no packets of its own.
Result<void> silence(NetlinkSocket& hub, std::uint32_t index) {
    Message message = link_message(index, 0);
    message.nest(IFLA_AF_SPEC, [&] {
        const std::uint8_t none = IN6_ADDR_GEN_MODE_NONE;
        message.nest(AF_INET6, [&] { message.put_bytes(IFLA_INET6_ADDR_GEN_MODE, {&none, 1}); });
    });
    Result<void> set = hub.request(message.get(), "turn off IPv6 autoconfiguration");
    const bool no_ipv6 = !set && set.error().code == Errc::unsupported;
    return no_ipv6 ? Result<void>{} : std::move(set);
}

Result<void> add_bridge(NetlinkSocket& hub) {
    Message message = link_message(bridge_index, 0, NLM_F_CREATE | NLM_F_EXCL);
    message.put_text(IFLA_IFNAME, "promtact-bridge");
    message.put_u32(IFLA_GROUP, link_group);
    message.nest(IFLA_LINKINFO, [&] {
        message.put_text(IFLA_INFO_KIND, "bridge");
        message.nest(IFLA_INFO_DATA, [&] {
            const std::uint8_t off = 0;
            message.put_bytes(IFLA_BR_MCAST_SNOOPING, {&off, 1});
        });
    });
    Result<void> made = hub.request(message.get(), "create a bridge");
    if (!made && made.error().sys_errno == EOPNOTSUPP)
        return Error{Errc::unsupported, EOPNOTSUPP, "create a bridge: needs CONFIG_BRIDGE"};
    PROMTACT_TRY(made);
    PROMTACT_TRY(silence(hub, bridge_index));
    return hub.request(link_up(bridge_index).get(), "set up the bridge");
}

VethEnd port_end(const Namespace& hub, std::uint32_t host) {
    return {
        .where = hub,
        .name = *InterfaceName::parse("promtact-p" + std::to_string(host)),
        .mac = fixed_mac(port_mac_base + host)};
}

VethEnd host_end(const Fabric& fabric, const Namespace& where, std::uint32_t host) {
    return {
        .where = where,
        .name = fabric.interface_name(),
        .mac = fixed_mac(host),
        .addresses = {fabric.address_of(host)}};
}

Result<void> finish_host(
    const Namespace& where, Link& link, std::uint32_t host, const std::vector<TestAddress>& all) {
    // Without permanent entries, failed ARP would make a partition outlast its window.
    for (std::uint32_t other = 0; other < all.size(); ++other) {
        if (other == host) continue;
        PROMTACT_TRY(link.add_neighbour(all[other], fixed_mac(other)));
    }
    PROMTACT_TRY_ASSIGN(NetlinkSocket inside, NetlinkSocket::open(where));
    return inside.request(link_up(loopback_index).get(), "set up lo");
}

Result<void> add_to_loopback(const Namespace& where, const TestAddress& address) {
    ifaddrmsg header{};
    header.ifa_family = AF_INET;
    header.ifa_prefixlen = 32;
    header.ifa_index = loopback_index;
    Message message{RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, header};
    message.put_bytes(IFA_LOCAL, {address.bytes().data(), address.byte_count()});
    PROMTACT_TRY_ASSIGN(NetlinkSocket inside, NetlinkSocket::open(where));
    PROMTACT_TRY(inside.request(link_up(loopback_index).get(), "set up lo"));
    return inside.request(message.get(), "add " + address.text() + " to lo");
}

std::string tcp_setting_file(const char* name) {
    return std::string("/proc/sys/net/ipv4/tcp_") + name;
}

// Requires: the thread is in a namespace of the fabric
Result<void> set_tcp(const char* name, std::string_view value) {
    const std::string path = tcp_setting_file(name);
    const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (file && ::write(file.get(), value.data(), value.size()) > 0) return {};
    return Error::from_errno(errno, "write " + path);
}

// Listing a namespace's TCP sockets walks its whole hash table, which by default is the machine's.
// A small one of its own needs Linux 6.1 and a writable /proc/sys.
Result<Namespace> create_host(const Namespace& hub) {
    return run_inside(hub, []() -> Result<Namespace> {
        // The kernel would scale these limits down with the table.
        const auto time_waits = read_text_file(tcp_setting_file("max_tw_buckets"), Bytes{64});
        const auto backlog = read_text_file(tcp_setting_file("max_syn_backlog"), Bytes{64});
        if (!time_waits || !backlog || !set_tcp("child_ehash_entries", "8192"))
            return Namespace::create();
        PROMTACT_TRY_ASSIGN(Namespace where, Namespace::create());
        const auto restore = [&]() -> Result<void> {
            PROMTACT_TRY(set_tcp("max_tw_buckets", *time_waits));
            return set_tcp("max_syn_backlog", *backlog);
        };
        PROMTACT_TRY(run_inside(where, restore));
        return where;
    });
}

Result<UniqueFd> open_tun() {
    UniqueFd fd{::open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC)};
    if (fd) return fd;
    if (errno == ENOENT || errno == ENODEV)
        return Error{Errc::unsupported, errno, "open /dev/net/tun: delay needs CONFIG_TUN"};
    return Error::from_errno(errno, "open /dev/net/tun");
}

} // namespace

TestAddress Fabric::address(std::uint32_t host) {
    PROMTACT_ASSERT(host <= nodes_max);
    return *TestAddress::parse("192.0.2." + std::to_string(host == clients ? 254 : host) + "/24");
}

Result<Fabric> Fabric::create(std::uint32_t nodes) {
    std::vector<TestAddress> addresses;
    for (std::uint32_t host = 0; nodes <= nodes_max && host <= nodes; ++host)
        addresses.push_back(address(host));
    return build(InterfaceName::literal("promtact-eth"), std::move(addresses));
}

Result<Fabric> Fabric::for_containers(std::vector<TestAddress> addresses) {
    return build(InterfaceName::eth0(), std::move(addresses));
}

Result<Fabric> Fabric::for_one_node() {
    PROMTACT_TRY_ASSIGN(Namespace hub, Namespace::create());
    Fabric fabric{
        std::move(hub), InterfaceName::literal("promtact-eth"), {address(clients), address(1)}};
    while (fabric.hosts_.size() < fabric.addresses_.size()) {
        PROMTACT_TRY_ASSIGN(Namespace where, create_host(fabric.hub_));
        fabric.hosts_.push_back({std::move(where), loopback_index});
    }
    // Some servers refuse to start on a machine that has only a loopback interface.
    Host& node = fabric.hosts_[1];
    VethEnd far_end = port_end(fabric.host(clients), 1);
    far_end.addresses = {address(clients)};
    Result<VethPair> pair = VethPair::create(far_end, host_end(fabric, node.where, 1));
    if (!pair) {
        if (pair.error().code != Errc::unsupported) return pair.error();
        PROMTACT_TRY(add_to_loopback(node.where, address(1)));
        return fabric;
    }
    pair->leave();
    fabric.hosts_[clients].interface = pair->left().index();
    node.interface = pair->right().index();
    PROMTACT_TRY(finish_host(node.where, pair->right(), 1, {}));
    return fabric;
}

Result<Fabric> Fabric::build(InterfaceName name, std::vector<TestAddress> addresses) {
    if (addresses.size() < 2 || addresses.size() > nodes_max + 1)
        return Error{Errc::invalid_argument, 0, "a fabric has 1 to 64 nodes"};
    PROMTACT_TRY_ASSIGN(Namespace where, Namespace::create());
    PROMTACT_TRY_ASSIGN(NetlinkSocket hub, NetlinkSocket::open(where));
    PROMTACT_TRY(add_bridge(hub));
    Fabric fabric{std::move(where), name, std::move(addresses)};
    while (fabric.hosts_.size() < fabric.addresses_.size())
        PROMTACT_TRY(fabric.add_host(hub));
    return fabric;
}

Result<void> Fabric::add_host(NetlinkSocket& hub) {
    const auto id = static_cast<std::uint32_t>(hosts_.size());
    PROMTACT_TRY_ASSIGN(Namespace where, create_host(hub_));
    PROMTACT_TRY_ASSIGN(
        VethPair pair, VethPair::create(port_end(hub_, id), host_end(*this, where, id)));
    pair.leave();
    PROMTACT_TRY(finish_host(where, pair.right(), id, addresses_));

    Message enslave = link_up(pair.left().index());
    enslave.put_u32(IFLA_MASTER, bridge_index);
    PROMTACT_TRY(hub.request(enslave.get(), "add a port to the bridge"));
    hosts_.push_back({std::move(where), pair.right().index(), pair.left().index()});
    return {};
}

Result<void> Fabric::renew_host(std::uint32_t host) {
    PROMTACT_ASSERT(port(host) != 0);
    PROMTACT_TRY_ASSIGN(Namespace where, create_host(hub_));
    PROMTACT_TRY_ASSIGN(
        VethPair pair,
        VethPair::move_right(port_end(hub_, host), at(host).where, host_end(*this, where, host)));
    PROMTACT_ASSERT(pair.left().index() == port(host));
    PROMTACT_TRY(finish_host(where, pair.right(), host, addresses_));
    // Other threads read the port meanwhile, so it is not written again.
    hosts_[host].where = std::move(where);
    hosts_[host].interface = pair.right().index();
    return {};
}

Result<void> Fabric::probe_tap() {
    PROMTACT_TRY(open_tun());
    return {};
}

Result<Tap> Fabric::add_tap() const {
    return run_inside(hub_, []() -> Result<Tap> {
        Tap tap;
        PROMTACT_TRY_ASSIGN(tap.fd, open_tun());
        ifreq request{};
        std::string_view("promtact-tap").copy(request.ifr_name, IFNAMSIZ - 1);
        request.ifr_flags = IFF_TAP | IFF_NO_PI;
        if (::ioctl(tap.fd.get(), TUNSETIFF, &request) != 0)
            return Error::from_errno(errno, "create a TAP device");
        tap.index = ::if_nametoindex(request.ifr_name);
        PROMTACT_TRY_ASSIGN(NetlinkSocket hub, NetlinkSocket::open_here());
        PROMTACT_TRY(silence(hub, tap.index));
        Message message = link_up(tap.index);
        message.put_u32(IFLA_TXQLEN, tap_queue_frames);
        PROMTACT_TRY(hub.request(message.get(), "set up the TAP device"));
        kill_point();
        return tap;
    });
}

} // namespace promtact::netns
