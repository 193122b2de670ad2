/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * Per-link faults at the TC egress of a bridge port. There the packet has left its sender, so TCP
 * sees a real loss, and a broadcast is decided once per receiver.
 *
 * The functions without `static` are verified once instead of once per loop iteration.
 */
#include <linux/bpf.h>

#include <promtact/ebpf/port_shared.h>

#include "index.bpf.h"
#include "limit.bpf.h"
#include "skb.bpf.h"

#define CATCH_UP_MAX 256
#define COPY_BIT (1ULL << 63) /* engine::copy_bit */
#define IPV4_SOURCE_OFFSET 12
#define IPV6_SOURCE_OFFSET 8
#define TCP_SEQUENCE_OFFSET 4
#define TCP_FLAGS_OFFSET 13
#define TCP_CHECK_OFFSET 16
#define TCP_FIN 0x01
#define TCP_SYN 0x02
#define TCP_RST 0x04
#define TCP_ACK 0x10
#define KIND(name) table.of_kind[PROMTACT_RULE_##name]
#define ONCE(word) (*(volatile __u64*)&(word))

struct promtact_port_table table;

/* Interface index of a port -> node id. The clients' port is absent unless a rule needs it. */
struct {
    __uint(type, BPF_MAP_TYPE_HASH);
    __uint(max_entries, PROMTACT_PORT_NODES);
    __type(key, __u32);
    __type(value, __u32);
} promtact_nodes SEC(".maps");

static __always_inline __u32 node_at(__u32 interface) {
    const __u32* node = bpf_map_lookup_elem(&promtact_nodes, &interface);
    return node ? *node : 0;
}

static __always_inline __u64
stream_of(const struct promtact_rule* rule, __u32 purpose, __u64 link) {
    return promtact_choose_stream(
        rule->seed, purpose,
        promtact_link(link / PROMTACT_PORT_NODES + 1, link % PROMTACT_PORT_NODES + 1));
}

static __always_inline int
chance(const struct promtact_rule* rule, __u32 purpose, __u64 link, __u64 index, __u32 ppm) {
    return promtact_chance(promtact_choose_at(stream_of(rule, purpose, link), index), ppm);
}

__noinline __u64 burst_next(__u64 chain, __u64 stream, __u32 enter_ppm, __u32 leave_ppm) {
    return promtact_burst_next(chain, stream, enter_ppm, leave_ppm);
}

__noinline int in_bad_state(__u64 slot, __u64 link, __u64 index) {
    const struct promtact_rule* rule = &table.rules[slot % PROMTACT_PORT_RULES];
    __u64* stored = &table.bursts[slot % PROMTACT_PORT_RULES][link % PROMTACT_PORT_LINKS];
    const __u64 stream = stream_of(rule, PROMTACT_PURPOSE_BURST_STATE, link);
    __u64 chain = ONCE(*stored);
    for (int i = 0; i < CATCH_UP_MAX && chain >> PROMTACT_BURST_HISTORY <= index; ++i)
        chain = burst_next(chain, stream, rule->enter_ppm, rule->leave_ppm);
    ONCE(*stored) = chain;
    const __u64 age = (chain >> PROMTACT_BURST_HISTORY) - 1 - index;
    if (age < PROMTACT_BURST_HISTORY) return chain >> age & 1;
    __sync_fetch_and_add(&table.errors, 1);
    return chain & 1;
}

/* 0 if the packet is not TCP. */
__noinline int tcp_flags(struct __sk_buff* skb) {
    struct packet packet = {};
    __u8 flags = 0;
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (packet.protocol != IPPROTO_TCP || packet.is_later_fragment) return 0;
    if (bpf_skb_load_bytes(skb, packet.transport + TCP_FLAGS_OFFSET, &flags, 1)) return 0;
    return flags;
}

static __always_inline int is_syn(struct __sk_buff* skb) {
    return (tcp_flags(skb) & (TCP_SYN | TCP_ACK)) == TCP_SYN;
}

/* Whether the segment neither opens nor closes its connection. */
static __always_inline int can_reset(struct __sk_buff* skb) {
    return (tcp_flags(skb) & (TCP_FIN | TCP_SYN | TCP_RST | TCP_ACK)) == TCP_ACK;
}

