#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives each incarnation a worker thread, and with it fresh modules and globals. The worker
// replaces what leads to the real host, and only then loads the program.
"use strict";
const { existsSync } = require("node:fs");
const { resolve } = require("node:path");
const { pathToFileURL } = require("node:url");
const { Worker, isMainThread } = require("node:worker_threads");

/** `input` is what the previous worker has read from stdin and left over. */
function supervise(input) {
    const argv = process.argv.slice(2);
    // Forwarding the worker's output would make stdout and stderr non-blocking.
    const worker = new Worker(__filename, { argv, workerData: input, stdout: true, stderr: true });
    let next;
    worker.on("message", (message) => (next = message));
    worker.on("exit", (code) => (next ? supervise(next) : process.exit(code)));
}

async function load() {
    const guards = require("./guards.cjs");
    const host = require("./host.cjs");
    process.argv.splice(1, 2, resolve(process.argv[2]));
    require("./loop.cjs").install();
    require("./inputs.cjs").install();
    require("./sockets.cjs").install();
    require("./names.cjs").install();
    require("./timeouts.cjs").install();
    require("./jobs.cjs").install();
    const files = require("./files.cjs"); // it keeps some real functions
    guards.install(require("./disk.cjs").isSimulated);
    files.install();
    if (!require("./kernel.cjs").install() && process.env.PROMTACT_ALLOW_UNCONFINED === "0") {
        // The simulator says why it refuses. Loading the program could already do harm.
        require("../index.cjs").writeAll(1, '{"name":"unconfined","runtime":"nodejs"}\n');
        host.abort("the kernel does not confine this process");
    }
    require("node:module").syncBuiltinESMExports();
    process.on("beforeExit", () => {
        host.abort("the program did not reach run(); wait for timers and sockets in onStart()");
    });
    await import(pathToFileURL(process.argv[1]));
}

if (!isMainThread) {
    load();
} else if (existsSync(process.argv[2] ?? "")) {
    process.env.UV_THREADPOOL_SIZE = "1"; // reads of real files then complete in order
    process.env.UV_USE_IO_URING = "0";
    require("../inspector.cjs").claimPort();
    supervise();
} else {
    console.error("usage: node promtact_nodejs FILE [ARGUMENT...], where FILE must exist");
    process.exit(1);
}
