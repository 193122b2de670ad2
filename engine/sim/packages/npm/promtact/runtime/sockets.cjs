// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Replaces the methods of libuv's TCP and UDP handles, so that Node's own net, dgram and http run
// on the simulated network. As in libuv, a method returns 0 or a negative errno.
"use strict";
const dgram = require("node:dgram");
const channels = require("node:diagnostics_channel");
const dns = require("node:dns");
const net = require("node:net");
const os = require("node:os");
const { promisify } = require("node:util");
const { SOCKET, binding, refuse } = require("./guards.cjs");
const host = require("./host.cjs");
const { defer } = require("./loop.cjs");
const network = require("./network.cjs");

const { ANY, LOOPBACK, OWN_IP } = network;
const { TCP, constants } = binding("tcp_wrap");
const { UDP } = binding("udp_wrap");
const stream = binding("stream_wrap");
const realClose = TCP.prototype.close;
const httpRequests = channels.channel("http.server.request.start");
const UV_EOF = -4095;
const READ_BYTES = 65_536;
const DATAGRAM_BYTES = 65_507;

const status = (code) => (code ? -os.constants.errno[code] : 0);
const destination = (ip, port) => [ip === ANY ? LOOPBACK : ip, Number(port)];
const each = (names, method) => Object.fromEntries(names.split(" ").map((name) => [name, method]));
const symbolOf = (object, name) =>
    Object.getOwnPropertySymbols(object).find((one) => one.description === name);

function describe(out, address) {
    if (!address) return status("ENOTCONN");
    Object.assign(out, { address: address[0], family: "IPv4", port: address[1] });
    return 0;
}

const common = {
    ...each("bind6 connect6 send6", () => status("EAFNOSUPPORT")),
    open: () => refuse(SOCKET),
    bind(ip, number) {
        const { port, error } = network.bind(this.protocol, ip, Number(number));
        this.port = port;
        return status(error);
    },
    getsockname(out) {
        if (!this.port) return describe(out, this.connection?.local ?? [ANY, 0]);
        const { ip, number } = this.port;
        return describe(out, this.remote ? network.source(this.port, this.remote) : [ip, number]);
    },
    getpeername(out) {
        return describe(out, this.remote);
    },
    close(callback) {
        this.closed = true;
        this.port?.close();
        this.connection?.close();
        this.connection?.onChange();
        defer(() => {
            realClose.call(this);
            callback?.();
        });
    },
};

const udp = {
    ...each("setBroadcast setTTL setMulticastTTL setMulticastLoopback", () => 0),
    ...each("setMulticastInterface addMembership dropMembership", () => 0),
    ...each("addSourceSpecificMembership dropSourceSpecificMembership", () => 0),
    protocol: "udp",
    bufferSize: () => network.BUFFER_BYTES,
    connect(ip, port) {
        this.remote = destination(ip, port);
        return 0;
    },
    disconnect() {
        this.remote = undefined;
        return 0;
    },
    recvStart() {
        this.port.deliver = (data, sender) => {
            if (this.remote && String(this.remote) !== String(sender)) return;
            const info = {};
            describe(info, sender);
            defer(() => this.closed || this.onmessage(data.length, this, data, info));
        };
        return 0;
    },
    recvStop() {
        if (this.port) this.port.deliver = undefined;
        return 0;
    },
    send(request, buffers, count, port, ip) {
        const [data, remote] = [Buffer.concat(buffers), this.remote ?? destination(ip, port)];
        if (data.length > DATAGRAM_BYTES) return status("EMSGSIZE");
        network.send("udp", network.source(this.port, remote), remote, data);
        return data.length + 1; // it has completed
    },
};

const tcp = {
    ...each("setNoDelay setKeepAlive setTypeOfService getTypeOfService", () => 0),
    protocol: "tcp",
    isStreamBase: false, // or the HTTP parser would read from the real handle
    bytesRead: 0,
    bytesWritten: 0,
    listen() {
        defer(() => makeHttpRepeatable(this[symbolOf(this, "owner_symbol")]));
        this.port.deliver = (connection) =>
            defer(() => {
                if (this.closed) connection.reset();
                else this.onconnection(0, attach(new TCP(constants.SOCKET), connection));
            });
        return 0;
    },
    connect(request, ip, port) {
        if (this.connection) return status(this.connecting ? "EALREADY" : "EISCONN");
        if (!this.port) this.bind(ANY, 0);
        const remote = destination(ip, port);
        this.connecting = request;
        attach(this, new network.Connection(network.source(this.port, remote), remote));
        return 0;
    },
    readStart() {
        this.wantsData = true;
        this.connection?.onChange();
        return 0;
    },
    readStop() {
        this.wantsData = false;
        return 0;
    },
    useUserBuffer(buffer) {
        this.userBuffer = buffer;
    },
    writeBuffer(request, data) {
        const { error, gotFin, sentFin } = this.connection ?? { error: "ENOTCONN" };
        if (error || sentFin) return status(gotFin || sentFin ? "EPIPE" : error);
        const rest = this.connection.write(data);
        if (rest.length > 0) this.writing = { request, rest };
        this.bytesWritten += data.length;
        stream.streamBaseState[stream.kBytesWritten] = data.length;
        stream.streamBaseState[stream.kLastWriteWasAsync] = Number(rest.length > 0);
        return 0;
    },
    writev(request, chunks, allBuffers) {
        const encode = (chunk, i) => (i % 2 ? [] : [Buffer.from(chunk, chunks[i + 1])]);
        const buffers = allBuffers ? chunks : chunks.flatMap(encode);
        return this.writeBuffer(request, Buffer.concat(buffers));
    },
    shutdown(request) {
        if (!this.connection) return status("ENOTCONN");
        this.connection.shutdown();
        defer(() => request.oncomplete(0));
        return 0;
    },
    reset(callback) {
        this.connection?.reset();
        this.close(callback);
        return 0;
    },
};
for (const encoding of ["Ascii", "Latin1", "Ucs2", "Utf8"]) {
    tcp[`write${encoding}String`] = function (request, text) {
        return this.writeBuffer(request, Buffer.from(text, encoding));
    };
}

