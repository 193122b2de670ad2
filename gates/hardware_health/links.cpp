// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: proc_net(5), and the kernel's ABI/testing/sysfs-class-net.
#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>

#include <net/route.h>
#include <netinet/in.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "hardware_health/links_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

// A router's table can have a million routes, and the gate must stay quick.
constexpr std::size_t routes_max = 20'000;

using Octets = std::vector<std::uint8_t>;

// 0 for anything but a number, such as the table's heading.
std::uint32_t number_in(std::string_view text, int base) {
    std::uint32_t value = 0;
    const char* end = text.data() + text.size();
    return std::from_chars(text.data(), end, value, base).ptr == end ? value : 0;
}

Octets octets_of(const void* address, std::size_t size) {
    Octets octets(size);
    std::memcpy(octets.data(), address, size);
    return octets;
}

// Iface Destination Gateway Flags RefCnt Use Metric Mask, with addresses in the host's byte order.
std::optional<Route> route_v4(std::span<const std::string> words) {
    if (words.size() < 8 || (number_in(words[3], 16) & (RTF_UP | RTF_REJECT)) != RTF_UP) return {};
    const std::uint32_t destination = number_in(words[1], 16);
    return Route{
        words[0], octets_of(&destination, sizeof destination),
        static_cast<std::size_t>(std::popcount(number_in(words[7], 16))), number_in(words[6], 10)};
}

// Destination Prefix Source Prefix NextHop Metric RefCnt Use Flags Iface
std::optional<Route> route_v6(std::span<const std::string> words) {
    if ((number_in(words[8], 16) & (RTF_UP | RTF_REJECT)) != RTF_UP) return {};
    Route route{words[9], {}, number_in(words[1], 16), number_in(words[5], 16)};
    if (route.prefix_bits > 128) return {};
    for (std::size_t at = 0; at < words[0].size(); at += 2) {
        route.destination.push_back(
            static_cast<std::uint8_t>(number_in(words[0].substr(at, 2), 16)));
    }
    return route;
}

std::vector<Route> read_routes(const SystemRoots& roots) {
    std::vector<Route> routes;
    for (const char* name : {"route", "ipv6_route"}) {
        std::ifstream file(roots.proc + "/net/" + name);
        std::string line;
        for (std::size_t count = 0; count < routes_max && std::getline(file, line); ++count) {
            if (auto route = parse_route(line)) routes.push_back(std::move(*route));
        }
    }
    return routes;
}

bool covers(const Route& route, const Octets& address) {
    if (route.destination.size() != address.size()) return false;
    for (std::size_t bit = 0; bit < route.prefix_bits; ++bit) {
        if (((route.destination[bit / 8] ^ address[bit / 8]) & (0x80 >> bit % 8)) != 0)
            return false;
    }
    return true;
}

// Empty if there is no route.
std::string interface_to(std::span<const Route> routes, const Octets& address) {
    const Route* best = nullptr;
    for (const Route& route : routes) {
        if (!covers(route, address)) continue;
        if (best == nullptr || route.prefix_bits > best->prefix_bits ||
            (route.prefix_bits == best->prefix_bits && route.metric < best->metric))
            best = &route;
    }
    return best == nullptr ? "" : best->interface;
}

Octets octets_of(const peer::Address& address) {
    if (address.is_ipv6())
        return octets_of(&reinterpret_cast<const sockaddr_in6*>(address.raw())->sin6_addr, 16);
    return octets_of(&reinterpret_cast<const sockaddr_in*>(address.raw())->sin_addr, 4);
}

// A bridge's other ports, such as those of containers, carry nothing of this host's.
bool carries_traffic(const std::filesystem::path& folder) {
    return file_kind(folder / "brport") == FileKind::absent ||
           file_kind(folder / "device") != FileKind::absent ||
           file_kind(folder / "bonding") != FileKind::absent;
}

// Those of the routes, and all below them.
std::vector<std::string>
interfaces_to(std::span<const peer::Address> peers, const SystemRoots& roots) {
    const std::vector<Route> routes = read_routes(roots);
    std::vector<std::string> names;
    const auto add = [&](const std::string& name) {
        if (!name.empty() && std::ranges::count(names, name) == 0) names.push_back(name);
    };
    for (const peer::Address& peer : peers)
        add(interface_to(routes, octets_of(peer)));
    for (const std::size_t size : {4U, 16U})
        if (peers.empty() && names.empty()) add(interface_to(routes, Octets(size)));
    // The list grows while it is walked; each name enters once, so the walk ends.
    for (std::size_t i = 0; i < names.size(); ++i) { // NOLINT(modernize-loop-convert)
        constexpr std::string_view lower = "lower_";
        for (const std::string& entry :
             list_directory(roots.sys + "/class/net/" + names[i]).value_or({}))
            if (entry.starts_with(lower)) add(entry.substr(lower.size()));
    }
    return names;
}

// A bond that does not monitor its members says `up` of all of them.
bool is_dead_member(const std::filesystem::path& folder) {
    const auto status = read_trimmed(folder / "bonding_slave/mii_status");
    return status && (*status == "down" || read_number(folder / "carrier") != 1U);
}

} // namespace

// No interface has a name as long as an IPv6 address.
std::optional<Route> parse_route(const std::string& line) {
    std::istringstream text(line);
    const std::vector<std::string> words(std::istream_iterator<std::string>(text), {});
    return words.size() >= 10 && words[0].size() == 32 ? route_v6(words) : route_v4(words);
}

std::vector<peer::Address> addresses_of(std::span<const Peer> peers) {
    std::vector<peer::Address> addresses;
    for (const Peer& one : peers)
        if (const auto found = peer::resolve(one.address)) addresses.push_back(found->front());
    return addresses;
}

std::vector<Link> read_links(std::span<const peer::Address> peers, const SystemRoots& roots) {
    std::vector<Link> links;
    for (const std::string& name : interfaces_to(peers, roots)) {
        const std::filesystem::path folder = roots.sys + "/class/net/" + name;
        // A tunnel or a veth has no device, and its speed is made up. An unknown speed is -1.
        const bool adapter = file_kind(folder / "device") != FileKind::absent;
        const std::uint64_t megabits = adapter ? read_number(folder / "speed").value_or(0) : 0;
        if (is_dead_member(folder)) {
            links.push_back({.name = name, .dead = true});
        } else if (megabits > 0) {
            links.push_back(
                {name, megabits, read_trimmed(folder / "duplex").value_or("") == "half"});
        }
    }
    return links;
}

CarrierLosses carrier_losses_since(
    const CarrierLosses& before, std::span<const peer::Address> peers, const SystemRoots& roots) {
    const CarrierLosses now = read_carrier_losses(roots.sys);
    CarrierLosses losses;
    for (const std::string& name : interfaces_to(peers, roots)) {
        if (before.contains(name) && now.contains(name) && now.at(name) > before.at(name) &&
            carries_traffic(roots.sys + "/class/net/" + name))
            losses[name] = now.at(name) - before.at(name);
    }
    return losses;
}

} // namespace promtact::gates::hardware_health