/* See PROMTACT_REACH_DATA. */
__noinline int has_data(struct __sk_buff* skb) {
    struct packet packet = {};
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (packet.protocol != IPPROTO_TCP) return 1;
    return packet.end > payload_offset(skb, &packet) || tcp_flags(skb) & TCP_FIN;
}

/* Notes how a port answers a SYN. Returns whether the segment is a prod. */
__noinline int watch_tcp(struct __sk_buff* skb) {
    struct packet packet = {};
    struct tcphdr tcp = {};
    const int flags = tcp_flags(skb);
    if (flags == PROMTACT_PROD_FLAGS) return 1;
    if (!(flags & TCP_ACK) || !(flags & (TCP_SYN | TCP_RST))) return 0;
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (bpf_skb_load_bytes(skb, packet.transport, &tcp, sizeof tcp)) return 0;
    /* Linux 6.12 and older lose a value's bounds in a byte swap. volatile keeps the masks. */
    const volatile __u64 port = bpf_ntohs(tcp.source);
    if (tcp.syn) table.accepted[port & 0xFFFF] = 1;
    if (tcp.rst && tcp.seq == 0) table.refused[port & 0xFFFF] = 1;
    return 0;
}

/* The source port above the destination port; 0 unless the packet is TCP or UDP. */
__noinline __u32 ports_of(struct __sk_buff* skb) {
    struct packet packet = {};
    __u32 ports = 0;
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (packet.protocol != IPPROTO_TCP && packet.protocol != IPPROTO_UDP) return 0;
    if (packet.is_later_fragment || bpf_skb_load_bytes(skb, packet.transport, &ports, 4)) return 0;
    return bpf_ntohl(ports);
}

/* Whether the packet goes to the rule's port, or comes back from it. */
static __always_inline int
uses_port(struct __sk_buff* skb, const struct promtact_rule* rule, __u64 link) {
    const __u32 ports = ports_of(skb);
    const __u64 from = link / PROMTACT_PORT_NODES % PROMTACT_PORT_NODES;
    const __u64 to = link % PROMTACT_PORT_NODES;
    return ((ports & 0xFFFF) == rule->port && rule->receivers[from] >> to & 1) ||
           (ports >> 16 == rule->port && rule->receivers[to] >> from & 1);
}

__noinline int rule_hits(struct __sk_buff* skb, __u64 rules, __u64 slot, __u64 link, __u64 index) {
    const struct promtact_rule* rule = &table.rules[slot % PROMTACT_PORT_RULES];
    const __u64 receivers = rule->receivers[link / PROMTACT_PORT_NODES % PROMTACT_PORT_NODES];
    if (!(rules >> slot & 1)) return 0;
    if (rule->port) {
        if (!uses_port(skb, rule, link)) return 0;
        table.bursts[slot % PROMTACT_PORT_RULES][link % PROMTACT_PORT_LINKS] = 1;
        return 1;
    }
    if (!(receivers >> link % PROMTACT_PORT_NODES & 1)) return 0;
    if (rule->only_port) {
        const __u32 ports = ports_of(skb);
        const int to = (ports & 0xFFFF) == rule->only_port && rule->side != PROMTACT_SIDE_SOURCE;
        const int from = ports >> 16 == rule->only_port && rule->side != PROMTACT_SIDE_DESTINATION;
        if (!to && !from) return 0;
    }
    if (rule->reach == PROMTACT_REACH_DATA) return has_data(skb) != 0;
    if (rule->reach != PROMTACT_REACH_BY_KIND) return 1;
    __sync_fetch_and_add(&table.seen[slot % PROMTACT_PORT_RULES], 1);
    switch (rule->kind) {
    case PROMTACT_RULE_FLAP:
        return (bpf_ktime_get_ns() - rule->origin_ns) % rule->cycle_ns >= rule->up_ns;
    case PROMTACT_RULE_LOSS:
        return chance(rule, PROMTACT_PURPOSE_LOSS, link, index, rule->ppm);
    case PROMTACT_RULE_BURST:
        return chance(
            rule, PROMTACT_PURPOSE_BURST_LOSS, link, index,
            in_bad_state(slot, link, index) ? rule->bad_ppm : rule->ppm);
    case PROMTACT_RULE_SYN:
        return is_syn(skb) && chance(rule, PROMTACT_PURPOSE_LOSS, link, index, rule->ppm);
    case PROMTACT_RULE_RESET:
        return chance(rule, PROMTACT_PURPOSE_LOSS, link, index, rule->ppm) && can_reset(skb);
    case PROMTACT_RULE_MTU:
        return skb->len - ETH_HLEN > rule->largest;
    case PROMTACT_RULE_DUPLICATE:
        return chance(rule, PROMTACT_PURPOSE_DUPLICATE, link, index, rule->ppm);
    case PROMTACT_RULE_CORRUPT:
        return chance(rule, PROMTACT_PURPOSE_CORRUPT, link, index, rule->ppm);
    default:
        return 1;
    }
}

