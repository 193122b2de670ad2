// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Has the kernel stop the calls with which native code would reach a real server or file.
"use strict";
const { mkdirSync } = require("node:fs");

function ask(request) {
    try {
        mkdirSync(`/proc/promtact-${request}`);
    } catch {
        // The simulator answers this call if it can confine the process, and otherwise says so.
    }
}

/** Between two incarnations, Node.js writes its coverage, profiles and compile cache. */
exports.suspend = () => ask("suspend");

function allow(owner, name) {
    const original = owner[name];
    if (!original) return;
    owner[name] = (...values) => {
        ask("release");
        try {
            return original(...values);
        } finally {
            ask("confine");
        }
    };
}

exports.install = () => {
    allow(require("node:module"), "enableCompileCache");
    allow(require("node:module"), "flushCompileCache");
    if (process.env.NODE_V8_COVERAGE) allow(require("node:v8"), "takeCoverage");
    ask("confine");
};
