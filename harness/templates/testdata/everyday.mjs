// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The thread pool, files, contexts and HTTP/2, which must give the same results with and without a
// simulation.
import { AsyncLocalStorage } from "node:async_hooks";
import crypto from "node:crypto";
import dns from "node:dns";
import { once } from "node:events";
import fs from "node:fs";
import files from "node:fs/promises";
import http2 from "node:http2";
import net from "node:net";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import zlib from "node:zlib";

const HOST = "127.0.0.1";
const outcome = (work) => (async () => work())().catch(({ code }) => code);

async function pool() {
    const packed = await promisify(zlib.brotliCompress)("text".repeat(9999));
    return [
        (await promisify(zlib.brotliDecompress)(packed)).length,
        await outcome(() => promisify(zlib.gunzip)("not compressed")),
        (await promisify(crypto.pbkdf2)("a", "b", 2, 4, "sha256")).toString("hex"),
        new Uint8Array(await crypto.webcrypto.subtle.digest("SHA-256", packed))[0],
        await dns.promises.lookup("localhost", { family: 4 }),
    ];
}

async function disk() {
    await files.mkdir("data/inner", { recursive: true });
    fs.writeFileSync("data/log", "one\né\n");
    await promisify(fs.appendFile)("data/log", "end");
    const handle = await files.open("data/log", "r+");
    await handle.write("ON", 0);
    await handle.sync();
    await files.rename("data/log", "data/inner/moved");
    fs.writeSync(handle.fd, Buffer.from("-far"), 1, 3, 12);
    await handle.truncate(14);
    fs.copyFileSync("data/inner/moved", "data/copy");
    fs.unlinkSync("data/inner/moved");
    await handle.write("!", 1);
    const seen = [await handle.readFile("hex"), (await handle.stat()).nlink];
    seen.push((await promisify(fs.read)(handle.fd, Buffer.alloc(4), 1, 2, 0)).buffer);
    await handle.close();
    await pipeline(
        fs.createReadStream("data/copy"),
        zlib.createGzip(),
        fs.createWriteStream("data/z"),
    );
    seen.push(await text(fs.createReadStream("data/z").pipe(zlib.createGunzip())));
    for (const name of ["data", "."]) {
        const directory = await files.open(name);
        await directory.sync().then(() => directory.close());
    }
    for (const work of [
        () => files.readFile("data/missing"),
        () => files.writeFile("data/copy", "", { flag: "wx" }),
        () => fs.openSync("data/no/file", "w"),
        () => fs.readFileSync("data"),
        () => fs.mkdirSync("."),
        () => files.rmdir("data"),
        () => files.readdir("data/copy"),
        () => files.access("data/missing"),
        () => fs.statSync("data/copy").size,
        () =>
            fs.readdirSync("data", { withFileTypes: true }).map((one) => [one.name, one.isFile()]),
        () => ["data", "everyday.mjs"].every((name) => fs.readdirSync(".").includes(name)),
    ]) {
        seen.push(await outcome(work));
    }
    await files.rm("data", { recursive: true });
    return [...seen, fs.existsSync("data")];
}

async function contexts() {
    const storage = new AsyncLocalStorage();
    const after = (name, start) =>
        new Promise((done) =>
            storage.run(name, start, () => done(`${name}: ${storage.getStore()}`)),
        );
    const server = net.createServer((socket) => socket.resume().end("x"));
    await once(
        storage.run("server", () => server.listen(0, HOST)),
        "listening",
    );
    const connect = () =>
        net.connect({ port: server.address().port, host: "localhost", family: 4 });
    const seen = await Promise.all([
        after("accept", (done) => server.once("connection", done)),
        ...["connect", "data", "close"].map((event) =>
            after(event, (done) => connect().resume().once(event, done)),
        ),
        after("lookup", (done) => dns.lookup("localhost", done)),
        after("file", (done) => fs.readFile("missing", done)),
        after("zlib", (done) => zlib.gzip("", done)),
        after("random", (done) => crypto.randomBytes(1, done)),
        after("key", (done) => crypto.pbkdf2("a", "b", 1, 1, "sha256", done)),
    ]);
    server.close();
    return seen;
}

async function web() {
    const isNow = (date) => Math.abs(new Date(date) - Date.now()) < 600_000;
    const server = http2.createServer((request, response) => request.pipe(response));
    await once(server.listen(0, HOST), "listening");
    const session = http2.connect(`http://${HOST}:${server.address().port}`);
    const stream = session.request({ ":method": "PUT" });
    stream.write("one");
    const [headers] = await once(stream, "response");
    await once(stream.setTimeout(20), "timeout");
    const echo = await text(stream.end(Buffer.alloc(1e5, "a")));
    const seen = [headers[":status"], isNow(headers.date), echo.length];
    seen.push(session.socket.remoteAddress, session.socket.remotePort === server.address().port);
    const began = performance.now();
    seen.push((await promisify(session.ping.bind(session))()) <= performance.now() - began);
    await once(session.setTimeout(20), "timeout");
    await Promise.all([once(server, "close"), server.close(), session.close()]);
    const format = new Intl.DateTimeFormat("en", { year: "numeric" });
    const year = String(new Date().getFullYear());
    return [...seen, format.format() === year, format.formatToParts()[0].value === year];
}

console.log("saw", JSON.stringify([await pool(), await disk(), await contexts(), await web()]));
