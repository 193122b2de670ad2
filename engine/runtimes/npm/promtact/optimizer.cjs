// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A sweep spreads its events over many processes and short incarnations. So V8 optimizes most
// functions too early to gain from it, which costs a fifth of a program's CPU time.
"use strict";
const process = require("node:process");

/** Node.js 21 has replaced the flag with one that counts calls. */
const NEWEST_WITH_BUDGET = 20;
const flags = parseInt(process.versions.node) <= NEWEST_WITH_BUDGET && require("node:v8");

/** Lets a function run about 15 times as long first. Later workers start more slowly. */
exports.delay = () => void (flags && flags.setFlagsFromString("--interrupt-budget=1000000"));
