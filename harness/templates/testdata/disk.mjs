// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ordinary uses of files, which must end alike on a real disk and on the simulated one.
import fs from "node:fs";
import files from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

async function sync(path) {
    const file = await files.open(path);
    await file.sync();
    await file.close();
}

export async function store(...syncs) {
    fs.mkdirSync("data");
    fs.writeFileSync("data/new", "value");
    if (syncs.includes("file")) await sync("data/new");
    fs.renameSync("data/new", "data/state");
    if (syncs.includes(".")) fs.fsyncSync(fs.openSync("."));
    if (syncs.includes("data")) await sync("data");
}

export const is_stored = () =>
    fs.existsSync("data/state") && fs.readFileSync("data/state", "utf8") === "value";

/** Whether no update is lost. */
export async function count(how) {
    async function add(number) {
        const value = Number(await files.readFile("count", "utf8"));
        await files.writeFile(`new${number}`, String(value + 1));
        await files.rename(`new${number}`, "count");
    }
    fs.writeFileSync("count", "0");
    let last;
    const start = (_, number) =>
        (last = how === "lock" && last ? last.then(() => add(number)) : add(number));
    await Promise.all(Array.from({ length: 100 }, start));
    return fs.readFileSync("count", "utf8") === "100";
}

export async function attributes() {
    const isFresh = (path) => Math.abs(Date.now() - fs.statSync(path).mtimeMs) < 1e6;
    const code = (work) => work.catch((error) => error.code);
    fs.mkdirSync("lock", { mode: 0o700 });
    const seen = [isFresh("lock")];
    await files.utimes("lock", new Date(1000), 2.5);
    const { atimeMs, mtime, mode } = fs.statSync("lock");
    seen.push(atimeMs, mtime, mode, String(fs.statSync("lock", { bigint: true }).mtimeNs));
    fs.writeFileSync("lock/file", "", { mode: 0o600 });
    seen.push(isFresh("lock"), fs.statSync("lock/file").mode);
    seen.push(await code(files.access("lock/file", fs.constants.X_OK)));
    const file = await files.open("lock/file");
    await file.chmod(0o740);
    await file.utimes(3, 4);
    await file.close();
    fs.renameSync("lock/file", "lock/moved");
    seen.push(await code(files.readlink("lock/moved")), fs.realpathSync.native("lock").slice(-5));
    fs.writeFileSync("lock/a%2F%25", "");
    seen.push(fs.readdirSync("lock"), fs.existsSync("lock%2Fmoved"));
    return [...seen, kept(), fs.statfsSync("lock").bavail > 0];
}

export const kept = () => [fs.statSync("lock/moved").mtimeMs, fs.statSync("lock/moved").mode];

/** A real timer can be up to 2 ms early, so that much is `slack` outside a simulation. */
export async function sleeps(slack = "0") {
    for (const delay of [10, 30, 10.5, 100].flatMap((one) => [one, one, one])) {
        const [began, up] = [performance.now(), process.uptime()];
        await sleep(delay + Number(slack));
        if (performance.now() - began < delay || process.uptime() - up < delay / 1000) return false;
    }
    return true;
}

if (process.argv[1].endsWith("disk.mjs")) {
    const [name, ...values] = process.argv.slice(2);
    if (name === "check") process.exit(Number(fs.readFileSync(0).length > 0 && !is_stored()));
    const result = await { store, count, attributes, sleeps }[name](...values);
    console.log("saw", JSON.stringify(result));
}
