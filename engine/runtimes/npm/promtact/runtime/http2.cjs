// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives HTTP/2 the node's clock, and the behaviour that it has on a real socket.
"use strict";
const { EPIPE } = require("node:os").constants.errno;
const host = require("./host.cjs");

/** Replaces the round trip time that the callback of ping() or settings() gets. */
function timed(original, position) {
    return function (...values) {
        const [began, callback] = [host.milliseconds(), values.at(-1)];
        if (typeof callback === "function") {
            values[values.length - 1] = (...results) => {
                if (!results[0]) results[position] = host.milliseconds() - began;
                callback(...results);
            };
        }
        return original.apply(this, values);
    };
}

/** A session cannot read a simulated handle natively, so Node.js puts this class in between. */
function adaptWrapper(prototype) {
    const { doShutdown, doWrite } = prototype;
    prototype.doShutdown = function (request) {
        this.isShutDown = true;
        return doShutdown.call(this, request);
    };
    prototype.doWrite = function (request, buffers) {
        return this.isShutDown ? -EPIPE : doWrite.call(this, request, buffers); // or it asserts
    };
    for (const name of ["_getpeername", "_getsockname", "setKeepAlive"]) {
        prototype[name] = function (...values) {
            return this.stream?.[name]?.(...values) ?? {};
        };
    }
}

/** node:http2 does not export these classes. */
function adapt({ name, prototype }) {
    if (name.endsWith("Http2Session")) {
        const ping = timed(prototype.ping, 1);
        prototype.ping = function (...values) {
            const time = Buffer.from(BigUint64Array.of(process.hrtime.bigint()).buffer);
            const payload = typeof values[0] === "function" ? time : (values.shift() ?? time);
            return ping.call(this, payload, ...values);
        };
        prototype.settings = timed(prototype.settings, 2);
    } else if (name === "JSStreamSocket") {
        adaptWrapper(prototype);
    } else if (name === "ServerHttp2Stream") {
        const { respond } = prototype;
        prototype.respond = function (headers, options) {
            const names = Array.isArray(headers) ? headers : Object.keys(headers ?? {});
            if (options?.sendDate !== false && !names.some((one) => /^date$/i.test(one))) {
                const date = new Date().toUTCString();
                headers = Array.isArray(headers)
                    ? [...headers, "date", date]
                    : { ...headers, date };
            }
            return respond.call(this, headers, { ...options, sendDate: false });
        };
    }
}

module.exports = { adapt };
