# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Operations, eventual properties, convergence and own workloads of node programs, each with a
correct and a broken node. Usage: oversight_test.py PROMTACT [TEST...]"""
import json
import os
import pathlib
import unittest

from program_test import NODE, Project

os.environ["PROMTACT_SKIP_CLOCK_CHECK"] = "1"  # program_test.py covers it

# A grow-only log of [Lamport time, node, key, value], which serves all three workloads.
GOSSIP = """
def on_start(self):
    self.started = self.now
    self.log = {tuple(one) for one in json.loads(self.files.read("log") or "[]")}
    self.set_timer(0, 8)
def on_timer(self, timer):
    if BUG == "expires" and self.now > 100:
        self.log.clear()
    if BUG != "sends once":
        self.broadcast(sorted(self.log))
    self.set_timer(0, 8)
def on_message(self, sender, log):
    self.log |= {tuple(one) for one in log}
def values(self, key):
    order = (lambda one: (one[1] != self.id, one)) if BUG == "own first" else None
    found = [one[3] for one in sorted(self.log, key=order) if one[2] == key]
    return {"invents": found + [999], "repeats": found * 2, "oldest wins": found[:1],
            "ignores deletes": [one for one in found if one]}.get(BUG, found)
def update(self, key, value):
    entry = (max(self.log, default=[0])[0] + 1, self.id, key, value)
    if BUG != "drops":
        self.log.add(entry)
    if BUG != "volatile":
        self.files.save("log", json.dumps(sorted(self.log)).encode())
    if BUG == "sends once":
        self.broadcast([entry])
    return value
def on_request(self, request):
    if BUG == "falls silent" and self.id == 2 and self.now > 50:
        return
    if BUG == "silent after a restart" and self.started > 32:
        return
    if BUG == "warms up" and 60 < self.now < 85:
        return self.reject(request.id)
    if request.f == "txn":
        value = [[f, k, self.values(k) if f == "r" else self.update(k, v)]
                 for f, k, v in request.value]
    elif request.f != "read":
        value = self.update(request.key, request.value or 0)
    elif self.workload == "set":
        value = self.values(0)
    else:
        value = ([0] + self.values(request.key))[-1] or None
    self.reply(request.id, value)
"""

# Node 1 has the register and the configuration. Members forward to it, and others say nothing.
PROXIES = """
def on_start(self):
    self.version, self.value, self.was_member = 0, None, self.id in self.members
    if self.id == 1:
        self.set_leader_term(1)
def on_operation(self, name, targets):
    self.check(self.id == 1, "the leader gets it")
    if targets == [1]:
        return None
    change = set.union if name == "add" else set.difference
    self.members, self.version = sorted(change(set(self.members), targets)), self.version + 1
    if BUG != "does not report":
        self.set_members(self.members, self.version)
    self.set_timer(0, 1)
    return True
def on_timer(self, timer):
    self.broadcast({"members": self.members})
def on_message(self, sender, body):
    if "request" in body:
        self.on_request(Request(*body["request"]))
    elif self.id != 1 and not (BUG == "cannot rejoin" and self.id not in self.members):
        self.members = body["members"]
def on_request(self, request):
    if self.id == 1:
        self.value = request.value or self.value
        self.reply(request.id, self.value)
    elif self.id in self.members:
        self.send(1, {"request": request})
    elif BUG == "serves after removal" and self.was_member and request.f == "read":
        self.reply(request.id, self.value)
    elif BUG == "gives up":
        self.reply_unknown(request.id)
def describe(self):
    self.observe("one configuration", self.id in self.members and self.members)
    return ""
