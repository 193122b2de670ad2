// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A sweep as a test of node:test or any other framework.
"use strict";
const { AssertionError } = require("node:assert");
const { spawn } = require("node:child_process");
const { once } = require("node:events");

/**
 * @typedef {object} SweepOptions
 * @property {number} [runs] the number of seeds; by default 100
 * @property {boolean} [runtime] false for a plain node program, which does not import the runtime
 * @property {string[]} [flags] more flags of `promtact sweep`, such as ["--corpus", "found"]
 * @property {string} [promtact] the executable, if it is not in PATH
 */

/**
 * Runs `promtact sweep`, and resolves with its report if it passes. Any other verdict rejects with
 * an AssertionError, whose message has the shrunk case and the command that replays it.
 * @param {string} scenario
 * @param {string | string[]} program the node program's file, or that and its arguments
 * @param {SweepOptions} [options]
 * @returns {Promise<string>}
 */
async function sweep(scenario, program, options = {}) {
    const { runs = 100, runtime = true, flags = [], promtact = "promtact" } = options;
    const launcher = runtime ? [require.resolve("./runtime/main.cjs")] : [];
    const command = [process.execPath, ...launcher].concat(program);
    const words = ["sweep", `--config=${scenario}`, `--runs=${runs}`, ...flags, "--", ...command];
    const child = spawn(promtact, words, { stdio: ["ignore", "pipe", "pipe"] });
    let report = "";
    for (const output of [child.stdout, child.stderr]) {
        output.setEncoding("utf8").on("data", (text) => (report += text));
    }
    const [code, signal] = await once(child, "close");
    if (code === 0) return report;
    throw new AssertionError({
        message: `promtact sweep ended with ${code ?? signal}:\n${report}`,
    });
}

module.exports = { sweep };
