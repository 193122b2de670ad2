/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * Takes loopback packets on a detour: lo, node 1, the bridge, node 2, and the same way back.
 *
 * Faults on lo itself would be unreal. There a packet has no checksum and may stand for 64 KiB of
 * segments, and its sender is told of a drop. The veth device segments and checksums it first.
 */
#include "skb.bpf.h"

#define LOOPBACK_INDEX 1
/* No interface has an address that starts so. The last byte is the node, as the ports expect. */
#define DETOUR_MAC 0x06

__u32 wire_index; /* of node 1's interface */

static __always_inline long set_addresses(struct __sk_buff* skb, __u8 first, __u8 from, __u8 to) {
    const __u8 both[2 * ETH_ALEN] = {first, 0, 0, 0, 0, to, first, 0, 0, 0, 0, from};
    return bpf_skb_store_bytes(skb, 0, both, sizeof both, 0);
}

/* Multicast stays, because its delivery depends on the route that a detour would lose. */
static __always_inline int is_unicast(struct __sk_buff* skb) {
    const int v4 = skb->protocol == bpf_htons(ETH_P_IP);
    const __u32 destination = v4 ? offsetof(struct iphdr, daddr) : offsetof(struct ipv6hdr, daddr);
    __u8 first = 0;
    if (!v4 && skb->protocol != bpf_htons(ETH_P_IPV6)) return 0;
    if (bpf_skb_load_bytes(skb, ETH_HLEN + destination, &first, 1)) return 0;
    return first < (v4 ? 224 : 255);
}

/* At the egress of lo. */
SEC("tc")
int promtact_leave(struct __sk_buff* skb) {
    if (!is_unicast(skb) || set_addresses(skb, DETOUR_MAC, 1, 2)) return NO_OPINION;
    return bpf_redirect(wire_index, 0);
}

/* At the ingress of both nodes. */
SEC("tc")
int promtact_return(struct __sk_buff* skb) {
    __u8 to[ETH_ALEN] = {};
    if (bpf_skb_load_bytes(skb, 0, to, ETH_ALEN) || to[0] != DETOUR_MAC) return NO_OPINION;
    if (to[ETH_ALEN - 1] == 2)
        return set_addresses(skb, DETOUR_MAC, 2, 1) ? TC_ACT_SHOT : bpf_redirect(skb->ifindex, 0);
    return set_addresses(skb, 0, 0, 0) ? TC_ACT_SHOT : bpf_redirect(LOOPBACK_INDEX, BPF_F_INGRESS);
}

char promtact_license[] SEC("license") = "GPL";