"""
VACUOUS = "vacuous"  # in place of an exit code
REGISTER = {"clients": 2, "compareAndSets": 0}
SPLIT = {"type": "isolate", "nodes": 1, "start": 5, "end": 40}


def do(name, start, nodes=None, **more):
    return {"do": name, "start": start, **({"nodes": nodes} if nodes else {}), **more}


class Verdicts(Project):
    def shell(self, command, code=0, **options):
        output = super().shell(command, 1 if code == VACUOUS else code, **options)
        self.assertEqual("verdict   vacuous" in output, code == VACUOUS, output)
        return output

    def shrunk(self):
        """Shrinks the scenario's failure into shrunk.json, and returns that case's scenario."""
        output = self.shell(self.printed("shrink", self.simulate(1)))
        self.expect(self.shell(self.printed("again", output)), "the same, event by event")
        return json.loads(pathlib.Path("shrunk.json").read_text())["scenario"]


class RepeatedReplies(Verdicts):
    def replies_twice(self, workload, second):
        self.node(f"""
            def on_start(self):
                self.lists = dict()
            def apply(self, f, key, value):
                own = self.lists.setdefault(key, [])
                return own[:] if f in ("r", "read") else own.append(value) or value
            def on_request(self, request):
                if request.f == "txn":
                    value = [[f, k, self.apply(f, k, v)] for f, k, v in request.value]
                else:
                    value = self.apply(request.f, 0, request.value)
                self.reply(request.id, value)
                self.reply(request.id, {second})
            """, nodes=1, steps=100, workload={"type": workload, "clients": 1})

    def test_equal_ones_pass_and_different_ones_fail(self):
        for workload in ("set", "list-append"):
            self.replies_twice(workload, "value")
            self.simulate(0)
        self.replies_twice("list-append", "[[f, k, [] if f == 'r' else v] for f, k, v in value]")
        self.expect(self.simulate(1), "gave another result")

    def test_a_finished_sweep_does_not_vouch_for_a_changed_program(self):
        for second, code in (("value", 0), ("value", 0), ("[]", 1)):
            self.replies_twice("list-append", second)
            self.sweep(code, "--out r.json --resume --shrink-runs 0", 2)


class Operations(Verdicts):
    def operated(self, body, names="'snapshot', 'compact'", **scenario):
        self.node("def on_start(self):\n    self.check(True, 'it starts')\n"
                  "    self.set_leader_term(7 if self.id == 2 else None)\n"
                  f"def on_operation(self, name, targets):\n    {body}",
                  f"operations=[{names}]", **{"nodes": 3, "steps": 40, **scenario})

    def test_each_goes_to_its_receiver_until_it_is_accepted(self):
        self.operated("print(name, targets); return self.now != 2 or None",
                      "'transfer', 'snapshot', {'name': 'promote', 'to': 'leader'}",
                      operations=[do("transfer", 2, 3), do("snapshot", 5, [1, 3]),
                                  do("promote", 20, 1, every=10, end=35)],
                      faults=[{"type": "crash", "nodes": 3, "start": 4, "end": 9}])
        lines = self.simulate(0, "--show-stderr").splitlines()
        self.assertEqual([line for line in lines if line.startswith("step ")], [
            "step 2  node 2: transfer [3]", "step 3  node 2: transfer [3]",
            "step 5  node 1: snapshot [1, 3]", "step 9  node 3: snapshot [1, 3]",
            "step 20  node 2: promote [1]", "step 30  node 2: promote [1]"])

    def test_a_crash_in_its_sync_undoes_the_acceptance(self):
        self.operated("print(name); self.files.save('s', b''); return True",
                      operations=[do("snapshot", 5, 1)], settings={"syncSteps": 4},
                      faults=[{"type": "crash", "nodes": 1, "start": 7, "end": 12}])
        self.expect(self.simulate(0, "--show-stderr"), "step 12  node 1: snapshot",
                    "operation snapshot: 1 evaluation")

    def test_one_that_never_ran_is_no_silent_pass(self):
        for answer in ("False", "None"):
            self.operated(f"return {answer}", operations=[do("compact", 5)])
            self.expect(self.simulate(VACUOUS), "operation never taken: compact")
        self.operated("return True", operations=[do("compact", 5)])
        self.expect(self.simulate(0), "unchecked operation snapshot")
        self.expect(self.sweep(VACUOUS), "operation snapshot is accepted", '"nemesis"')
        self.operated("return True", settings={"nemesis": 0})
        self.expect(self.sweep(0), "unchecked operation snapshot")
        self.node("def on_operation(self, *_): return True", "operations=['compact']",
                  operations=[do("compact", 5)])
        self.expect(self.simulate(VACUOUS), "no invariant was evaluated")

    def test_a_sweep_draws_saves_and_shrinks_them(self):
        self.operated("self.check(name != 'compact', 'data survives'); return True",
                      settings={"nemesis": 8})
        self.expect(self.shell(self.printed("again", self.sweep(1, "--corpus found"))),
                    "the same, event by event")
        case = json.loads(next(pathlib.Path("found").glob("*.json")).read_text())
        self.assertEqual([one["do"] for one in case["scenario"]["operations"]], ["compact"])
        self.operated("self.check(True, 'data survives'); return True", settings={"nemesis": 8})
        self.sweep(0)
        self.shell(f"promtact regress found {NODE}")

    def test_a_drawn_one_may_be_declined_but_not_in_every_run(self):
        self.operated("return self.id != 1", settings={"nemesis": 8})
        self.assertRegex(self.sweep(0), r"runs +pass 4\n")
        self.operated("return name != 'compact'", settings={"nemesis": 8})
        self.expect(self.sweep(VACUOUS), "not reached by any seed: operation compact")

    def test_an_outage_may_last_for_the_bound_after_the_last_one(self):
        def run(code, outage, **window):
            self.node(f"""
                until = 0
                def on_operation(self, name, targets):
                    self.until = self.now + {outage}
                    return True
                def on_request(self, request):
                    (self.reject if self.now < self.until else self.reply)(request.id)
                """, "operations=['elect'], answer_within=30", nodes=1, steps=200,
                      workload={"reads": 1000000}, operations=[do("elect", 50, every=20, **window)])
            return self.simulate(code)
        run(0, 25, end=120)
        self.expect(run(1, 999, end=120), "stuck", "requests keep succeeding")
        self.expect(run(VACUOUS, 999), "requests had stalled")

    def test_misuse_is_named(self):
        self.operated("return True", operations=[do("add", 5)])
        self.expect(self.simulate(2), 'no operation "add"; it has snapshot, compact')
        for body, text in (("self._emit(do='accept'); return True", "no operation left"),
                           ("self.set_members([1, 4], 1)", "no node 4 among 3"),
                           ("self.observe('x', 1)", 'not among the "eventually"'),
                           ("self._emit(do='invoke', f='x')", "only the model")):
            self.operated(body, operations=[do("compact", 5)])
            self.expect(self.simulate(1), text)


class Membership(Verdicts):
    def proxies(self, bug, *operations, within=30, steps=300):
        self.node(PROXIES, "operations=['add', 'remove'], answer_within=30, "
                  f"eventually=['one configuration'], within={within}", f"BUG = {bug!r}", nodes=5,
                  steps=steps, settings={"members": 3}, workload=REGISTER, operations=operations)

    def test_nodes_outside_the_configuration_are_not_accused(self):
        for manner in ("", "gives up"):
            self.proxies(manner, do("add", 40), do("remove", 80, 2), steps=500)
            self.expect(self.simulate(0), "checked   operation add: 1", "checked   requests keep")

    def test_an_added_node_is_owed_liveness(self):
        changes = do("remove", 40, 2), do("add", 80, 2)
        self.proxies("", *changes)
        self.simulate(0)
        self.proxies("cannot rejoin", *changes)
        self.expect(self.simulate(1), "one configuration", "node 2 observes false")
        self.proxies("cannot rejoin", *changes, within=1000)
        self.expect(self.simulate(1), "requests keep succeeding")

    def test_a_removed_node_must_not_serve_stale_reads(self):
        self.proxies("serves after removal", do("add", 10), do("remove", 20, 2), steps=80)
        self.expect(self.simulate(1), "not linearizable", "node 1: remove [2]: accepted")
        self.assertIn("remove", [one["do"] for one in self.shrunk()["operations"]])

    def test_a_change_that_is_never_reported_is_vacuous(self):
        self.proxies("does not report", do("remove", 40, 2))
        self.expect(self.simulate(VACUOUS), "no reported configuration has shown the change")


class Eventually(Verdicts):
    def observes(self, code, value, **scenario):
        self.node(f"""
            def on_start(self):
                self.on_timer(0)
            def on_timer(self, timer):
                self.observe("one view", {value})
                self.set_timer(0, 1)
            def on_request(self, request):
                self.reply(request.id)
            """, "eventually=['one view'], within=20", **{"steps": 70, **scenario})
        return self.simulate(code)

    def test_the_bound_counts_from_the_last_fault(self):
        pause = [{"type": "pause", "nodes": 1, "start": 5, "end": 30}]
        self.observes(0, "self.now >= 50", faults=pause)
        self.expect(self.observes(1, "self.now >= 51", faults=pause), "stuck", "after step 30")
        self.expect(self.observes(VACUOUS, "False", faults=pause, steps=49), '"steps" to 50')

    def test_it_may_depend_on_an_operation_that_is_still_to_come(self):
        self.node("def on_operation(self, *_):\n    self.observe('ready', True)\n    return True",
                  "operations=['init'], eventually=['ready'], within=5",
                  operations=[do("init", 15, [1, 2])])
        self.simulate(0)

    def test_agreement_at_the_start_is_not_enough(self):
        self.expect(self.observes(1, "[self.id] if self.now > 9 else []"),
                    "node 1 observes [1] and node 2 observes [2]")
        self.observes(VACUOUS, "[self.id] if self.now > 60 else []")

    def test_a_sweep_does_not_pass_on_the_seeds_that_agree_if_others_part_late(self):
        for code, until in ((1, 1000), (0, 75)):
            self.node(f"""
                def on_start(self):
                    self.observe("one view", 1)
                    self.set_timer(0, 60)
                    self.set_timer(1, {until})
                def on_timer(self, timer):
                    self.observe("one view", timer or self.random.randrange(2))
                """, "eventually=['one view'], within=20", steps=70)
            self.sweep(code, "--corpus found --shrink-runs 5", seeds=8)
            self.shell(f"promtact regress found {NODE}", code)

    def test_replicas_that_follow_running_clients_are_not_accused(self):
        clients = {"reads": 1000000}
        self.expect(self.observes(VACUOUS, "self.now + self.id", workload=clients), 'an "end"')
        self.observes(1, "self.now if self.id == 1 else 0", workload=clients)


class Convergence(Verdicts):
    def gossip(self, bug="", kind="set", mix=None, **scenario):
        workload = {"type": kind, "clients": 2, "end": 30, "consistency": "eventual", **(mix or {})}
        self.node(GOSSIP, "within=40, answer_within=60", f"BUG = {bug!r}",
                  **{"nodes": 3, "steps": 130, "faults": [SPLIT], "workload": workload, **scenario})

    def test_a_correct_node_passes_although_it_is_not_linearizable(self):
        for kind, mix in (("set", {}), ("list-append", {"keys": 2}),
                          ("register", {"keys": 3, "deletes": 300000})):
            self.gossip("", kind, mix, steps=220)
            self.expect(self.sweep(0, "--faults 3"), "checked   replicas converge")
        for code, options in ((1, ""), (0, "consistency='eventual'")):
            self.node(GOSSIP, options, "BUG = ''", steps=150, workload={"type": "set", "end": 30})
            self.simulate(code)

    def test_broken_nodes_fail(self):
        for bug, kind, text in (
                ("sends once", "set", "node 2 lacks"), ("own first", "register", "in k1 node"),
                ("own first", "list-append", "opposite order"), ("drops", "set", "members lack"),
                ("drops", "list-append", "members lack"), ("drops", "register", "read nil despite"),
                ("oldest wins", "register", "when it already had"),
                ("expires", "set", "80 quiet steps"), ("invents", "set", "no client had sent"),
                ("repeats", "list-append", "twice")):
            with self.subTest(bug=bug, kind=kind):
                self.gossip(bug, kind)
                self.expect(self.simulate(1), text)
        self.gossip("ignores deletes", "register", {"deletes": 700000, "keys": 3, "reads": 0})
        self.expect(self.simulate(1), 'despite "delete k')

    def test_an_update_that_a_crash_takes_from_its_only_replica_is_lost(self):
        faults = [SPLIT, {"type": "restart", "nodes": 1, "start": 35}]
        self.gossip("volatile", faults=faults)
        self.expect(self.simulate(1), "fail", "which node 1 acknowledged")
        self.gossip(faults=faults)
        self.simulate(0)

    def test_the_report_shows_that_a_replica_received_the_value_that_it_lacks(self):
        self.node("""
            def on_start(self):
                self.observe("one view", 0)
                self.set_timer(0, 1)
            def on_timer(self, timer):
                self.broadcast(self.now + 500)
                self.set_timer(0, 1)
            def on_message(self, sender, number):
                if number == 507 and self.id != 2:
                    self.observe("one view", number)
            """, "eventually=['one view'], within=40", steps=150)
        self.assertRegex(self.simulate(1), r"deliver .->2 +507")

    def test_too_little_quiet_time_decides_nothing(self):
        for bug in ("", "sends once"):
            self.gossip(bug, steps=79)
            self.expect(self.simulate(VACUOUS), 'raise "steps" to 80')
            self.sweep(1 if bug else VACUOUS, "--shrink-runs 0")
            self.gossip(bug, workload={"type": "set", "consistency": "eventual"}, steps=90)
            self.expect(self.simulate(VACUOUS), "the clients never stop")
            self.gossip(bug, faults=[{**SPLIT, "end": 0}])
            self.expect(self.simulate(VACUOUS), "they never end")

    def test_a_message_that_outlasts_its_delay_fault_is_waited_for(self):
        self.gossip("sends once", faults=[{"type": "delay", "base": 90, "end": 30}], steps=170)
        self.simulate(0)

    def test_every_member_must_serve_the_final_reads(self):
        for bug, steps, code in (("warms up", 130, 0), ("falls silent", 130, VACUOUS),
                                 ("falls silent", 300, 1)):
            self.gossip(bug, steps=steps)
            self.expect(self.simulate(code), "final reads" if code else "replicas converge: 1")

    def test_a_sweep_waits_for_a_member_that_is_silent_in_only_some_seeds(self):
        self.gossip("silent after a restart", faults=[], steps=220)
        self.expect(self.sweep(1, "--faults 3 --shrink-runs 0"), "none of the final reads")

    def test_a_swarm_reports_a_divergence_that_only_its_longer_delays_cause(self):
        self.node("""
            def on_start(self):
                self.observe("one view", True)
                self.broadcast(self.now)
            def on_message(self, sender, sent):
                if self.now - sent > 3:
                    self.observe("one view", False)
            """, "eventually=['one view'], within=20", steps=150)
        self.sweep(0)
        self.expect(self.sweep(1, "--strategy swarm --shrink-runs 0", seeds=20), "observes false")

    def test_a_shrunk_case_does_not_accuse_the_repaired_node(self):
        self.gossip("sends once", faults=[{"type": "loss", "probability": 1000000, "end": 80}])
        self.assertLess(self.shrunk()["steps"], 60)
        self.gossip()
        self.shell(f"promtact regress shrunk.json {NODE}")


class OwnWorkload(Verdicts):
    QUEUE = """
