/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/* Reading and corrupting a packet at a TC hook. */
#ifndef PROMTACT_EBPF_SKB_BPF_H
#define PROMTACT_EBPF_SKB_BPF_H

#include <linux/pkt_cls.h>
#include <linux/tcp.h>
#include <linux/udp.h>

#include <promtact/base/choice.h>

#include "packet.bpf.h"

#define HEADER_BYTES 256
#define CHECKSUM_UDP_OFFSET 6
#define CHECKSUM_TCP_OFFSET 16

/* Offset of the payload behind the transport header; 0 when the packet has no payload. */
static __always_inline __u32 payload_offset(struct __sk_buff* skb, const struct packet* packet) {
    __u32 offset = packet->transport;
    if (packet->is_later_fragment) return offset;
    if (packet->protocol == IPPROTO_UDP) return offset + sizeof(struct udphdr);
    if (packet->protocol == IPPROTO_TCP) {
        __u8 words = 0;
        if (bpf_skb_load_bytes(skb, offset + 12, &words, 1)) return 0;
        return offset + (words >> 4) * 4;
    }
    return offset;
}

static __always_inline __u32 checksum_offset(const struct packet* packet) {
    if (packet->is_later_fragment) return 0;
    if (packet->protocol == IPPROTO_UDP) return packet->transport + CHECKSUM_UDP_OFFSET;
    if (packet->protocol == IPPROTO_TCP) return packet->transport + CHECKSUM_TCP_OFFSET;
    return 0;
}

/*
 * Flips one bit of the payload. With repair the checksum is brought along, so that no receiver
 * notices. The checksum adds up 16-bit words counted from the transport header, whose length is
 * even: a flipped bit lies in the high or the low byte of its word.
 */
static __always_inline int
flip_bit(struct __sk_buff* skb, const struct packet* packet, promtact_u64 bits, int repair) {
    const __u32 start = payload_offset(skb, packet);
    const __u32 end = packet->end < skb->len ? packet->end : skb->len;
    const __u32 checksum = checksum_offset(packet);
    __u32 bit, at;
    __u8 before, after;
    if (start == 0 || end <= start || end - start > 0xffff) return 0;
    bit = promtact_bounded(bits, (end - start) * 8);
    at = start + bit / 8;
    if (bpf_skb_load_bytes(skb, at, &before, 1)) return 0;
    after = before ^ (__u8)(1 << (bit & 7));
    if (bpf_skb_store_bytes(skb, at, &after, 1, 0)) return 0;
    if (repair && checksum) {
        const int low = (at - packet->transport) & 1;
        const __u64 from = low ? bpf_htons(before) : bpf_htons((__u16)(before << 8));
        const __u64 to = low ? bpf_htons(after) : bpf_htons((__u16)(after << 8));
        const __u64 flags = packet->protocol == IPPROTO_UDP ? BPF_F_MARK_MANGLED_0 | 2 : 2;
        bpf_l4_csum_replace(skb, checksum, from, to, flags);
    }
    return 1;
}

/* Makes the headers readable: the stack may keep all of a packet in fragments. */
static __always_inline void pull_headers(struct __sk_buff* skb) {
    const __u32 wanted = skb->len < HEADER_BYTES ? skb->len : HEADER_BYTES;
    if (skb->data_end - skb->data < wanted) bpf_skb_pull_data(skb, wanted);
}

/*
 * -1 means "no opinion" both to tcx and to clsact: programs of others behind this one still run.
 */
#define NO_OPINION TC_ACT_UNSPEC

#endif
