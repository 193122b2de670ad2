// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
"use strict";

const precedes = (a, b) => (a.due - b.due || a.order - b.order) < 0;

/** A binary heap of deadlines. Equal ones keep the order in which they were added. */
module.exports = class Deadlines {
    #heap = [];
    #added = 0;

    /** Returns the deadline. To cancel it, set its `timeout` to undefined. */
    add(due, timeout) {
        const [heap, deadline] = [this.#heap, { due, order: this.#added++, timeout }];
        let at = heap.length;
        for (; at > 0 && precedes(deadline, heap[(at - 1) >> 1]); at = (at - 1) >> 1) {
            heap[at] = heap[(at - 1) >> 1];
        }
        return (heap[at] = deadline);
    }

    /** The timeout of the first deadline that is not cancelled, or undefined. */
    earliest() {
        while (this.#heap.length > 0 && !this.#heap[0].timeout) this.#removeFirst();
        return this.#heap[0]?.timeout;
    }

    #removeFirst() {
        const heap = this.#heap;
        const last = heap.pop();
        if (heap.length === 0) return;
        let at = 0;
        for (let child = 1; child < heap.length; child = 2 * at + 1) {
            if (child + 1 < heap.length && precedes(heap[child + 1], heap[child])) child++;
            if (precedes(last, heap[child])) break;
            heap[at] = heap[child];
            at = child;
        }
        heap[at] = last;
    }
};
