// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Clocks, random numbers and the process id, from the simulated machine.
"use strict";
const crypto = require("node:crypto");
const os = require("node:os");
const host = require("./host.cjs");
const { job } = require("./loop.cjs");

const random = host.generator(1);

function installClocks() {
    const now = (Date.now = () => host.EPOCH_MS + host.milliseconds());
    globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
        apply: (Real) => new Real(now()).toString(),
        construct: (Real, values, target) =>
            Reflect.construct(Real, values.length > 0 ? values : [now()], target),
    });
    const dates = Intl.DateTimeFormat.prototype;
    const [{ get }, { formatToParts }] = [Object.getOwnPropertyDescriptor(dates, "format"), dates];
    Object.defineProperty(dates, "format", {
        get() {
            const format = get.call(this);
            return (date = now()) => format(date);
        },
    });
    dates.formatToParts = function (date = now()) {
        return formatToParts.call(this, date);
    };
    let started;
    host.onBoot(() => (started = host.milliseconds()));
    const elapsed = () => host.milliseconds() - started;
    Object.defineProperties(performance, {
        now: { value: elapsed, writable: true },
        timeOrigin: { get: () => host.EPOCH_MS + started },
    });
    // A real sleep overshoots. Without that, rounding can make a difference in seconds fall short.
    const extraPerMs = () => (host.isFirstRevision ? 0 : 0.001 / host.tickMs);
    process.uptime = os.uptime = () => (elapsed() * (1 + extraPerMs())) / 1000;
    process.hrtime = ([seconds, nanoseconds] = [0, 0]) => {
        const since = host.milliseconds() - seconds * 1000 - nanoseconds / 1e6;
        return [Math.floor(since / 1000), (since % 1000) * 1e6];
    };
    process.hrtime.bigint = () => BigInt(host.milliseconds()) * 1_000_000n;
}

function fill(target, offset = 0, count = undefined) {
    const unit = target.BYTES_PER_ELEMENT ?? 1;
    const bytes = new Uint8Array(target.buffer ?? target, target.byteOffset, target.byteLength);
    const end = count === undefined ? bytes.length : (offset + count) * unit;
    for (let i = offset * unit; i < end; i++) bytes[i] = random() * 256;
    return target;
}

function randomUUID() {
    const bytes = fill(Buffer.alloc(16));
    bytes[6] = 0x40 | (bytes[6] & 0x0f);
    bytes[8] = 0x80 | (bytes[8] & 0x3f);
    return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

function randomInt(first, second) {
    const [min, max] = second === undefined ? [0, first] : [first, second];
    if (!(min < max)) throw new RangeError("randomInt() needs a max above its min");
    return min + Math.floor(random() * (max - min));
}

function withOptionalCallback(draw) {
    return (...values) => {
        if (typeof values.at(-1) !== "function") return draw(...values);
        const result = draw(...values.slice(0, -1));
        job(() => values.at(-1)(null, result));
    };
}

exports.install = () => {
    installClocks();
    Math.random = random;
    const randomBytes = withOptionalCallback((size) => fill(Buffer.alloc(size)));
    Object.assign(crypto, {
        randomBytes,
        pseudoRandomBytes: randomBytes,
        randomFill: withOptionalCallback(fill),
        randomFillSync: fill,
        randomInt: withOptionalCallback(randomInt),
        randomUUID,
    });
    Object.assign(crypto.webcrypto, { getRandomValues: (target) => fill(target), randomUUID });
    const mainThread = { threadId: 0, isMainThread: true, parentPort: null, workerData: null };
    Object.assign(require("node:worker_threads"), mainThread);
    let pid;
    host.onBoot(() => (pid = randomInt(2, 2 ** 22)));
    Object.defineProperty(process, "pid", { get: () => pid });
};
