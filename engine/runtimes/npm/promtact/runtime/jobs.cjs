// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What Node.js does on its thread pool, as jobs of the simulated loop.
"use strict";
const crypto = require("node:crypto");
const { binding } = require("./guards.cjs");
const { job, offload } = require("./loop.cjs");

function installCodec(codec) {
    const { init, close } = codec;
    codec.init = function (...values) {
        this.written = values.find((one) => typeof one === "function");
        return init.apply(this, values);
    };
    codec.close = function () {
        this.closed = true;
        return close.call(this);
    };
    codec.write = function (...values) {
        job(() => {
            if (!this.closed) this.writeSync(...values); // an error destroys the stream
            this.written();
        });
    };
}

exports.install = () => {
    for (const { prototype } of Object.values(binding("zlib"))) {
        if (prototype?.writeSync) installCodec(prototype);
    }
    for (const name of ["pbkdf2", "scrypt", "hkdf", "checkPrime", "sign", "verify"]) {
        const original = crypto[name];
        crypto[name] = (...values) => {
            if (typeof values.at(-1) !== "function") return original(...values);
            const callback = values.pop();
            offload((done) => original(...values, done), callback);
        };
    }
    const subtle = Object.getPrototypeOf(crypto.webcrypto.subtle);
    for (const name of Object.getOwnPropertyNames(subtle)) {
        if (name === "constructor" || name === "generateKey") continue;
        const original = subtle[name];
        subtle[name] = function (...values) {
            const result = original.apply(this, values);
            return new Promise((resolve) => {
                offload(
                    (done) => result.then(done, done),
                    () => resolve(result),
                );
            });
        };
    }
};
