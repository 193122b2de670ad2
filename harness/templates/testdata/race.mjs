// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A timeout fires after a waiter was woken and before it resumes, and the phases keep their order.
import assert from "node:assert";
import { stat } from "node:fs";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

async function attempt() {
    let [state, raced] = ["waiting", false];
    const seen = [];
    setTimeout(() => (raced = state === "woken"), 1);
    for (let turns = Math.random() * 8; turns > 0; turns--) {
        await nextTurn();
        Buffer.alloc(500_000, "work");
    }
    state = "woken";
    await nextTurn();
    state = "resumed";
    await new Promise((done) => {
        stat("missing", () => {
            setTimeout(() => seen.push("first"), 1);
            setTimeout(() => done(seen.push("second")), 1);
            setImmediate(() => seen.push("immediate"));
        });
    });
    assert.deepEqual(seen, ["immediate", "first", "second"]);
    await sleep(1);
    return raced;
}

while (!(await attempt()));
console.log("saw the race");
