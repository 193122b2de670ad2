// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Node 2 streams numbered bytes to node 1, and holds a second connection that is long idle.
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Node, run } from "./promtact_nodejs/index.mjs";

const RECORD = 8;
const numbered = (first, length) => Buffer.alloc(length).map((_, i) => (first + i) % 251);

class Streams extends Node {
    async onStart() {
        if (this.id === 1) return net.createServer((socket) => this.receive(socket)).listen(80);
        const idle = net.connect(80, "node1").on("error", ({ code }) => {
            this.check(
                code === "ECONNRESET" && this.now >= 600,
                "only a write learns of the power cut",
            );
            this.reach("reset");
        });
        setTimeout(() => idle.write("x"), 6000);
        const socket = net.connect(80, "node1");
        for (let record = 0; record < 60; record++) {
            socket.write(numbered(record * RECORD, RECORD));
            await sleep(20);
        }
        socket.end();
    }

    async receive(socket) {
        let [count, last] = [0, performance.now()];
        for await (const data of socket) {
            this.check(data.equals(numbered(count, data.length)), "in order");
            if (data.length !== RECORD) this.reach(data.length < RECORD ? "split" : "merged");
            if (performance.now() - last >= 600) this.reach("stalled");
            [count, last] = [count + data.length, performance.now()];
        }
        this.check(count === 60 * RECORD, "complete");
        this.reach("ended");
    }
}

await run(Streams, { name: "kv", goals: ["split", "merged", "stalled", "ended", "reset"] });
