// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A counter on node 1, which uses the parts of the helper that the template does not.
mod promtact;

use promtact::*;
use serde_json::{json, Value};

struct Counter {
    count: u64,
    bug: u64,
}

fn ready(cx: &mut Context<Counter>) {
    cx.check(cx.files.names() == ["a"], "names");
    cx.check(cx.files.read("a").unwrap() == b"abc\xff\0xy", "content");
    cx.agree("members", 0, &cx.members);
    cx.set_leader_term((cx.id == 1).then_some(1));
    cx.send(cx.id, &u64::MAX);
}

impl Node for Counter {
    type Message = u64;
    type Op = Invocation;

    fn start(cx: &mut Context<Self>) -> Self {
        println!("this must not reach stdout");
        let files = cx.files.clone();
        if files.names().is_empty() {
            files.save("a", b"abc");
            files.append("a", &[255, 1]);
            files.truncate("a", 4);
            files.write("b", b"");
            files.remove("b");
            files.write_async("a", 5, b"x", 1);
        } else {
            cx.reach("recovered");
            ready(cx);
        }
        let bug = cx.settings["bug"];
        Self { count: 0, bug }
    }

    fn on_disk(&mut self, cx: &mut Context<Self>, token: u64) {
        match token {
            1 => cx.files.append_async("a", b"y", 2),
            2 => cx.files.sync_async("a", 3),
            3 => cx.files.sync_directory_async(4),
            _ => ready(cx),
        }
    }

    fn on_message(&mut self, cx: &mut Context<Self>, _: NodeId, number: u64) {
        let view = if self.bug == 2 { cx.id } else { 7 };
        cx.observe("view", (number == u64::MAX).then_some(view));
    }

    fn on_request(&mut self, cx: &mut Context<Self>, request: Request<Invocation>) {
        if cx.id != 1 {
            return cx.reject(request.id);
        }
        if self.bug != 1 {
            self.count += request.op.value.as_u64().unwrap();
        }
        cx.reply(request.id, self.count);
    }

    fn on_operation(&mut self, cx: &mut Context<Self>, name: &str, targets: &[NodeId]) -> Decision {
        if cx.now < 45 {
            return Decision::Later;
        }
        cx.check(cx.id == 1, "the leader gets it");
        if name == "add" {
            cx.set_members(&[&cx.members, targets].concat(), 1);
        }
        cx.reach(name);
        Decision::Accept
    }
}

struct Increments;

impl Workload for Increments {
    fn generate(&mut self, mut draw: Draw) -> Invocation {
        Invocation {
            f: "increment".into(),
            value: json!(1 + draw.random.below(3)),
            ..Invocation::default()
        }
    }

    fn apply(&self, state: &Value, request: &Invocation) -> Vec<(Value, Value)> {
        let sum = state.as_u64().unwrap_or(0) + request.value.as_u64().unwrap();
        vec![(json!(sum), json!(sum))]
    }
}

fn main() -> std::io::Result<()> {
    run::<Counter>(Options {
        name: "counter",
        invariants: &["members"],
        goals: &["recovered", "add", "promote"],
        settings: &[Setting {
            name: "bug",
            min: 0,
            max: 2,
        }],
        operations: &["add"],
        leader_operations: &["promote"],
        eventually: &["view"],
        within: Some(20),
        workloads: &[("counter", || Box::new(Increments))],
        ..Options::default()
    })
}
