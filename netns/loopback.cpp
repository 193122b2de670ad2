// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <netinet/in.h>

#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/rtnetlink.h>

#include <promtact/netns/loopback.hpp>
#include <promtact/netns/netlink_socket.hpp>

#include "message_internal.hpp"

namespace promtact::netns {

// Through netlink, because /proc/sys is read-only in most containers.
Result<void> prepare_loopback_detour(const Namespace& where) {
    ifinfomsg header{};
    header.ifi_index = 1; // in every namespace
    Message message{RTM_NEWLINK, 0, header};
    message.put_u32(IFLA_MTU, ETH_DATA_LEN);
    message.nest(IFLA_AF_SPEC, [&] {
        message.nest(AF_INET, [&] {
            message.nest(IFLA_INET_CONF, [&] {
                message.put_u32(IPV4_DEVCONF_ROUTE_LOCALNET, 1);
                message.put_u32(IPV4_DEVCONF_ACCEPT_LOCAL, 1);
            });
        });
    });
    PROMTACT_TRY_ASSIGN(NetlinkSocket inside, NetlinkSocket::open(where));
    return inside.request(message.get(), "configure lo");
}

} // namespace promtact::netns
