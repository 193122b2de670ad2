// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Puts calls.cjs behind the three forms of node:fs. Other paths reach the host, and its guards.
"use strict";
const fs = require("node:fs");
const { isGeneratorObject } = require("node:util").types;
const { REFUSED, calls, descriptors } = require("./calls.cjs");
const disk = require("./disk.cjs");
const host = require("./host.cjs");
const loop = require("./loop.cjs");

const isInside = (path) => disk.nameOf(path) !== undefined;
const isDirectory = (path) => isInside(path) && disk.isDirectory(disk.nameOf(path));

/** Whether the simulated disk answers a call. A real directory may hold simulated files. */
function isOurs(name, [first, second]) {
    if (name === "copyFile") return disk.isSimulated(second);
    if (name === "mkdtemp") return disk.isSimulated(`${first}XXXXXX`);
    if (descriptors.has(first) || disk.isSimulated(first)) return true;
    if (name === "mkdir") return Boolean(disk.realStatus(first));
    return /^(open|readdir|statfs)$/.test(name) && isDirectory(first);
}

function* steps(name, values) {
    try {
        const result = calls[name](...values);
        return isGeneratorObject(result) ? yield* result : result;
    } catch (error) {
        if (error.errno && !error.syscall) {
            error.syscall = /File$/.test(name) ? "open" : name;
            error.message += `, ${error.syscall}${error.path ? ` '${error.path}'` : ""}`;
        }
        throw error;
    }
}

const syncNow = ({ file, directory }) =>
    file ? host.files.sync(file) : host.files.syncDirectory(directory);
const syncLater = ({ file, directory }) =>
    file ? host.files.syncAsync(file) : host.files.syncDirectoryAsync(directory);

function runNow(name, values) {
    for (const work = steps(name, values); ;) {
        const { done, value } = work.next();
        if (done) return value;
        if (value) syncNow(value);
    }
}

/** Each step is a job of the pool, so two calls that overlap complete in either order. */
function runLater(name, values, callback) {
    const work = steps(name, values);
    function step() {
        let next;
        try {
            next = work.next();
        } catch (error) {
            return callback(error);
        }
        if (next.done) return callback(null, next.value);
        if (next.value && loop.hasStarted()) return void syncLater(next.value).then(later);
        if (next.value) syncNow(next.value);
        later();
    }
    const later = () => loop.job(step);
    later();
}

const promised = (name, ...values) =>
    new Promise((resolve, reject) => {
        runLater(name, values, (error, result) => (error ? reject(error) : resolve(result)));
    });

/** The asynchronous forms of read() can make their own buffer. */
function withBuffer([number, first, ...rest]) {
    if (ArrayBuffer.isView(first)) return [number, first, ...rest];
    return [number, first?.buffer ?? Buffer.alloc(16_384), first ?? {}];
}

function withCallback(name, values) {
    const callback = typeof values.at(-1) === "function" ? values.pop() : undefined;
    if (!callback && name !== "close") throw new TypeError("the callback must be a function");
    if (name === "read") values = withBuffer(values);
    const buffer = /^(read|writev?)$/.test(name) ? [values[1]] : [];
    runLater(name, values, (error, result) =>
        error || result === undefined ? callback?.(error) : callback(null, result, ...buffer),
    );
}

class FileHandle {
    constructor(fd) {
        this.fd = fd;
    }
    async close() {
        const { fd } = this;
        this.fd = -1;
        if (fd >= 0) await promised("close", fd);
    }
    async read(...given) {
        const values = withBuffer([this.fd, ...given]);
        return { bytesRead: await promised("read", ...values), buffer: values[1] };
    }
    async write(buffer, ...rest) {
        return { bytesWritten: await promised("write", this.fd, buffer, ...rest), buffer };
    }
    async writev(buffers, position) {
        return { bytesWritten: await promised("writev", this.fd, buffers, position), buffers };
    }
    readv() {
        return runNow("readv", []);
    }
    createReadStream(options) {
        return this.#stream(fs.createReadStream(null, { ...options, fd: this.fd }));
    }
    createWriteStream(options) {
        return this.#stream(fs.createWriteStream(null, { ...options, fd: this.fd }));
    }
    readLines(options) {
        const input = this.createReadStream(options);
        return require("node:readline").createInterface({ input, crlfDelay: Infinity });
    }
    [Symbol.asyncDispose]() {
        return this.close();
    }
    #stream(stream) {
        return stream.once("close", () => descriptors.has(this.fd) || (this.fd = -1));
    }
}
const METHODS = "sync datasync stat truncate chmod chown utimes readFile writeFile appendFile";
for (const name of METHODS.split(" ")) {
    FileHandle.prototype[name] = function (...values) {
        return withPromise(name.endsWith("File") ? name : `f${name}`, [this.fd, ...values]);
    };
}

async function withPromise(name, values) {
    if (name === "open") return new FileHandle(await promised(name, ...values));
    const data = values[1];
    const isStream = data?.[Symbol.asyncIterator] || Array.isArray(data);
    if (!/^(write|append)File$/.test(name) || !isStream) return promised(name, ...values);
    const chunks = [];
    for await (const chunk of data) chunks.push(Buffer.from(chunk));
    return promised(name, values[0], Buffer.concat(chunks), values[2]);
}

function replace(owner, property, name, run) {
    const original = owner[property];
    if (!original) return;
    function simulated(...values) {
        if (values[0] instanceof FileHandle) values[0] = values[0].fd;
        if (!isOurs(name, values)) return original.apply(this, values);
        return (REFUSED.includes(name) ? runNow : run)(name, values); // while the caller is known
    }
    // These include realpath.native, and what promisify() must know about read() and write().
    owner[property] = Object.defineProperties(
        simulated,
        Object.getOwnPropertyDescriptors(original),
    );
}

exports.FileHandle = FileHandle;

exports.install = () => {
    if (!host.isFirstRevision) {
        replace(fs.realpathSync, "native", "realpath", runNow);
        replace(fs.realpath, "native", "realpath", withCallback);
    }
    for (const name of Object.keys(calls)) {
        replace(fs, `${name}Sync`, name, runNow);
        if (name !== "exists") replace(fs, name, name, withCallback); // that one calls access()
        replace(fs.promises, name, name, withPromise);
    }
};
