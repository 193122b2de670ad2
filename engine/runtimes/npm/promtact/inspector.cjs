// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The processes of all nodes get the same --inspect flag, and only the first can have its port.
"use strict";
const { writeFileSync } = require("node:fs");
const process = require("node:process");

const PORTS_MAX = 256;

/** Takes the next free port if the flag's is in use, and tells the user's terminal. */
exports.claimPort = () => {
    const flags = [...(process.env.NODE_OPTIONS ?? "").split(" "), ...process.execArgv];
    const given = flags.filter((one) => /^--inspect(-brk|-wait)?(=|$)/.test(one)).join(" ");
    if (!given) return;
    const inspector = require("node:inspector");
    if (inspector.url()) return;
    const [host, first] = [/=(?:\[(\S+)\]|(\S+)):\d+/.exec(given), process.debugPort];
    for (let port = first + 1; !inspector.url() && port < first + PORTS_MAX; port++) {
        inspector.open(port, host?.[1] ?? host?.[2]);
    }
    if (!/--inspect-(brk|wait)/.test(given)) return;
    try {
        writeFileSync("/dev/tty", `a node waits for a debugger on ${inspector.url()}\n`);
    } catch {
        // There is no terminal.
    }
    inspector.waitForDebugger();
};