__noinline __u64 hits_among(struct __sk_buff* skb, __u64 rules, __u64 link, __u64 index) {
    __u64 hits = 0;
    for (__u64 slot = 0; slot < PROMTACT_PORT_RULES && rules >> slot; ++slot)
        hits |= (__u64)(rule_hits(skb, rules, slot, link, index) & 1) << slot;
    return hits;
}

static __always_inline __u64 lowest_slot(__u64 rules) {
    /* volatile keeps this from becoming a count of trailing zeros, on which clang 14 crashes. */
    const volatile __u64 below = ~rules & (rules - 1);
    return (__u64)__builtin_popcountll(below) % PROMTACT_PORT_RULES;
}

/* Returns whether there was any rule to count. */
__noinline int count_fired(__u64 rules) {
    const int any = rules != 0;
    for (int i = 0; i < PROMTACT_PORT_RULES && rules; ++i, rules &= rules - 1)
        __sync_fetch_and_add(&table.fired[lowest_slot(rules)], 1);
    return any;
}

/* The corrupt rules that leave the checksum wrong, so that the receiver drops the packet. */
__noinline __u64 detected_among(__u64 rules) {
    __u64 detected = 0;
    for (__u64 slot = 0; slot < PROMTACT_PORT_RULES && rules >> slot; ++slot)
        detected |= (__u64)(table.rules[slot].repair_checksum ^ 1) << slot;
    return detected & rules;
}

/* Returns whether to drop: detected damage to a packet without payload is damage to its header. */
__noinline int corrupt(struct __sk_buff* skb, __u64 rules, __u64 link, __u64 index) {
    const __u64 detected = detected_among(rules);
    const struct promtact_rule* rule = &table.rules[lowest_slot(detected ? detected : rules)];
    const __u64 stream = stream_of(rule, PROMTACT_PURPOSE_CORRUPT_BIT, link);
    struct packet packet = {};
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    const int flipped =
        flip_bit(skb, &packet, promtact_choose_at(stream, index), rule->repair_checksum);
    if (!flipped && rule->repair_checksum) return 0;
    count_fired(rules);
    return !flipped;
}

/* Sends a copy on at once. The mark says that it has been decided. */
static __always_inline long copy_to_port(struct __sk_buff* skb, __u32 from) {
    skb->mark = from;
    const long failed = bpf_clone_redirect(skb, skb->ifindex, 0);
    skb->mark = 0;
    return failed;
}

static __always_inline long
append(struct __sk_buff* skb, const struct promtact_relay_trailer* trailer) {
    const __u32 length = skb->len;
    return bpf_skb_change_tail(skb, length + sizeof *trailer, 0) ||
           bpf_skb_store_bytes(skb, length, trailer, sizeof *trailer, 0);
}

/* The relay holds the copy back like any other packet. The second of the two has its own draws. */
static __always_inline long
copy_to_relay(struct __sk_buff* skb, struct promtact_relay_trailer* trailer) {
    const __u32 length = skb->len;
    if (append(skb, trailer)) return -1;
    __sync_fetch_and_add(&table.diverted, 1);
    const long failed = bpf_clone_redirect(skb, table.tap_index, 0);
    trailer->index |= COPY_BIT;
    return bpf_skb_change_tail(skb, length, 0) ? -1 : failed;
}

static __always_inline void
duplicate(struct __sk_buff* skb, __u64 rules, struct promtact_relay_trailer* trailer) {
    if ((trailer->rules ? copy_to_relay(skb, trailer) : copy_to_port(skb, trailer->from)) < 0) {
        __sync_fetch_and_add(&table.errors, 1);
    } else {
        count_fired(rules);
    }
}

