# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Node programs and Maelstrom programs on a real cluster.

Faults wait for events, and a run that must fail ends at its failure, so load changes no verdict.
"""

import json
import os
import re
import sys
import textwrap
from typing import Any

from script_fixture import Case, main

PYTHON = ("--", sys.executable, "-S", "node.py")
LONG = 6000  # steps
# A follower rejects every request.
SINGLE = """
def on_start(self):
    self.values = {}
def on_request(self, request):
    if self.id != 2:
        return self.reject(request.id)
    if request.f == "write":
        self.values[request.key] = request.value
    self.reply(request.id, self.values.get(request.key))
"""
# n0 passes requests on to a service. It applies transactions itself, and claims to abort a third.
MAELSTROM = """
import json, sys
def send(to, /, **body):
    print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)
waiting, lists = [], {}
for message in map(json.loads, sys.stdin):
    body, me = message["body"], message["dest"]
    if body["type"] == "init":
        send(message["src"], type="init_ok", in_reply_to=body["msg_id"])
    elif "in_reply_to" in body:
        asked = waiting[body["in_reply_to"]]
        send(asked["src"], **{**body, "in_reply_to": asked["body"]["msg_id"]})
    elif me != "n0":
        print(json.dumps({**message, "dest": "n0"}), flush=True)
    elif body["type"] == "txn":
        for step in body["txn"]:
            if step[0] == "r":
                step[2] = lists.get(step[1])
            else:
                lists[step[1]] = lists.get(step[1], []) + [step[2]]
        code = {"type": "error", "code": 30} if body["msg_id"] % 3 == 0 else {"type": "txn_ok"}
        send(message["src"], **code, txn=body["txn"], in_reply_to=body["msg_id"])
    else:
        waiting.append(message)
        send(sys.argv[1], **{**body, "msg_id": len(waiting) - 1})
