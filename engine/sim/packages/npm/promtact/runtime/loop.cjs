// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Timers and the phases of the event loop, in simulated time. Promises and nextTick() stay real.
"use strict";
const { AsyncResource } = require("node:async_hooks");
const { access } = require("node:fs");
const timers = require("node:timers");
const promises = require("node:timers/promises");
const { promisify } = require("node:util");
const host = require("./host.cjs");

// A program that polls with setImmediate() would otherwise stop the clock.
const TURNS_PER_TICK = 1000;
const realImmediate = timers.setImmediate;
const timeouts = new Map(); // by id, in the order in which they were started
const immediates = new Map();
const completions = [];
let lastId = 0;

class Scheduled {
    #referenced = true;
    #queue;

    constructor(queue, callback, values) {
        if (typeof callback !== "function") throw new TypeError("the callback must be a function");
        const scope = new AsyncResource(new.target.name);
        this.call = () => scope.runInAsyncScope(callback, this, ...values);
        this.id = ++lastId;
        this.#queue = queue.set(this.id, this);
    }
    ref() {
        this.#referenced = true;
        return this;
    }
    unref() {
        this.#referenced = false;
        return this;
    }
    hasRef() {
        return this.#referenced;
    }
    close() {
        this.#queue.delete(this.id);
        this.closed = true;
        return this;
    }
    [Symbol.toPrimitive]() {
        return this.id;
    }
}

class Timeout extends Scheduled {
    constructor(callback, delay, values, repeats) {
        super(timeouts, callback, values);
        this.delay = delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1;
        this.repeats = repeats;
        this.refresh();
    }
    refresh() {
        this.due = host.milliseconds() + this.delay;
        timeouts.delete(this.id);
        if (!this.closed) timeouts.set(this.id, this);
        return this;
    }
}

function earliest() {
    let first;
    for (const timeout of timeouts.values()) if (!first || timeout.due < first.due) first = timeout;
    return first;
}

const hasCallbacks = () => completions.length + immediates.size > 0;

function* callbacks() {
    for (let timeout; (timeout = earliest())?.due <= host.milliseconds(); ) {
        if (timeout.repeats) timeout.refresh();
        else timeouts.delete(timeout.id);
        yield timeout.call;
    }
    for (let turn = 0; turn < TURNS_PER_TICK && hasCallbacks(); turn++) {
        yield* completions.splice(0);
        for (const [id, { call }] of [...immediates]) if (immediates.delete(id)) yield call;
    }
}

/** Runs all that is due. Each callback gets a real turn, after which its promises have run. */
exports.settle = () =>
    new Promise((resolve) => {
        const pending = callbacks();
        realImmediate(function step() {
            // A read of a real file, as in import(), takes no simulated time. Queue up behind it.
            if (process.getActiveResourcesInfo().some((kind) => /^FSReq|CloseReq$/.test(kind))) {
                return access(__filename, () => realImmediate(step));
            }
            const { done, value: callback } = pending.next();
            if (done) return resolve();
            realImmediate(step);
            callback();
        });
    });

/** Runs the callback in the phase for I/O. */
exports.defer = (callback) => void completions.push(callback);

/** The tick at which settle() has work again. */
exports.nextDue = () =>
    hasCallbacks() ? host.now + 1 : Math.ceil((earliest()?.due ?? Infinity) / host.tickMs);

const clear = (one) => void (one instanceof Timeout ? one : timeouts.get(Number(one)))?.close();
const simulated = {
    setTimeout: (callback, delay, ...values) => new Timeout(callback, delay, values, false),
    setInterval: (callback, delay, ...values) => new Timeout(callback, delay, values, true),
    setImmediate: (callback, ...values) => new Scheduled(immediates, callback, values),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: (one) => void immediates.delete(one?.id),
};

function promised(start, value, { signal } = {}) {
    return new Promise((resolve, reject) => {
        const timer = start(() => {
            signal?.removeEventListener("abort", abort);
            resolve(value);
        });
        function abort() {
            timer.close();
            const error = new Error("The operation was aborted", { cause: signal.reason });
            reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
        }
        if (signal?.aborted) abort();
        else signal?.addEventListener("abort", abort, { once: true });
    });
}

const sleep = (delay, ...rest) => promised((done) => simulated.setTimeout(done, delay), ...rest);
const nextTurn = (...rest) => promised(simulated.setImmediate, ...rest);

async function* every(delay = 1, value, options) {
    for (let due = host.milliseconds() + delay; ; due += delay) {
        yield await sleep(due - host.milliseconds(), value, options);
    }
}

exports.install = () => {
    simulated.setTimeout[promisify.custom] = sleep;
    simulated.setImmediate[promisify.custom] = nextTurn;
    Object.assign(globalThis, simulated);
    Object.assign(timers, simulated);
    Object.assign(promises, { setTimeout: sleep, setImmediate: nextTurn, setInterval: every });
    promises.scheduler.wait = (delay, options) => sleep(delay, undefined, options);
    promises.scheduler.yield = nextTurn;
    AbortSignal.timeout = (delay) => {
        const controller = new AbortController();
        const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
        simulated.setTimeout(() => controller.abort(reason), delay);
        return controller.signal;
    };
    // V8 would compile on another thread. The HTTP parser of fetch() is such a module.
    WebAssembly.compile = async (bytes) => new WebAssembly.Module(bytes);
    WebAssembly.instantiate = async (source, imports) => {
        if (source instanceof WebAssembly.Module) return new WebAssembly.Instance(source, imports);
        const module = new WebAssembly.Module(source);
        return { module, instance: new WebAssembly.Instance(module, imports) };
    };
};
