// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// UDP and TCP on top of the simulator's messages, which may be lost, repeated and reordered.
// The runtime for asyncio has the same protocol in network.py. An address is [ip, port].
"use strict";
const { refuse } = require("./guards.cjs");
const host = require("./host.cjs");

const [ANY, LOOPBACK] = ["0.0.0.0", "127.0.0.1"];
const SUBNET = "192.0.2."; // reserved for documentation, so no real host has such an address
const SEGMENT_BYTES = 16_384;
const BUFFER_BYTES = 262_144; // for sending, and again for receiving
// Above a usual round trip, and capped so that a short run sees the recovery from a partition.
const [RETRY_TICKS, RETRY_TICKS_MAX] = [10, 40];
const [CONNECT_TIMEOUT_MS, SEND_TIMEOUT_MS] = [127_000, 924_000]; // Linux's defaults
const SPLIT_CHANCE = 0.25; // finds a framing bug within a few writes, and keeps traces readable
const FIN_CHANCE = 0.5; // a program must survive both ways in which a kill ends a connection
// A packet to the node itself takes no time, so an endless exchange would stop the clock.
const OWN_PACKETS_PER_TICK = 1000;
const EMPTY = Buffer.alloc(0);

const random = host.generator(2);
const below = (limit) => Math.floor(random() * limit);
const ownIp = () => SUBNET + host.id;
let connections; // by id; closed ones stay, to repeat their last ack
let busy; // the connections that owe or await an ack
let held; // packets to the node itself, until the next tick
let nodes, ports, keptAlive, ownTick, ownPackets;

host.onBoot(() => {
    nodes = Array.from({ length: host.nodes }, (_, index) => index + 1);
    [ports, connections, busy, keptAlive] = [new Set(), new Map(), new Set(), new Set()];
    [held, ownTick, ownPackets] = [[], 0, 0];
});

const isGroup = (ip) => ip === `${SUBNET}255` || parseInt(ip) >= 224;

function resolve(name) {
    if (/^node[1-9]\d?$/i.test(name)) return SUBNET + name.slice(4);
    return name.toLowerCase() === "localhost" ? LOOPBACK : undefined;
}

function nameOf(ip) {
    if (ip.startsWith(SUBNET)) return `node${ip.slice(SUBNET.length)}`;
    return ip === LOOPBACK ? "localhost" : undefined;
}

/**
 * One end of a TCP connection. All packets but "ack" and "reset" are numbered from 0.
 * Each end has a random id, so a packet for an earlier incarnation matches no connection.
 */
class Connection {
    id = below(2 ** 48);
    established = false;
    sentFin = false;
    gotFin = false;
    closed = false;
    orphaned = false; // the process at the other end was killed
    error; // such as "ECONNRESET"
    unread = EMPTY;
    room = BUFFER_BYTES;
    retryDue = 0;
    onChange = () => {};
    #early = new Map(); // behind a gap or a full buffer
    #unacked = [];
    #sent = 0;
    #received;
    #owesAck = false;
    #heard = 0;
    #retryTicks = 0;
    #idleTicks = 0;
    #keepaliveLimitMs = 0;

    constructor(local, remote, peer = null, listener = null) {
        Object.assign(this, { local, remote, peer, listener });
        this.#received = peer === null ? 0 : 1;
        connections.set(this.id, this);
        this.push("syn");
    }

    /** Sends at once, so that the data keeps its order with the node's syncs. Returns the rest. */
    write(data) {
        while (data.length > 0 && this.room > 0) {
            let size = Math.min(data.length, this.room, SEGMENT_BYTES);
            if (random() < SPLIT_CHANCE) size = 1 + below(size);
            this.push("data", Buffer.from(data.subarray(0, size)));
            data = data.subarray(size);
        }
        return data;
    }

    read(size) {
        const data = this.unread.subarray(0, size);
        this.unread = this.unread.subarray(size);
        this.#reassemble();
        return data;
    }

    shutdown() {
        if (!this.sentFin && !this.error) this.push("fin");
        this.sentFin = true;
    }

    close() {
        this.closed = true;
        keptAlive.delete(this);
        if (this.unread.length > 0 || !this.established) this.reset();
        this.shutdown();
    }

