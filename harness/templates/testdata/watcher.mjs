// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a client with two idle connections, one of them kept alive, sees of its server's end.
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const NAMES = { ECONNRESET: "closed", ECONNREFUSED: "refused", ETIMEDOUT: "timed out" };
const ending = (socket) =>
    once(socket.resume(), "end").then(
        () => "closed",
        ({ code }) => NAMES[code],
    );
const soon = (work) => Promise.race([work, sleep(2000, "silent")]);

export async function main(host, port) {
    const idle = ending(net.connect(port, host));
    const seen = [await ending(net.connect(port, host).setKeepAlive(true, 1000)), await soon(idle)];
    seen.push(await soon(ending(net.connect(port, host))));
    console.log("saw", JSON.stringify(seen));
}

if (process.argv[2]) await main("127.0.0.1", process.argv[2]).then(() => process.exit(0));
