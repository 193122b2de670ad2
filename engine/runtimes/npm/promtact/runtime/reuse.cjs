// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides whether a worker can serve another incarnation. A new one takes longer to start and to
// warm up than most incarnations take to run.
//
// It can if the program has left no trace outside its own modules, which are then loaded again.
// So every property of the globals and of Node's modules must be as it was, and the program must
// have used nothing that keeps state elsewhere. Whatever is not listed here counts as such a use.
// A property on an object that only a call returns, such as the prototype of a socket's handle, is
// not seen. The simulator's audit finds an answer that depends on one.
"use strict";
const { readdirSync } = require("node:fs");
const Module = require("node:module");
const { inspect, types } = require("node:util");
const { runInNewContext } = require("node:vm");
const { MessagePort } = require("node:worker_threads");
const { quietly } = require("./guards.cjs");

const { apply, defineProperty, getOwnPropertyDescriptor, getPrototypeOf, isExtensible } = Reflect;
const { ownKeys } = Reflect;
const { is } = Object;
const { isMap, isSet } = types;

const MODULES = `assert assert/strict buffer crypto dgram dns dns/promises events fs fs/promises http
    module net os path process querystring readline stream stream/promises string_decoder timers
    timers/promises tls tty url util zlib`.split(/\s+/);
/** Besides those of the language. */
const GLOBALS = `AbortController AbortSignal Buffer DOMException Event EventTarget TextDecoder
    TextEncoder URL URLSearchParams atob btoa clearImmediate clearInterval clearTimeout crypto global
    performance process queueMicrotask setImmediate setInterval setTimeout
    structuredClone`.split(/\s+/);
/** The functions of those modules that keep state, such as net.setDefaultAutoSelectFamily(). */
const STATEFUL = /^(set(?!Timeout|Interval|Immediate)[A-Z]|register|(_linkedB|b)inding|getBuiltin)/;
/** Modules that were loaded again may never be freed, and a sweep has many processes. */
const HEAP_BYTES_MAX = 64 << 20;

const records = new Map(); // by object: what it was like
const settings = []; // the values of accessors that cannot be watched
const imported = []; // the entries of the caches of ES modules
const required = new Map(); // the arguments of each distinct require()
const { _load: load } = Module;
let ownModules, descriptors;
let isSpoiled = false;

const isObject = (value) => Object(value) === value;
const countDescriptors = () => readdirSync("/proc/self/fd").length;

function spoiling(original) {
    return new Proxy(original, {
        apply(target, self, values) {
            isSpoiled = true;
            return apply(target, self, values);
        },
    });
}

/** Notices the use of its setters and stateful functions. Returns the values of its getters. */
function watchAccess(owner) {
    const values = [];
    for (const key of ownKeys(owner)) {
        const { enumerable, get } = getOwnPropertyDescriptor(owner, key);
        if (get && enumerable && owner !== globalThis) values.push(owner[key]); // it may be lazy
        const { value, set, configurable } = getOwnPropertyDescriptor(owner, key);
        if (set && configurable) defineProperty(owner, key, { set: spoiling(set) });
        if (set && !configurable) settings.push([owner, key, owner[key]]);
        if (typeof value !== "function" || !STATEFUL.test(String(key))) continue;
        if (!defineProperty(owner, key, { value: spoiling(value) })) isSpoiled = true;
    }
    return values;
}

function watchGlobals() {
    const plain = new Set([...runInNewContext("Reflect.ownKeys(this)"), ...GLOBALS]);
    plain.delete("FinalizationRegistry");
    const values = [...plain].map((name) => globalThis[name]);
    for (const name of Object.getOwnPropertyNames(globalThis)) {
        if (plain.has(name)) continue;
        // The first use brings the property back, which is a change.
        const original = getOwnPropertyDescriptor(globalThis, name);
        const restored = () => defineProperty(globalThis, name, original) && globalThis;
        defineProperty(globalThis, name, {
            get: () => restored()[name],
            set: (value) => void (restored()[name] = value),
        });
    }
    const timeline = getPrototypeOf(performance);
    for (const name of Object.getOwnPropertyNames(timeline)) {
        const { value } = getOwnPropertyDescriptor(timeline, name);
        if (value && name !== "constructor") timeline[name] = spoiling(value);
    }
    return values;
}