function attach(handle, connection) {
    connection.onChange = () => defer(() => advance(handle) && connection.onChange());
    return Object.assign(handle, { connection, remote: connection.remote });
}

/** Makes the next callback that the connection's state allows. Returns false if there is none. */
function advance(handle) {
    const { connection, connecting, writing } = handle;
    const error = handle.closed ? "ECANCELED" : connection.error;
    if (writing && !error) writing.rest = connection.write(writing.rest);
    if (connecting && (connection.established || error)) {
        handle.connecting = undefined;
        connecting.oncomplete(status(error), handle, connecting, true, true);
    } else if (writing && (writing.rest.length === 0 || error)) {
        handle.writing = undefined;
        writing.request.oncomplete(status(error));
    } else if (!handle.wantsData || handle.closed || handle.ended) {
        return false;
    } else if (connection.unread.length > 0) {
        const data = connection.read(handle.userBuffer?.length ?? READ_BYTES);
        handle.bytesRead += data.length;
        handle.userBuffer?.set(data);
        stream.streamBaseState[stream.kReadBytesOrError] = data.length;
        stream.streamBaseState[stream.kArrayBufferOffset] = 0;
        handle.userBuffer = handle.onread(new Uint8Array(data).buffer) ?? handle.userBuffer;
    } else if (connection.gotFin || error) {
        handle.ended = true;
        const result = connection.gotFin ? UV_EOF : status(error);
        stream.streamBaseState[stream.kReadBytesOrError] = result;
        handle.onread();
    } else {
        return false;
    }
    return true;
}

/** The original starts a real timer. Node refreshes the one that it finds under this symbol. */
function setIdleTimeout(delay, callback) {
    const slot = symbolOf(this, "timeout");
    clearTimeout(this[slot]);
    this.timeout = delay;
    this[slot] = delay ? setTimeout(() => this.destroyed || this._onTimeout(), delay) : null;
    if (callback) this[delay ? "once" : "removeListener"]("timeout", callback);
    return this;
}

function lookup(hostname, ...rest) {
    const [callback, options] = [rest.pop(), rest[0]];
    const address = net.isIP(hostname) ? hostname : network.resolve(hostname);
    const family = net.isIP(address);
    (address === hostname ? process.nextTick : defer)(() => {
        if (address && options?.all) return callback(null, [{ address, family }]);
        if (address) return callback(null, address, family);
        const error = new Error(`getaddrinfo ENOTFOUND ${hostname}`);
        callback(Object.assign(error, { code: "ENOTFOUND", syscall: "getaddrinfo", hostname }));
    });
}

lookup[promisify.custom] = async (hostname, options) => {
    const all = await promisify((done) => lookup(hostname, { all: true }, done))();
    return options?.all ? all : all[0];
};

/** The handle learns an address in a later turn, when the caller's line has left the stack. */
function checkAddressEarly(prototype, name, addressOf) {
    const original = prototype[name];
    prototype[name] = function (...values) {
        const ip = addressOf(values);
        if (typeof ip === "string" && net.isIPv4(ip) && ip !== ANY) network.route(ip);
        return original.apply(this, values);
    };
}

function interfaceWith(address, netmask, bits) {
    const mac = `02:00:00:00:00:${host.id.toString(16).padStart(2, "0")}`;
    const internal = address === LOOPBACK;
    return [{ address, netmask, family: "IPv4", mac, internal, cidr: `${address}/${bits}` }];
}

/**
 * An HTTP server reads the real clock for its limits on slow requests, and it lists its
 * connections by their addresses in memory.
 */
function makeHttpRepeatable(server) {
    const list = server[symbolOf(server, "http.server.connections")];
    if (!list) return;
    const idOf = (parser) => parser.socket?._handle?.connection?.id ?? 0;
    list.expired = () => [];
    for (const [name, original] of Object.entries({ all: list.all, idle: list.idle })) {
        list[name] = function () {
            return original.call(this).sort((a, b) => idOf(a) - idOf(b));
        };
    }
}

exports.install = () => {
    Object.defineProperties(TCP.prototype, Object.getOwnPropertyDescriptors({ ...common, ...tcp }));
    Object.defineProperties(UDP.prototype, Object.getOwnPropertyDescriptors({ ...common, ...udp }));
    net.Socket.prototype.setTimeout = setIdleTimeout;
    checkAddressEarly(net.Socket.prototype, "connect", (all) => all.flat()[0]?.host ?? all[1]);
    checkAddressEarly(dgram.Socket.prototype, "send", (all) => all[4] ?? all[2]);
    dns.lookup = lookup;
    dns.promises.lookup = lookup[promisify.custom];
    os.hostname = () => `node${host.id}`;
    os.networkInterfaces = () => ({
        lo: interfaceWith(LOOPBACK, "255.0.0.0", 8),
        eth0: interfaceWith(OWN_IP, "255.255.255.0", 24),
    });
    httpRequests.subscribe(({ response }) => (response.sendDate = false)); // from the real clock
};
