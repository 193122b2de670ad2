// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A counter on node 1, which uses the parts of the helper that the template does not.
import { Node, run } from "./promtact_node.mjs";

const TEXT = "é\u2028\n".repeat(20000); // longer than a pipe's buffer

class Counter extends Node {
    count = 0;

    async onStart() {
        console.log("this must not reach stdout");
        const { files } = this;
        if (files.names().length > 0) {
            this.reach("recovered");
        } else {
            files.save("a", "abc");
            files.append("a", new Uint8Array([255, 1]));
            files.truncate("a", 4);
            files.write("b", "");
            files.remove("b");
            await files.writeAsync("a", 5, "x");
            await files.appendAsync("a", "y");
            await files.syncAsync("a");
            await files.syncDirectoryAsync();
        }
        this.check(files.names().join() === "a", "names");
        this.check(files.read("a").toString("latin1") === "abc\xff\0xy", "content");
        this.agree("members", 0, this.members);
        this.setLeaderTerm(this.id === 1 ? 1 : null);
        this.send(this.id, TEXT, `random ${Math.random()}`);
    }

    onMessage(_, text) {
        this.observe("view", text === TEXT && (this.settings.bug === 2 ? this.id : 7));
    }

    onRequest({ id, value }) {
        if (this.id !== 1) return this.reject(id);
        this.count += this.settings.bug === 1 ? 0 : value;
        this.reply(id, this.count);
    }

    onOperation(name, targets) {
        if (this.now < 45) return "later";
        this.check(this.id === 1, "the leader gets it");
        if (name === "add") this.setMembers([...this.members, ...targets], 1);
        this.reach(name);
        return "accept";
    }
}

class Increments {
    generate = () => ({ f: "increment", value: 1 + Math.floor(Math.random() * 3) });
    apply = (state, { value }) => [{ value: state + value, state: state + value }];
}

await run(Counter, {
    name: "counter",
    invariants: ["members"],
    goals: ["recovered", "add", "promote"],
    settings: [{ name: "bug", min: 0, max: 2 }],
    operations: ["add", { name: "promote", to: "leader" }],
    eventually: ["view"],
    within: 20,
    workloads: { counter: Increments },
});