static __always_inline int divert(struct __sk_buff* skb, struct promtact_relay_trailer* trailer) {
    if (append(skb, trailer)) {
        __sync_fetch_and_add(&table.errors, 1);
        return TC_ACT_SHOT;
    }
    __sync_fetch_and_add(&table.diverted, 1);
    return bpf_redirect(table.tap_index, 0);
}

/* Exchanges two adjacent fields, which leaves every checksum valid. */
static __always_inline long swap_fields(struct __sk_buff* skb, __u32 offset, __u32 size) {
    __u8 both[2 * sizeof(struct in6_addr)] = {};
    return bpf_skb_load_bytes(skb, offset, both, 2 * size) ||
           bpf_skb_store_bytes(skb, offset, both + size, size, 0) ||
           bpf_skb_store_bytes(skb, offset + size, both, size, 0);
}

static __always_inline long advance_sequence(struct __sk_buff* skb, __u32 tcp, __u32 bytes) {
    __u32 before = 0;
    if (bpf_skb_load_bytes(skb, tcp + TCP_SEQUENCE_OFFSET, &before, 4)) return -1;
    const __u32 after = bpf_htonl(bpf_ntohl(before) + bytes);
    return bpf_skb_store_bytes(skb, tcp + TCP_SEQUENCE_OFFSET, &after, 4, 0) ||
           bpf_l4_csum_replace(skb, tcp + TCP_CHECK_OFFSET, before, after, 4);
}

/*
 * Sends the segment on as a reset, and turns it round into one for its sender. Each end finds the
 * sequence number that it expects next. Returns whether that worked.
 */
__noinline int reset_both_ends(struct __sk_buff* skb, __u32 from, __u32 to) {
    struct packet packet = {};
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    const __u32 tcp = packet.transport;
    __u16 before = 0; /* the header length and the flags */
    if (bpf_skb_load_bytes(skb, tcp + TCP_FLAGS_OFFSET - 1, &before, 2)) return 0;
    /* A reset is accepted only if it acknowledges the SYN, which counts as one byte. */
    if (before & bpf_htons(TCP_SYN) && advance_sequence(skb, tcp, 1)) return 0;
    const __u16 after = (before & bpf_htons(0xFF00)) | bpf_htons(TCP_RST | TCP_ACK);
    skb->mark = from;
    if (bpf_skb_store_bytes(skb, tcp + TCP_FLAGS_OFFSET - 1, &after, 2, 0) ||
        bpf_l4_csum_replace(skb, tcp + TCP_CHECK_OFFSET, before, after, 2) ||
        bpf_clone_redirect(skb, skb->ifindex, 0) < 0) {
        return 0;
    }
    skb->mark = to;
    const long failed = skb->protocol == bpf_htons(ETH_P_IP)
                            ? swap_fields(skb, ETH_HLEN + IPV4_SOURCE_OFFSET, 4)
                            : swap_fields(skb, ETH_HLEN + IPV6_SOURCE_OFFSET, 16);
    return !failed && !swap_fields(skb, 0, ETH_ALEN) && !swap_fields(skb, tcp, 2) &&
           !swap_fields(skb, tcp + TCP_SEQUENCE_OFFSET, 4);
}

/*
 * For half of the values of `choice`, sends a part of the payload on, so that the connection ends
 * inside even a short message. The segment then follows that part. Returns whether it is intact.
 */
__noinline int deliver_part(struct __sk_buff* skb, __u64 choice, __u32 from) {
    struct packet packet = {};
    struct tcphdr tcp = {};
    pull_headers(skb);
    parse((void*)(long)skb->data, (void*)(long)skb->data_end, &packet);
    if (bpf_skb_load_bytes(skb, packet.transport, &tcp, sizeof tcp)) return 0;
    const __u32 payload = packet.transport + tcp.doff * 4;
    if (choice & 1 || packet.end < payload + 2) return 1;
    const __u32 bytes = 1 + (choice >> 1) % (packet.end - payload - 1);
    return !shorten(skb, &packet, &tcp, payload + bytes) && copy_to_port(skb, from) >= 0 &&
           !advance_sequence(skb, packet.transport, bytes);
}

