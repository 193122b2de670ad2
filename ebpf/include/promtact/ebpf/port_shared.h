/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only */
/* Copyright the Promtact authors */
/* The memory that the bridge port program shares with its loader. */
#ifndef PROMTACT_EBPF_PORT_SHARED_H
#define PROMTACT_EBPF_PORT_SHARED_H

#include <promtact/base/choice.h>

enum promtact_port_limits {
    PROMTACT_PORT_NODES = 64,
    PROMTACT_PORT_LINKS = 64 * 64, /* numbered (from - 1) * 64 + (to - 1) */
    PROMTACT_PORT_RULES = 64,
    PROMTACT_BURST_HISTORY = 24
};

/* Which packets of its links a rule hits, and what happens to them. */
enum promtact_rule_kind {
    PROMTACT_RULE_BLOCK,     /* drop all */
    PROMTACT_RULE_FLAP,      /* drop all while the link is down */
    PROMTACT_RULE_LOSS,      /* drop with probability ppm */
    PROMTACT_RULE_BURST,     /* drop with ppm in the good state and bad_ppm in the bad one */
    PROMTACT_RULE_SYN,       /* drop TCP connection requests with ppm */
    PROMTACT_RULE_MTU,       /* drop IP packets above `largest` */
    PROMTACT_RULE_DUPLICATE, /* deliver twice with ppm */
    PROMTACT_RULE_CORRUPT,   /* flip one payload bit with ppm */
    PROMTACT_RULE_RESET,     /* replace a TCP segment by a reset to each end with ppm */
    PROMTACT_RULE_RELAY      /* divert all to the TAP device */
};

/* Which end of a packet must have a rule's `only_port`. */
enum promtact_rule_side { PROMTACT_SIDE_EITHER, PROMTACT_SIDE_DESTINATION, PROMTACT_SIDE_SOURCE };

/* Which of the packets that match its links and its port a rule hits. */
enum promtact_rule_reach {
    PROMTACT_REACH_BY_KIND,
    PROMTACT_REACH_ALL,
    PROMTACT_REACH_DATA, /* all but the TCP segments that have neither payload nor a FIN */
    PROMTACT_REACH_LIMIT /* reset: only what `only_port` sends beyond `limit` on a connection */
};

/*
 * With `watches_tcp`, a segment with exactly these flags passes every rule. A socket answers it
 * with an acknowledgement, which a rule can then turn into a reset.
 */
enum promtact_prod { PROMTACT_PROD_FLAGS = 0x32 /* URG, ACK and SYN */ };

/* One fault. It does not change while it is active. */
struct promtact_rule {
    promtact_u64 receivers[PROMTACT_PORT_NODES]; /* bit to - 1 of entry from - 1 */
    promtact_u64 seed;
    promtact_u64 origin_ns; /* flap: the start of a cycle on CLOCK_MONOTONIC */
    promtact_u64 up_ns;     /* flap */
    promtact_u64 cycle_ns;  /* flap */
    promtact_u64 largest;   /* mtu */
    promtact_u32 kind;
    promtact_u32 ppm;
    promtact_u32 bad_ppm;         /* burst */
    promtact_u32 enter_ppm;       /* burst */
    promtact_u32 leave_ppm;       /* burst */
    promtact_u32 repair_checksum; /* corrupt */
    promtact_u32 port;      /* block, reset: only this TCP and UDP port of the receivers; 0: any */
    promtact_u32 only_port; /* only packets with this TCP or UDP port at either end; 0: any */
    promtact_u32 side;
    promtact_u32 reach;
    promtact_u32 limit; /* in bytes, below 2^30 */
    promtact_u32 splits; /* reset: the start of half of the segments that it hits still arrives */
};

/* Sets of rules are bit masks, so one store to `active` switches any number of faults at once. */
struct promtact_port_table {
    promtact_u64 active;
    promtact_u64 of_kind[PROMTACT_RULE_RELAY + 1];
    promtact_u64 tap_index;
    promtact_u64 clients; /* the node id that stands for the clients' host; 0 if none does */
    promtact_u64 diverted;
    promtact_u64 errors; /* decisions that could not be carried out exactly */
    promtact_u64 fired[PROMTACT_PORT_RULES];
    promtact_u64 seen[PROMTACT_PORT_RULES];    /* with PROMTACT_REACH_BY_KIND, hit or not */
    promtact_u64 packets[PROMTACT_PORT_LINKS]; /* also the index of the link's next packet */
    struct promtact_rule rules[PROMTACT_PORT_RULES];
    /* A rule's state on each link: the chain of a burst, or 1 once a closed port has been hit. */
    promtact_u64 bursts[PROMTACT_PORT_RULES][PROMTACT_PORT_LINKS];
    promtact_u64 silent;      /* bit n - 1: drop whatever node n sends */
    promtact_u64 limiting;    /* the rules with PROMTACT_REACH_LIMIT */
    promtact_u64 watches_tcp; /* whether the two arrays below are filled */
    /* By TCP port: 1 once it has accepted, or refused, a connection. */
    unsigned char accepted[65536];
    unsigned char refused[65536];
};

/* Appended to a diverted frame. */
struct promtact_relay_trailer {
    promtact_u64 rules;
    promtact_u64 index;
    promtact_u64 time_ns;
    promtact_u32 from;
    promtact_u32 to;
};

/*
 * Advances a Gilbert-Elliott chain by one packet. The chain is one word: the number of packets so
 * far, above the states of the last PROMTACT_BURST_HISTORY (bit 0 is the newest, 1 is bad). Every
 * such word is a valid checkpoint, so CPUs that race on one link need no lock.
 */
PROMTACT_CHOICE_FN promtact_u64 promtact_burst_next(
    promtact_u64 chain, promtact_u64 stream, promtact_u32 enter_ppm, promtact_u32 leave_ppm) {
    const promtact_u64 count = chain >> PROMTACT_BURST_HISTORY;
    const promtact_u64 history = (chain << 1) & ((1ULL << PROMTACT_BURST_HISTORY) - 1);
    promtact_u64 bad = chain & 1;
    if (promtact_chance(promtact_choose_at(stream, count), bad ? leave_ppm : enter_ppm)) bad ^= 1;
    return (count + 1) << PROMTACT_BURST_HISTORY | history | bad;
}

#endif
