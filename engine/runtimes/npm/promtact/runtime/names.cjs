// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// node:dns, with a server that knows the nodes and answers at once.
"use strict";
const dns = require("node:dns");
const net = require("node:net");
const { promisify } = require("node:util");
const { binding } = require("./guards.cjs");
const { defer, job } = require("./loop.cjs");
const network = require("./network.cjs");

const TTL = 0;

function lookup(hostname, ...rest) {
    const [callback, options] = [rest.pop(), rest[0]];
    const address = net.isIP(hostname) ? hostname : network.resolve(hostname);
    const family = net.isIP(address);
    (address === hostname ? process.nextTick : defer)(() => {
        if (address && options?.all) return callback(null, [{ address, family }]);
        if (address) return callback(null, address, family);
        callback(notFound("getaddrinfo", hostname));
    });
}

lookup[promisify.custom] = async (hostname, options) => {
    const all = await promisify((done) => lookup(hostname, { all: true }, done))();
    return options?.all ? all : all[0];
};

function notFound(syscall, hostname) {
    const error = new Error(`${syscall} ENOTFOUND ${hostname}`);
    return Object.assign(error, { code: "ENOTFOUND", syscall, hostname });
}

function lookupService(address, port, callback) {
    const name = network.nameOf(address);
    job(() =>
        name ? callback(null, name, String(port)) : callback(notFound("getnameinfo", address)),
    );
}

lookupService[promisify.custom] = async (address, port) => ({
    hostname: await promisify((done) => lookupService(address, port, done))(),
    service: String(port),
});

/** The arguments of a query's completion. A node has only an A and a PTR record. */
function answer(query, name) {
    if (query === "getHostByAddr") {
        return network.nameOf(name) ? [0, [network.nameOf(name)]] : ["ENOTFOUND"];
    }
    const address = network.resolve(name.replace(/\.$/, ""));
    if (!address) return ["ENOTFOUND"];
    if (query === "queryAny") return [0, [{ type: "A", address, ttl: TTL }]];
    return query === "queryA" ? [0, [address], [TTL]] : ["ENODATA"];
}

exports.install = () => {
    Object.assign(dns, { lookup, lookupService });
    dns.promises.lookup = lookup[promisify.custom];
    dns.promises.lookupService = lookupService[promisify.custom];
    const channel = binding("cares_wrap").ChannelWrap.prototype;
    for (const query of Object.getOwnPropertyNames(channel)) {
        if (!/^(query|getHostByAddr)/.test(query)) continue;
        channel[query] = (request, name) => {
            job(() => request.oncomplete(...answer(query, name)));
            return 0;
        };
    }
};