    reset() {
        if (!this.error && this.peer !== null) this.#transmit({ kind: "reset" });
        this.#fail("ECONNRESET");
    }

    /** Probes after idleMs of silence, and gives up limitMs later. Undefined turns it off. */
    keepAlive(idleMs, limitMs) {
        keptAlive.delete(this);
        if (idleMs === undefined || this.error) return;
        [this.#idleTicks, this.#keepaliveLimitMs] = [Math.ceil(idleMs / host.tickMs), limitMs];
        keptAlive.add(this);
    }

    get awaitsAck() {
        return this.#unacked.length > 0;
    }

    get keepaliveDue() {
        return this.awaitsAck ? Infinity : this.#heard + this.#idleTicks;
    }

    push(kind, data = EMPTY) {
        if (this.#unacked.length === 0) {
            this.#heard = host.now;
            this.#retryIn(RETRY_TICKS);
        }
        this.#unacked.push({ kind, seq: this.#sent++, data });
        this.room -= data.length;
        busy.add(this);
        this.#transmit(this.#unacked.at(-1));
    }

    receive(packet) {
        if (packet.$packet === "reset") {
            // The kernel of a killed process sends a FIN instead if that had read everything.
            const isQuiet = this.#early.size === 0 && this.room === BUFFER_BYTES;
            if (this.orphaned && isQuiet) this.gotFin ||= random() < FIN_CHANCE;
            return this.#fail(this.established ? "ECONNRESET" : "ECONNREFUSED");
        }
        this.peer = packet.source;
        this.#heard = host.now;
        while (this.#unacked[0]?.seq < packet.ack) {
            this.room += this.#unacked.shift().data.length;
            this.#retryIn(RETRY_TICKS);
        }
        if (!this.established && this.listener) {
            if (!ports.has(this.listener)) return this.reset();
            this.listener.deliver(this);
        }
        this.established = true;
        if (packet.$packet !== "ack") {
            this.#oweAck();
            if (packet.seq >= this.#received) this.#early.set(packet.seq, packet);
            this.#reassemble();
        }
        this.onChange();
    }

    flush() {
        if (this.#unacked.length > 0 && this.retryDue <= host.now) {
            let limit = this.established ? SEND_TIMEOUT_MS : CONNECT_TIMEOUT_MS;
            if (this.#unacked.at(-1).kind === "keepalive") limit = this.#keepaliveLimitMs;
            if ((host.now - this.#heard) * host.tickMs >= limit) return this.#fail("ETIMEDOUT");
            for (const segment of this.#unacked) this.#transmit(segment);
            this.#retryIn(Math.min(2 * this.#retryTicks, RETRY_TICKS_MAX));
        }
        if (this.#owesAck) this.#transmit({ kind: "ack" });
        if (this.#unacked.length === 0) busy.delete(this);
    }

    #reassemble() {
        while (this.#early.has(this.#received) && this.unread.length < BUFFER_BYTES) {
            const packet = this.#early.get(this.#received);
            this.#early.delete(this.#received++);
            this.unread = Buffer.concat([this.unread, Buffer.from(packet.data, "base64")]);
            this.gotFin ||= packet.$packet === "fin";
            this.#oweAck();
        }
        if (this.closed && this.unread.length > 0) this.reset();
    }

    #oweAck() {
        this.#owesAck = true;
        busy.add(this);
    }

    #retryIn(ticks) {
        this.#retryTicks = ticks;
        this.retryDue = host.now + ticks;
    }

    #transmit({ kind, seq = 0, data = EMPTY }) {
        this.#owesAck = false;
        const fields = { source: this.id, target: this.peer, seq, ack: this.#received };
        send(kind, this.local, this.remote, data, fields);
    }

    #fail(code) {
        this.error ??= code;
        this.#early.clear();
        connections.delete(this.id);
        busy.delete(this);
        keptAlive.delete(this);
        this.onChange();
    }
}

function findPort(protocol, ip, number) {
    const overlaps = (port) => ip === ANY || port.ip === ANY || port.ip === ip;
    const matches = (port) => port.protocol === protocol && port.number === number;
    return [...ports].filter(matches).find(overlaps);
}

/** Returns {port} or {error}. A port listens once it has been given deliver(). */
function bind(protocol, ip, number) {
    if (![ANY, ownIp()].includes(ip) && !ip.startsWith("127.") && !isGroup(ip)) {
        return { error: "EADDRNOTAVAIL" };
    }
    if (findPort(protocol, ip, number)) return { error: "EADDRINUSE" };
    while (!number || findPort(protocol, ip, number)) number = 32_768 + below(61_000 - 32_768);
    const port = { protocol, ip, number, close: () => ports.delete(port) };
    ports.add(port);
    return { port };
}

function source({ ip, number }, remote) {
    if (ip !== ANY && !isGroup(ip)) return [ip, number];
    return [remote[0].startsWith("127.") ? LOOPBACK : ownIp(), number];
}

function route(ip) {
    if (ip.startsWith("127.")) return [host.id];
    if (!ip.startsWith(SUBNET) && !isGroup(ip)) {
        refuse(`${ip} is outside the simulation; use the names node1 to node${host.nodes}`);
    }
    return nodes.filter((node) => isGroup(ip) || ip === SUBNET + node);
}

/** All go at once, since a backlog would cause retransmissions that add to it. */
function releaseHeld() {
    if (ownTick === host.now) return;
    [ownTick, ownPackets] = [host.now, 0];
    for (const message of held.splice(0)) host.send(host.id, ...message);
}

function send(kind, from, to, data, fields = {}) {
    const packet = { $packet: kind, from, to, data: data.toString("base64"), ...fields };
    const text = data.toString("latin1", 0, 80).replace(/[^ -~]/g, ".");
    const note = kind === "probe" ? "(the process there was killed)" : "";
    const label = `${kind} ${from[1]}>${to[1]} ${text}${note}`.trimEnd();
    for (const node of route(to[0])) {
        if (node !== host.id && from[0].startsWith("127.")) {
            refuse(`a socket that is bound to ${from[0]} cannot reach node${node}`);
        }
        if (node === host.id) releaseHeld();
        if (node === host.id && ++ownPackets > OWN_PACKETS_PER_TICK) held.push([packet, label]);
        else host.send(node, packet, label);
    }
}

function receive(packet) {
    const { $packet: kind, to: local, from: remote } = packet;
    if (kind === "udp") {
        return findPort("udp", ...local)?.deliver?.(Buffer.from(packet.data, "base64"), remote);
    }
    const connection = connections.get(packet.target);
    if ([null, packet.source].includes(connection?.peer)) return connection.receive(packet);
    if (kind === "reset") return;
    const port = findPort("tcp", ...local);
    // A repeated "syn" makes a second connection, which the client resets.
    if (packet.target === null && port?.deliver) {
        return void new Connection(local, remote, packet.source, port);
    }
    send("reset", local, remote, EMPTY, { source: packet.target, target: packet.source });
}

const connectionsTo = (node) =>
    [...connections.values()].filter((one) => one.remote[0] === SUBNET + node);

/**
 * That node's process was killed. Its kernel's word must come through the network's faults, so each
 * connection asks for it.
 */
function probe(node) {
    for (const one of connectionsTo(node)) {
        if (!one.established || one.closed) continue;
        one.orphaned = true;
        one.push("probe");
    }
}

/** A packet has reached a node whose process is dead. */
function refusedBy(node) {
    for (const one of connectionsTo(node)) if (one.awaitsAck) one.receive({ $packet: "reset" });
}

/** Acknowledges and retransmits. Returns the tick at which to call it again. */
function flush() {
    releaseHeld();
    for (const one of keptAlive) if (one.keepaliveDue <= host.now) one.push("keepalive");
    for (const one of busy) one.flush();
    if (held.length > 0) return host.now + 1;
    let due = Infinity;
    for (const one of busy) due = Math.min(due, one.retryDue);
    for (const one of keptAlive) due = Math.min(due, one.keepaliveDue);
    return due;
}

Object.assign(exports, { ANY, LOOPBACK, ownIp, BUFFER_BYTES, Connection, resolve, nameOf });
Object.assign(exports, { bind, source, route, send, receive, probe, refusedBy, flush });
