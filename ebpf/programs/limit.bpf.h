/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * Ends what a server sends on a TCP connection after a number of bytes. The segment that reaches
 * the limit ends there and gets a FIN, also when it is retransmitted. The server is reset only
 * once the client has acknowledged that FIN, so that neither loss nor delay changes what arrives.
 */
#ifndef PROMTACT_EBPF_LIMIT_BPF_H
#define PROMTACT_EBPF_LIMIT_BPF_H

#include <promtact/ebpf/port_shared.h>

#include "skb.bpf.h"

#define LIMITED_CONNECTIONS_MAX 8192
#define SUM_CHUNK_BYTES 64
#define SUM_CHUNKS_MAX 24 /* for an MTU of 1500 */

enum limit_verdict { LIMIT_PASS, LIMIT_SHORTENED, LIMIT_DROP, LIMIT_RESET, LIMIT_FAILED };

/* The same in both directions. */
struct connection_key {
    __u64 rule_seed;
    __u64 addresses[2];
    __u64 client_port;
};

struct connection_limit {
    __u32 end; /* the first sequence number that must not arrive */
    __u32 reached;
};

struct {
    __uint(type, BPF_MAP_TYPE_LRU_HASH);
    __uint(max_entries, LIMITED_CONNECTIONS_MAX);
    __type(key, struct connection_key);
    __type(value, struct connection_limit);
} promtact_limits SEC(".maps");

/* Adds the bytes from `at` to `end` to a checksum. Negative after an error. */
__noinline __s64 sum_bytes(struct __sk_buff* skb, __u32 at, __u32 end, __u32 sum) {
    for (int i = 0; i < SUM_CHUNKS_MAX && at < end; ++i, at += SUM_CHUNK_BYTES) {
        __be32 chunk[SUM_CHUNK_BYTES / 4] = {};
        /* volatile keeps the mask, from which the verifier learns the bounds. */
        const volatile __u64 last = (end - at < SUM_CHUNK_BYTES ? end - at : SUM_CHUNK_BYTES) - 1;
        if (bpf_skb_load_bytes(skb, at, chunk, (last & (SUM_CHUNK_BYTES - 1)) + 1)) return -1;
        sum = bpf_csum_diff(0, 0, chunk, sizeof chunk, sum);
    }
    return at < end ? -1 : (__s64)sum;
}

static __always_inline long set_ip_end(struct __sk_buff* skb, __u32 before, __u32 end) {
    const int v4 = skb->protocol == bpf_htons(ETH_P_IP);
    const __be16 length = bpf_htons(end - ETH_HLEN - (v4 ? 0 : sizeof(struct ipv6hdr)));
    const __u32 field =
        v4 ? offsetof(struct iphdr, tot_len) : offsetof(struct ipv6hdr, payload_len);
    if (bpf_skb_change_tail(skb, end, 0)) return -1;
    if (bpf_skb_store_bytes(skb, ETH_HLEN + field, &length, 2, 0)) return -1;
    if (!v4) return 0;
    return bpf_l3_csum_replace(
        skb, ETH_HLEN + offsetof(struct iphdr, check), bpf_htons(before - ETH_HLEN), length, 2);
}

/* Makes the segment end at the offset `end`, with the flags of `tcp`. */
static __always_inline long
shorten(struct __sk_buff* skb, struct packet* packet, struct tcphdr* tcp, __u32 end) {
    tcp->check = 0;
    if (set_ip_end(skb, packet->end, end)) return -1;
    if (bpf_skb_store_bytes(skb, packet->transport, tcp, sizeof *tcp, 0)) return -1;
    /* The pseudo-header. The prefix of a mapped IPv4 address adds nothing to a checksum. */
    __u32 sum = bpf_htonl(end - packet->transport + IPPROTO_TCP);
    sum = bpf_csum_diff(0, 0, (__be32*)packet->source, sizeof packet->source, sum);
    sum = bpf_csum_diff(0, 0, (__be32*)packet->destination, sizeof packet->destination, sum);
    const __s64 whole = sum_bytes(skb, packet->transport, end, sum);
    if (whole < 0) return -1;
    sum = (whole & 0xFFFF) + (whole >> 16);
    const __u16 check = ~(sum + (sum >> 16));
    return bpf_skb_store_bytes(skb, packet->transport + CHECKSUM_TCP_OFFSET, &check, 2, 0);
}

/* Takes the segments of both directions, and returns an enum limit_verdict. */
__noinline int apply_limit(struct __sk_buff* skb, __u64 rule_seed, __u32 port, __u32 bytes) {
    struct packet packet = {};
    struct tcphdr tcp = {};
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (packet.protocol != IPPROTO_TCP || packet.is_later_fragment) return LIMIT_PASS;
    if (bpf_skb_load_bytes(skb, packet.transport, &tcp, sizeof tcp) || tcp.rst) return LIMIT_PASS;
    const int reply = bpf_ntohs(tcp.source) == port;
    const __u64* source = (const __u64*)packet.source;
    const __u64* destination = (const __u64*)packet.destination;
    const struct connection_key key = {
        rule_seed,
        {source[0] ^ destination[0], source[1] ^ destination[1]},
        reply ? tcp.dest : tcp.source};
    if (tcp.syn) {
        if (!reply) bpf_map_delete_elem(&promtact_limits, &key); /* of an earlier connection */
        return LIMIT_PASS;
    }
    const __u32 payload = packet.transport + tcp.doff * 4;
    const __s32 length = packet.end - payload;
    if (reply && length > 0) {
        const struct connection_limit first = {bpf_ntohl(tcp.seq) + bytes, 0};
        if (!bpf_map_lookup_elem(&promtact_limits, &key))
            bpf_map_update_elem(&promtact_limits, &key, &first, BPF_NOEXIST);
    }
    struct connection_limit* limit = bpf_map_lookup_elem(&promtact_limits, &key);
    if (!limit) return reply && length > 0 ? LIMIT_FAILED : LIMIT_PASS;
    if (!reply) {
        const int has_fin = (__s32)(bpf_ntohl(tcp.ack_seq) - limit->end) > 0;
        return limit->reached && has_fin ? LIMIT_RESET : LIMIT_PASS;
    }
    const __s32 room = limit->end - bpf_ntohl(tcp.seq);
    if (length < room || (length == 0 && !tcp.fin)) return LIMIT_PASS;
    if (room < 0) return LIMIT_DROP;
    limit->reached = 1;
    tcp.fin = 1;
    return shorten(skb, &packet, &tcp, payload + room) ? LIMIT_FAILED : LIMIT_SHORTENED;
}

#endif
