// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The network gates test IPv4 alone on a host without IPv6.
#pragma once

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/netns/namespace.hpp>

namespace promtact::gates {

/// Whether a new link in this namespace can have an IPv6 address. The setting is absent after
/// booting with ipv6.disable=1.
inline bool has_ipv6(const netns::Namespace& where) {
    const Result<std::string> disabled = netns::run_inside(
        where, [] { return read_trimmed("/proc/sys/net/ipv6/conf/default/disable_ipv6"); });
    return disabled && *disabled == "0";
}

} // namespace promtact::gates
