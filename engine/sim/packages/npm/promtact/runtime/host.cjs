// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The simulated machine of one incarnation, and its exchange with the simulator.
"use strict";
const { writeSync } = require("node:fs");
const { parentPort, workerData } = require("node:worker_threads");
const { Input, openFilesEarly } = require("../index.cjs");
const { suspend } = require("./kernel.cjs");

const TICK_MS = 10;
const realExit = process.exit;

function writeAll(descriptor, data) {
    const bytes = Buffer.from(data);
    for (let done = 0; done < bytes.length;) done += writeSync(descriptor, bytes, done);
}

/** Ends the incarnation without any cleanup, like a crash. */
function exit(code) {
    process.removeAllListeners("exit");
    suspend();
    realExit(code);
}

const input = new Input(workerData);
const nextLine = () => input.next() ?? exit(0);

const first = JSON.parse(nextLine());
let isFirstTaken = false;
const { node: id = 1, nodes = 1, seed = 0, now = 0, settings = {}, files = {} } = first;
const unsent = []; // until the program has made its node

const host = (module.exports = {
    id,
    nodes,
    now,
    EPOCH_MS: Date.UTC(2024, 0, 1),
    files: openFilesEarly(files),
    stamps: new Map(Object.entries(first.stamps ?? {})),
    isFirstRevision: first.revision === 1, // it replays a case of 0.8.0 by its rules
    hasSlowTurns: settings.slowTurns !== 0,
    tickMs: settings.tickMs ?? TICK_MS,
    milliseconds: () => host.now * host.tickMs,
    send: (...message) => unsent.push(message),

    attach(node) {
        host.send = node.send.bind(node);
        for (const message of unsent) host.send(...message);
    },

    /** The next event of this incarnation. The rest of the input goes to the main thread. */
    read() {
        if (!isFirstTaken) {
            isFirstTaken = true;
            return first;
        }
        const line = nextLine();
        const event = JSON.parse(line);
        if (event.event !== "start" && event.event !== "model") return event;
        input.putBack(line);
        parentPort.postMessage(input.unread());
        exit(0);
    },

    /** A generator like Math.random(), which is independent of the other streams. It is sfc32. */
    generator(stream) {
        let [a, b, c, count] = [stream, seed | 0, (seed / 2 ** 32) | 0, 1];
        function next() {
            const result = (a + b + count++) | 0;
            a = b ^ (b >>> 9);
            b = (c + (c << 3)) | 0;
            c = (((c << 21) | (c >>> 11)) + result) | 0;
            return result >>> 0;
        }
        for (let round = 0; round < 15; round++) next();
        return () => (next() * 2 ** 21 + (next() >>> 11)) / 2 ** 53;
    },

    /** The simulator tells failures apart by the last line of `text`. */
    abort(text) {
        writeAll(2, `${text}\n`);
        exit(1);
    },
});

// A worker's own streams are asynchronous, so a line would be shown with a later event.
process.stdout.write = process.stderr.write = (data, ...rest) => {
    writeAll(2, data);
    if (typeof rest.at(-1) === "function") process.nextTick(rest.at(-1));
    return true;
};