static __always_inline int
reset(struct __sk_buff* skb, __u64 rules, __u64 index, __u32 from, __u32 to) {
    const struct promtact_rule* rule = &table.rules[lowest_slot(rules)];
    const __u32 senders_port = skb->ingress_ifindex;
    /* A closed port also gets packets that no reset answers. */
    const int flags = tcp_flags(skb);
    if (!(flags & (TCP_SYN | TCP_ACK)) || flags & TCP_RST) {
        count_fired(rules);
        return TC_ACT_SHOT;
    }
    if ((rule->splits && !deliver_part(skb, promtact_choose_at(rule->seed, index), from)) ||
        !reset_both_ends(skb, from, to)) {
        __sync_fetch_and_add(&table.errors, 1);
        return TC_ACT_SHOT;
    }
    count_fired(rules);
    return bpf_redirect(senders_port, 0);
}

/* Counts what apply_limit() has done, and returns what is left to do. */
__noinline int limit_reply(struct __sk_buff* skb, __u64 rules) {
    const struct promtact_rule* rule = &table.rules[lowest_slot(rules)];
    const int verdict = apply_limit(skb, rule->seed, rule->only_port, rule->limit);
    if (verdict == LIMIT_SHORTENED || verdict == LIMIT_DROP) count_fired(rules);
    if (verdict != LIMIT_FAILED) return verdict;
    __sync_fetch_and_add(&table.errors, 1);
    return LIMIT_DROP;
}

/* A bridge floods unicast frames until it has learnt their address. Node n's address ends in n. */
static __always_inline int is_for_another_node(struct __sk_buff* skb, __u32 node) {
    __u8 address[ETH_ALEN] = {};
    bpf_skb_load_bytes(skb, 0, address, ETH_ALEN);
    return !(address[0] & 1) && address[ETH_ALEN - 1] != (node == table.clients ? 0 : node);
}

SEC("tc")
int promtact_port(struct __sk_buff* skb) {
    /* Copies and relayed frames carry their sender as the mark. veth clears a node's own marks. */
    const __u32 mark = skb->mark;
    const __u32 from = mark ? mark : node_at(skb->ingress_ifindex);
    const __u32 to = node_at(skb->ifindex);
    if (!from || from > PROMTACT_PORT_NODES) return NO_OPINION;
    /* A frame with a mark had left the node before. */
    if (!mark && ONCE(table.silent) >> (from - 1) & 1) return TC_ACT_SHOT;
    if (!to) return NO_OPINION;
    if (is_for_another_node(skb, to)) return TC_ACT_SHOT;
    if (!mark && table.watches_tcp && watch_tcp(skb)) return NO_OPINION;

    const __u64 link = ((from - 1) * PROMTACT_PORT_NODES + to - 1) % PROMTACT_PORT_LINKS;
    const __u64 active = ONCE(table.active);
    if (mark) {
        /* Already decided, but a partition also stops what is in flight. */
        const __u64 partitions = active & (KIND(BLOCK) | KIND(FLAP));
        return count_fired(hits_among(skb, partitions, link, 0)) ? TC_ACT_SHOT : NO_OPINION;
    }
    const __u64 index = next_index(&table.packets[link], link);
    const __u64 hits = hits_among(skb, active, link, index);
    const __u64 not_drops = KIND(DUPLICATE) | KIND(CORRUPT) | KIND(RESET) | KIND(RELAY);
    if (count_fired(hits & ~not_drops)) return TC_ACT_SHOT;
    const __u64 limits = hits & table.limiting;
    __u64 resets = hits & KIND(RESET) & ~limits;
    if (limits && !resets) {
        const int verdict = limit_reply(skb, limits);
        if (verdict == LIMIT_DROP) return TC_ACT_SHOT;
        if (verdict == LIMIT_RESET) resets = limits;
    }
    if (resets) return reset(skb, resets, index, from, to);
    struct promtact_relay_trailer trailer = {
        hits & KIND(RELAY), index, bpf_ktime_get_ns(), from, to};
    const __u64 damage = hits & KIND(CORRUPT);
    /* As in the simulator, a packet that its checksum will drop leaves no copy. */
    if (hits & KIND(DUPLICATE) && !detected_among(damage))
        duplicate(skb, hits & KIND(DUPLICATE), &trailer);
    if (damage && corrupt(skb, damage, link, index)) return TC_ACT_SHOT;
    return trailer.rules ? divert(skb, &trailer) : NO_OPINION;
}

char promtact_license[] SEC("license") = "GPL";
