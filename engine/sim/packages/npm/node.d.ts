// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the helper uses of @types/node, which not every package of Node.js includes.
declare module "node:buffer" {
  interface Buffer extends Uint8Array {
    toString(encoding?: string): string;
  }
  const Buffer: {
    from(data: string | Uint8Array, encoding?: string): Buffer;
    alloc(size: number): Buffer;
    concat(parts: Uint8Array[], size: number): Buffer;
  };
}
declare module "node:module" {
  function createRequire(url: string): (name: string) => any;
}
interface ImportMeta {
  url: string;
}
declare module "node:process" {
  const process: {
    exit(code: number): never;
    stdin: { setEncoding(encoding: string): AsyncIterable<string> };
    stdout: { write(text: string): boolean };
    stderr: { write(text: string): boolean };
  };
  export = process;
}
declare module "node:timers/promises" {
  function setImmediate(): Promise<void>;
}
declare const console: { trace(text: string): void };