function watchImports(LoadCache) {
    const note = (name) => void (isSpoiled ||= !MODULES.includes(name.replace(/^node:/, "")));
    const { set } = LoadCache.prototype;
    LoadCache.prototype.set = function (url, ...rest) {
        if (url.startsWith("node:")) note(url);
        else imported.push([this, url]);
        return set.call(this, url, ...rest);
    };
    Module._load = function (name, parent, ...rest) {
        if (Module.isBuiltin(name)) note(name);
        else if (parent) required.set(`${parent.path}\0${name}`, [name, { path: parent.path }]);
        return load.call(this, name, parent, ...rest);
    };
    Module.builtinModules = Module.builtinModules.filter((one) => !one.startsWith("internal/"));
}

function forgetModules() {
    for (const [cache, url] of imported.splice(0)) Map.prototype.delete.call(cache, url);
    for (const file of Object.keys(Module._cache)) {
        if (!ownModules.has(file)) delete Module._cache[file];
    }
    // require() has a private cache of resolved names. With it, a module that `import` has only
    // parsed would count as a cycle, and stay empty. Only a call that misses removes an entry.
    const { _resolveFilename } = Module;
    Module._resolveFilename = () => __filename;
    for (const values of required.values()) apply(load, Module, values);
    required.clear();
    Module._resolveFilename = _resolveFilename;
}

function record(roots) {
    const changing = [Module._cache, Module._pathCache, process.moduleLoadList, require.main];
    for (const pending = [...roots]; pending.length > 0;) {
        const object = pending.pop();
        if (!isObject(object) || records.has(object) || changing.includes(object)) continue;
        if (ArrayBuffer.isView(object) || object instanceof MessagePort) continue;
        const keys = ownKeys(object);
        const properties = keys.map((key) => getOwnPropertyDescriptor(object, key));
        const [prototype, extensible] = [getPrototypeOf(object), isExtensible(object)];
        const size = isMap(object) || isSet(object) ? object.size : undefined;
        records.set(object, { keys, properties, prototype, extensible, size });
        pending.push(prototype, ...properties.map((one) => one.value));
    }
}

function isUnchanged({ keys, properties, prototype, extensible, size }, object) {
    if (getPrototypeOf(object) !== prototype || isExtensible(object) !== extensible) return false;
    if (ownKeys(object).length !== keys.length) return false;
    if (size !== undefined && object.size !== size) return false;
    for (let i = 0; i < keys.length; i++) {
        const then = properties[i];
        const now = getOwnPropertyDescriptor(object, keys[i]);
        if (now === undefined || !is(now.value, then.value) || now.get !== then.get) return false;
        if (now.set !== then.set || now.writable !== then.writable) return false;
        if (now.enumerable !== then.enumerable || now.configurable !== then.configurable)
            return false;
    }
    return true;
}

/**
 * Call it before the program is first loaded, in a worker that has --expose-internals.
 * `shared` has the runtime's objects that the program can reach.
 */
exports.watch = async (shared) => {
    const { LoadCache } = require("internal/modules/esm/module_map");
    const modules = MODULES.map((name) => require(`node:${name}`));
    const owners = [...modules, inspect, console];
    const hidden = [[], new Map(), new Set(), ""].map((one) => one[Symbol.iterator]());
    hidden.push(...[async () => {}, function* () {}, async function* () {}].map(getPrototypeOf));
    const roots = quietly(() => [...new Set(owners)].flatMap(watchAccess));
    await new Promise((resolve) => process.nextTick(resolve)); // the new stdin ends in a tick
    roots.push(...watchGlobals(), ...watchAccess(globalThis), inspect.defaultOptions);
    watchImports(LoadCache);
    ownModules = new Set(Object.keys(Module._cache));
    descriptors = countDescriptors();
    record([globalThis, ...modules, ...roots, ...hidden.map(getPrototypeOf), ...hidden, ...shared]);
};

/** Whether the worker is as it was before the program. If so, it forgets the program's modules. */
exports.release = () => {
    if (isSpoiled || imported.length === 0) return false;
    records.forEach((one, object) => (isSpoiled ||= !isUnchanged(one, object)));
    isSpoiled ||= settings.some(([owner, key, value]) => !is(owner[key], value));
    if (isSpoiled || countDescriptors() !== descriptors) return false;
    if (process.memoryUsage().heapUsed > HEAP_BYTES_MAX) return false;
    forgetModules();
    return true;
};