class Queue(Model):
    def generate(self, draw):
        return Call("take", key=draw.key) if draw.read else Call("put", draw.id, draw.key, "write")
    def apply(self, state, call):
        items = state or []
        return (None, items + [call.value]) if call.f == "put" else (items[:1], items[1:])
class Bag(Queue):
    def outcomes(self, state, call):
        if call.f == "put" or not state:
            return super().outcomes(state, call)
        return [([one], [other for other in state if other != one]) for one in state]
class Echo(Queue):
    last = None
    def completed(self, client, call, known, result):
        self.last = call.f
    def generate(self, draw):
        return Call("take") if self.last == "put" else Call("put", draw.id)
class Mislabelled(Queue):
    def generate(self, draw):
        return Call("take", access="read") if draw.read else Call("put", draw.id)
"""

    def queue(self, index, **workload):
        self.node(f"""
            def on_start(self):
                self.queues = {{}}
            def on_request(self, request):
                self.send(1, request)
            def on_message(self, sender, body):
                request = Request(*body)
                items = self.queues.setdefault(request.key, [])
                if request.f == "put":
                    self.reply(request.id, items.append(request.value))
                else:
                    self.reply(request.id, [items.pop({index})] if items else [])
            """, "workloads={'queue': Queue, 'bag': Bag, 'echo': Echo, 'wrong': Mislabelled}",
                  self.QUEUE, steps=30, workload={"clients": 2, "keys": 2, **workload})

    def test_a_stack_is_a_bag_but_no_queue(self):
        self.queue(0)
        self.expect(self.simulate(0, "--twin"), "linearizable")
        self.queue(-1, type="bag")
        self.simulate(0)
        self.queue(-1)
        self.expect(self.simulate(1), "fits no legal order")
        self.assertLess(self.shrunk()["steps"], 30)

    def test_the_generator_learns_what_has_completed(self):
        self.queue(-1, type="echo", clients=1)
        self.expect(self.simulate(0), "linearizable")
        self.queue("len(items)", type="echo", clients=1)
        self.expect(self.simulate(1), '"take"', "IndexError")

    def test_misuse_is_named(self):
        self.queue(0, type="wrong")
        self.expect(self.simulate(1), "changes the state")
        self.queue(0, consistency="eventual")
        self.expect(self.simulate(2), "does not apply to the queue workload")


if __name__ == "__main__":
    unittest.main()
