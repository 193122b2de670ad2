// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ordinary Node.js code, which must observe the same on the real event loop as in a simulation.
import { createHash } from "node:crypto";
import dgram from "node:dgram";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import http from "node:http";
import net from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";
const failure = async (emitter) => (await once(emitter, "error"))[0].code;

async function listen(server) {
    await once(server.listen(0, HOST), "listening");
    return server.address().port;
}

async function timers() {
    const [seen, began] = [[], new Date()];
    clearTimeout(+setTimeout(() => seen.push("cancelled"), 1));
    setTimeout(() => {
        setImmediate(() => seen.push("immediate"));
        Promise.resolve().then(() => seen.push("promise"));
        process.nextTick(() => seen.push("tick"));
    }, 20);
    while (!seen.includes("immediate")) await nextTurn();
    await new Promise((resolve) => {
        const timer = setInterval(() => seen.push("again") > 5 && resolve(clearInterval(timer)), 5);
    });
    await sleep(1e6, 0, { signal: AbortSignal.timeout(20) }).catch(({ name }) => seen.push(name));
    return [...seen, Date.now() - began > 30, (await readFile(new URL(import.meta.url))).length];
}

async function streams() {
    const server = net.createServer({ allowHalfOpen: true });
    const port = await listen(server);
    const seen = [await failure(net.createServer().listen(port, HOST))];
    const client = net.connect({ port, host: "localhost", family: 4 });
    for (const name of ["lookup", "connect", "ready", "finish", "end", "close"]) {
        client.on(name, () => seen.push(name));
    }
    client.write("é", "latin1");
    client.write("é");
    client.end(Buffer.alloc(1e6, "0123456"));
    const [accepted] = await once(server, "connection");
    await sleep(50); // the buffers fill
    const hash = createHash("sha256");
    await once(accepted.on("data", (data) => hash.update(data)), "end");
    const facts = [accepted.remotePort === client.localPort, accepted.bytesRead];
    accepted.end(hash.digest("hex"));
    facts.push(await Promise.all([text(client), once(client, "close")]));

    const idle = net.connect(port, HOST);
    const [[silent]] = await Promise.all([once(server, "connection"), once(idle, "connect")]);
    await once(idle.setTimeout(20), "timeout");
    facts.push(await failure(net.connect(idle.localPort, HOST))); // bound, but not listening
    silent.resetAndDestroy();
    facts.push(await failure(idle));
    await once(server.close(), "close");
    return [seen, facts];
}

async function datagrams() {
    const [server, client] = [dgram.createSocket("udp4"), dgram.createSocket("udp4")];
    await once(server.bind(0, HOST), "listening");
    server.on("message", (data, { port, address }) => server.send([data, "!"], port, address));
    await new Promise((done) => client.connect(server.address().port, HOST, done));
    const error = await new Promise((done) => client.send(Buffer.alloc(65_508), done));
    client.send("one");
    const [data, sender] = await once(client, "message");
    await Promise.all([once(server.close(), "close"), once(client.close(), "close")]);
    return [error.code, String(data), sender.address, sender.family, sender.size];
}

async function web() {
    const server = http.createServer((request, response) => request.pipe(response));
    const url = `http://${HOST}:${await listen(server)}`;
    const [response] = await once(http.request(url, { method: "PUT" }).end("one"), "response");
    const seen = [response.statusCode, await text(response)];
    seen.push(await (await fetch(url, { method: "PUT", body: "two" })).text());
    server.close();
    server.closeAllConnections();
    return seen;
}

const parts = [await timers(), await streams(), await datagrams(), await web()];
console.log("saw", JSON.stringify(parts));
