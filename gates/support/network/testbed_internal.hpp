// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The links of the network gates, which test IPv4 alone on a host without IPv6.
#pragma once

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/gates/gate.hpp>
#include <promtact/netns/link.hpp>

namespace promtact::gates {

inline constexpr Need namespace_needs[] = {
    {Need::Kind::capability, "CAP_SYS_ADMIN", "run as root: namespaces need it"},
    {Need::Kind::capability, "CAP_NET_ADMIN", "run as root: links need it"}};

/// Whether a new link in this namespace can have an IPv6 address. The setting is absent after
/// booting with ipv6.disable=1.
inline bool has_ipv6(const netns::Namespace& where) {
    const Result<std::string> disabled = netns::run_inside(
        where, [] { return read_trimmed("/proc/sys/net/ipv6/conf/default/disable_ipv6"); });
    return disabled && *disabled == "0";
}

struct PairEnd {
    const netns::Namespace& where;
    netns::InterfaceName name;
    std::vector<const char*> addresses; // those of IPv6 are left out where it is disabled
};

/// The ends get the fixed MAC addresses `mac` and `mac + 1`.
inline Result<netns::VethPair>
make_veth(const PairEnd& left, const PairEnd& right, std::uint32_t mac) {
    std::vector<netns::VethEnd> ends;
    for (const PairEnd* end : {&left, &right}) {
        ends.push_back({end->where, end->name, netns::fixed_mac(mac++)});
        for (const char* text : end->addresses) {
            PROMTACT_TRY_ASSIGN(const auto address, netns::TestAddress::parse(text));
            if (!address.is_v6() || has_ipv6(end->where)) ends.back().addresses.push_back(address);
        }
    }
    return netns::VethPair::create(ends[0], ends[1]);
}

} // namespace promtact::gates