"""
PREDICATE = """read -r l; echo '{"name": "p", "predicates": ["sum"]}'
while read -r l; do echo "${l%%,*}, \\"effects\\": []}"; done"""


class Programs(Case):
    def setUp(self):
        super().setUp()
        self.finish(self.start("new", "abd", "--template", "python"), 0)
        self.home /= "abd"
        self.out = self.home / "out"

    def program(self, body, **hello):
        (self.home / "node.py").write_text(
            "from promtact_node import Node, run\nclass Subject(Node):\n"
            + textwrap.indent(textwrap.dedent(body), "    ")
            + f"\nrun(Subject, 'abd', **{hello})\n")

    def run_file(self, file, *words):
        return self.start("chaos", "-c", file, "--yes-really", "--out", "out", *words)

    def run_with(self, *words, operations_min=0, **fields):
        client = {"timeout": "1m", "minOperations": operations_min, "rate": 200}
        cluster = {"client": client, "ready": {"timeout": "2m"}, **fields.pop("cluster", {})}
        scenario = {"seed": 1, "nodes": 1, "steps": 4, "cluster": cluster, **fields}
        (self.home / "s.json").write_text(json.dumps(scenario))
        return self.run_file("s.json", *(words or PYTHON))


class Template(Programs):
    def test_the_template_runs_unchanged(self):
        process = self.run_file("scenario.json", *PYTHON)
        process.wait(600)
        self.finish(process, process.returncode, "a sequential order explains", "power 1,2,3",
                    'only the simulator covers "answer_within"')
        # On a busy host, no packet may meet the partition or the loss.
        self.assertIn(self.report()["verdict"], ("pass", "vacuous"))

    def test_a_restart_loses_what_was_not_synced(self):
        self.program("""
            def on_start(self):
                if self.files.read("kept") is not None:
                    self.check(self.files.read("kept") == b"aXc\\0d", "synced")
                    self.check(self.files.names() == ["kept", "new"], "renamed")
                    return self.synced()
                self.files.write("kept", b"abc")
                self.files.truncate("kept", 4)
                self.files.append("kept", b"d")
                self.files.save("gone", b"")
                self.files.remove("gone")
                self.files.write_async("kept", 1, b"X",
                                       lambda: self.files.sync_async("kept", self.synced))
            def synced(self):
                self.set_timer(1, 1)
            def on_timer(self, timer):
                self.files.save("old", b"")
                self.files.rename("old", "new")
                self.set_timer(1, 2)
            """)
        cut = {"type": "restart", "nodes": 1, "on": {"event": "rename", "match": "new"},
               "times": 99}
        self.finish(self.run_with(steps=LONG, faults=[cut]), 1, "undid the rename")
        self.assertEqual([one["name"] for one in self.report()["violations"]], ["renamed"])


class Properties(Programs):
    def test_followers_may_reject(self):
        self.program(SINGLE, answer_within=50)
        self.finish(self.run_with(nodes=2, workload={"compareAndSets": 0}, operations_min=20), 0,
                    "1 member served no final read", "read back through 1 of 2 nodes")

    def test_clients_follow_the_reported_leader(self) -> None:
        self.program(SINGLE.replace("self.values = {}", "self.values = {}; self.set_leader_term("
                                    "1 if self.id == 2 else None)"))
        load = {"clients": 3, "compareAndSets": 0}
        self.finish(self.run_with(nodes=3, steps=100, workload=load, operations_min=100), 0)
        # The read-back asks every node.
        end = json.loads((self.out / "report.json").read_text())["load_end_ns"]
        history = (self.out / "history.edn").read_text()
        ended = re.findall(r":type :(ok|fail),.* :time (\d+)", history)
        outcomes = [outcome for outcome, time in ended if int(time) < end]
        self.assertIn("fail", outcomes)
        self.assertLessEqual(outcomes.count("fail"), 4 + len(outcomes) / 10)

    def test_a_search_saves_a_broken_agreement_of_a_restarted_leader(self):
        self.program("""
            def on_start(self):
                self.files.save("starts", (self.files.read("starts") or b"") + b"x")
                self.agree("one start", self.id, len(self.files.read("starts")))
                self.set_leader_term(7 if self.id == 2 else None)
            """, invariants=["one start"])
        found = "for key 2, node 2 has 1 and node 2 has 2"
        search = "--runs 1 --shrink-time 0 --reruns 0 --save saved.json".split()
        self.finish(self.run_with(*search, *PYTHON, nodes=2, steps=LONG,
                                  faults=[{"type": "restart", "nodes": "leader"}]), 1, found)
        self.finish(self.start("chaos", "-c", "saved.json", "--yes-really"), 1, found)

    def test_what_was_never_exercised_is_vacuous(self):
        self.program("def on_start(self): self.reach('near')", invariants=["idle"],
                     goals=["near", "far"])
        self.finish(self.run_with(expect={"goals": ["near", "far"]}), 1, "verdict: vacuous")
        self.assertEqual([one["item"] for one in self.report()["untested"]][:2], ["idle", "far"])
        self.finish(self.run_with("--", "sh", "-c", PREDICATE), 1,
                    'add "sum" to cluster.leaveOut')
        self.finish(self.run_with(settings={"nope": 1}), 2, 'no setting "nope"')

    def test_crashes_and_bad_answers_are_named(self):
        self.program(SINGLE.replace("self.id != 2", "1 // (request.f == 'read') == 0"))
        self.finish(self.run_with(steps=LONG, workload={}), 1, "verdict: fail", "ZeroDivisionError")
        self.program("def on_start(self): self.send(9, 0)")
        self.finish(self.run_with(), 1, "verdict: error", "there is no node 9")

    def test_large_messages_keep_their_order(self):
        self.program("""
            def on_start(self):
                self.last = self.count = self.sent = 0
                self.on_timer(1)
            def on_timer(self, timer):
                self.sent += 1
                self.send(3 - self.id, [self.sent, "x" * 3000])
                self.set_timer(1, 1)
            def on_message(self, sender, message):
                self.check(message[0] > self.last and len(message[1]) == 3000, "in order")
                self.last, self.count = message[0], self.count + 1
                self.check(self.count < 40, "the end")
            """)
        self.finish(self.run_with(nodes=2, steps=LONG, maxDelay=8, cluster={"keepOrder": True}), 1)
        self.assertEqual([one["name"] for one in self.report()["violations"]], ["the end"])

    def test_an_operation_changes_the_members(self):
        self.program("""
            def on_operation(self, name, targets):
                self.check((name, targets, self.members) == ("add", [2], [1]), "offered")
                self.set_members([1, 2], 1)
                self.broadcast("both")
                return True
            def on_message(self, sender, message):
                self.observe("same view", message)
            """, operations=["add"], eventually=["same view"])
        self.finish(self.run_with(nodes=2, settings={"members": 1}, operations=[{"do": "add"}]), 0,
                    "checked: offered", "checked: same view", "operation add: reached 1 time")
        self.finish(self.run_with(nodes=2, settings={"members": 1, "nemesis": 3}), 0,
                    "operation add: reached 1 time")

    def test_replicas_converge(self):
        self.program("""
            def on_start(self):
                self.elements = []
            def on_request(self, request):
                if request.f == "add":
                    self.set_timer(request.value, 20)
                self.reply(request.id, self.elements)
            def on_timer(self, timer):
                self.broadcast(timer)
            def on_message(self, sender, message):
                self.elements.append(message)
                self.observe("same size", len(self.elements))
            """, consistency="eventual", eventually=["same size"])
        adds = {"type": "set", "reads": 0}
        self.finish(self.run_with(nodes=2, workload=adds, operations_min=9), 0,
                    "checked: the replicas converge")
        self.assertGreaterEqual(self.report()["properties"][1]["count"], 9)

    def test_a_replica_must_keep_an_update_after_the_recovery(self):
        # The load only updates, so the first read after an update is a final one. The clock orders
        # the updates, because a client may send its value after another has written a larger one.
        node = """
            from time import monotonic_ns
            def on_start(self):
                self.updates, self.ended = [], False
            def on_request(self, request):
                update = [self.monotonic_ns(), request.value]
                if request.f == "read":
                    self.ended = bool(self.updates)
                elif self.ended and self.id == 2:
                    %s
                else:
                    self.broadcast(update)
                values = [value for _, value in sorted(self.updates)]
                self.reply(request.id, values if %r == "set" else [None, *values][-1])
            def on_message(self, sender, message):
                self.updates.append(message)
            """
        registers = {"type": "register", "keys": 1, "clients": 2, "compareAndSets": 0}
        for load, habit, code, text in (
                ({"type": "set"}, "pass", 1, "lack the update that node 2 acknowledged"),
                ({"type": "set"}, "return self.reject(request.id)", 1, "node 2 to take an update"),
                (registers, "self.updates.append(update)", 1, "of node 2 to reach"),
                (registers, "self.broadcast(update)", 0, "verdict: pass")):
            with self.subTest(habit):
                self.program(node % (habit, load["type"]), consistency="eventual")
                self.finish(self.run_with(
                    nodes=2, workload={**load, "reads": 0}, operations_min=9,
                    cluster={"ready": {"timeout": "6s"}} if code else {}), code, text)

    def test_a_wrong_read_fails_although_the_replicas_converge(self):
        self.program("""
            def on_start(self):
                self.elements, self.extra = [], [-1]
            def on_request(self, request):
                if request.f == "add":
                    self.elements.append(request.value)
                wrong = request.f == "read" and self.elements and self.extra
                self.reply(request.id, [self.extra.pop()] if wrong else self.elements)
            """, consistency="eventual")
        self.finish(self.run_with(workload={"type": "set", "reads": 500000}, operations_min=40), 1,
                    "verdict: fail", "has -1, which was rejected or never sent")


class Cpp(Programs):
    """The nodes of the simulator's node_fixture.cpp, each in its own host."""

    def served(self, name: str, code: int, *phrases: str, **fields: Any) -> None:
        command = ("--", os.environ["NODE_FIXTURE"], "node", "--protocol", name)
        self.finish(self.run_with(*command, **fields), code, *phrases)

    def test_the_first_protocol_survives_a_power_cut_of_all_nodes(self) -> None:
        cut = {"type": "restart", "nodes": [1, 2, 3], "start": 40}
        self.finish(self.run_with("--", os.environ["NODE_FIXTURE"], nodes=3, steps=60, faults=[cut],
                                  workload={"compareAndSets": 0}, operations_min=20), 0,
                    "a sequential order explains", "power 1,2,3")

    def test_compare_and_sets(self) -> None:
        self.served("cell", 0, "a sequential order explains", workload={"keys": 1},
                    operations_min=50)

    def test_members_agree_and_observe(self) -> None:
        fields = {"nodes": 3, "operations": [{"do": "add", "nodes": 3, "start": 2}]}
        self.served("tallies", 0, "checked: one configuration", "operation add: reached 1 time",
                    settings={"members": 2}, **fields)
        self.served("tallies", 1, "one configuration per version", "verdict: fail", steps=LONG,
                    settings={"members": 2, "bug": 3}, **fields)

    def test_connections_and_a_message_that_encodes_itself(self) -> None:
        self.served("set", 0, "checked: the replicas converge", nodes=2, workload={"type": "set"},
                    operations_min=9)

    def test_a_node_hears_of_a_full_disk(self) -> None:
        full = {"type": "disk", "nodes": 1, "fault": "full", "start": 10, "end": 40}
        self.served("appender", 0, "an append fails: reached", steps=50, faults=[full],
                    expect={"goals": ["an append fails"]})


class Maelstrom(Programs):
    def maelstrom(self, name, service):
        (self.home / "node.py").write_text(MAELSTROM)
        return self.run_with("--maelstrom", name, *PYTHON, service, nodes=2, operations_min=150)

    def test_a_proxy_is_as_good_as_its_service(self):
        self.finish(self.maelstrom("lin-kv", "lin-kv"), 0)
        self.finish(self.maelstrom("lin-kv", "lww-kv"), 1, "not linearizable")

    def test_a_definite_error_must_have_no_effect(self):
        self.finish(self.maelstrom("txn-list-append", "none"), 1, "G1a")


if __name__ == "__main__":
    main()
