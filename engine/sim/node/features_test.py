# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a sim::Node can do, and what a plain sweep finds, on the nodes of testing/node_fixture.cpp.

Usage: features_test.py FIXTURE [SUITE]...
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

FIXTURE = str(pathlib.Path(sys.argv.pop(1)).resolve())
HERE = pathlib.Path(__file__).resolve().parent
TEMPLATE = json.loads(
    (HERE.parents[2] / "harness/templates/register/scenario.json.in").read_text())
CLIENTS = TEMPLATE["workload"]


class Nodes(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.home = pathlib.Path(folder.name)

    def call(self, *words, **options):
        return subprocess.run(
            [FIXTURE, *map(str, words)], cwd=self.home, text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env={**os.environ, "XDG_CACHE_HOME": str(self.home)},
            **options)

    def sweep(self, verdict, protocol, flags="", runs=200, bug=0, settings=None, **fields):
        scenario = {"protocol": protocol, "seed": 1, "nodes": 3, "steps": 400, "maxDelay": 3,
                    "settings": {**({"bug": bug} if bug else {}), **(settings or {})}, **fields}
        (self.home / "s.json").write_text(json.dumps(scenario))
        shrink = [] if "--shrink-time" in flags else ["--shrink-time", "0"]
        output = self.call("sweep", "-c", "s.json", "--jobs", 1, "--runs", runs, *shrink,
                           *flags.split()).stdout
        self.assertRegex(output, "\nverdict   " + verdict.replace("fail: ", 'fail: violated "'))
        return output


class PlainSweep(Nodes):
    def test_the_correct_register_gets_a_plain_pass(self):
        self.sweep("pass\n", "abd", workload=CLIENTS, faults=TEMPLATE["faults"])

    def test_it_finds_a_forgotten_lease_and_says_how_to_rule_the_faults_out(self):
        output = self.sweep("fail: one lease holder", "lease", "--shrink-time 3s", 1000, bug=1)
        self.assertRegex(
            output, r"added:    seed \S+ needs faults that the sweep added: (crash|restart)")
        self.assertIn("--weights crash=0,restart=0", output)
        self.sweep("pass\n", "lease", "--weights crash=0,restart=0", 500, bug=1)
        self.sweep("pass\n", "lease", "--strategy random", bug=1)
        self.sweep("pass\n", "lease", runs=1000)

    def test_the_printed_command_repeats_the_failure(self):
        output = self.sweep("fail", "lease", "--faults 9 --weights clock=0", 1000, bug=1)
        again = self.call(*re.search("again: +(.*)", output)[1].split()[1:], "--shrink-time", 0)
        self.assertIn(re.search("failure .*", output)[0], again.stdout)

    def test_a_zero_weight_removes_just_that_kind(self):
        def fired(flags):
            line = re.search("fired +(.*)", self.sweep("pass", "lease", flags, 1000))[1]
            return set(re.findall("[a-z]+", line))
        self.assertEqual(fired("") - fired("--weights clock=0"), {"clock"})
        self.assertEqual(fired("--weights pause=1"), {"pause"})

    def test_a_scripted_restart_hides_no_stall(self):
        for flags in ("", "--strategy swarm --faults 4 --max-delay 0"):
            self.sweep("stuck: all agree", "gossip", flags, 1000, bug=1, faults=TEMPLATE["faults"])
        self.sweep("pass", "gossip", "--strategy random", bug=1, faults=TEMPLATE["faults"])
        self.sweep("pass\n", "gossip", faults=TEMPLATE["faults"])

    def test_added_faults_get_the_steps_that_their_bound_needs(self):
        self.sweep("stuck: all agree", "gossip", bug=1, steps=80)
        self.sweep("pass\n", "gossip", steps=80)


class Properties(Nodes):
    def test_the_crash_of_a_paused_node_frees_its_clients(self):
        faults = [{"type": "pause", "nodes": 2, "start": 50, "end": 100},
                  {"type": "restart", "nodes": 2, "start": 90}]
        self.sweep("pass\n", "abd", "--strategy random", 50, workload=CLIENTS, faults=faults)

    def test_cases_of_the_last_release_keep_their_trace(self):
        for name in ("paused_crash", "held_once"):
            replay = self.call("replay", HERE / f"testdata/{name}.json")
            self.assertIn("replay    the same, event by event", replay.stdout)

    def test_eventually_must_stay_true(self):
        for workload in ({}, {"workload": CLIENTS}):
            for bug in (2, 3):
                self.sweep("stuck: all agree", "gossip", "--strategy random", 5, bug,
                           maxDelay=0, **workload)

    def test_a_lapse_is_shrunk_and_its_fix_passes(self):
        self.sweep("stuck", "gossip", "--shrink-time 500ms --corpus found", 1, bug=3)
        self.assertEqual(self.call("regress", "found").returncode, 1)
        case, = (self.home / "found").iterdir()
        case.write_text(case.read_text().replace('"bug": 3', '"bug": 0'))
        self.assertEqual(self.call("regress", "found").returncode, 0)

    def test_a_register_converges(self):
        fields = {"workload": {"clients": 2, "end": 60, "consistency": "eventual"},
                  "faults": [{"type": "restart", "nodes": "all", "start": 80}]}
        self.sweep("pass", "lww", runs=100, **fields)
        self.sweep('fail: replicas converge": an update is lost', "lww", bug=1, **fields)


class OwnModel(Nodes):
    """One node with a model of its own, members, convergence, agree(), kills and I/O errors."""

    def tallies(self, verdict, bug=0, runs=50):
        full = {"type": "disk", "fault": "full", "nodes": 2, "capacity": 0, "start": 20, "end": 40}
        return self.sweep(verdict, "tallies", runs=runs, bug=bug, nodes=5, faults=[full],
                          settings={"members": 3, "nemesis": 4},
                          workload={"clients": 2, "end": 100})

    def test_the_correct_counter_passes(self):
        output = self.tallies("pass")
        for name in ("replicas converge", "the final reads show each update once", "operation add",
                     "one configuration per version", "one configuration", "operations finish"):
            self.assertIn(f"checked   {name}", output)

    def test_each_bug_violates_its_property(self):
        self.tallies("fail: the final reads show each update once", 1)
        self.tallies("stuck: replicas converge: .*node 1 has read: .* and node 3 has read: ", 2)
        self.tallies('fail: one configuration per version": for key 0', 3)
        self.tallies("stuck: one configuration: .* observes \"v0\"", 4)


class Faults(Nodes):
    def cell(self, verdict, flags="", runs=200, settings=None, **fields):
        return self.sweep(verdict, "cell", flags, runs, nodes=1, workload={"clients": 2},
                          settings={"nemesis": 0, **(settings or {})}, **fields)

    def test_a_kill_keeps_unsynced_files(self):
        fields = {"steps": 160, "faults": [{"type": "restart", "nodes": 1, "start": step}
                                           for step in range(5, 100, 3)]}
        self.cell("fail", "--strategy random", bug=1, **fields)
        self.cell("pass", "--strategy random", bug=1, settings={"killPercent": 0}, **fields)
        self.cell("pass", "--strategy random", **fields)

    def test_a_fault_of_your_own_crashes_the_node_at_its_point(self):
        crash = [{"do": "crash-in-write", "start": 50, "every": 20, "end": 300}]
        self.cell("fail", "--strategy random", bug=2, operations=crash)
        self.cell("pass", "--strategy random", 20, bug=2)
        self.cell("pass\n", "--strategy random", 20, operations=crash)

    def test_an_injector_drops_messages(self):
        self.sweep("stuck: all agree", "muted", runs=1)

    def test_a_node_handles_a_full_disk(self):
        full = [{"type": "disk", "fault": "full", "nodes": 1, "capacity": 0, "start": 50,
                 "end": 90}]
        output = self.cell("pass", "--strategy random", 20, faults=full)
        self.assertIn("checked   a failed write is not in the file", output)
        self.sweep("pass\n", "appender", "--strategy random", 5, nodes=1, faults=full)


class Commands(Nodes):
    """The commands of a deployed node. The tutorial's test runs 3 of them."""

    def setUp(self) -> None:
        super().setUp()
        host = ".".join(map(str, (0x7F800000 + os.getpid()).to_bytes(4, "big")))
        node = {"id": 1, "peer": f"{host}:7101", "client": f"{host}:7201", "dataDir": "data"}
        (self.home / "cluster.json").write_text(json.dumps({"nodes": [node]}))

    def expect(self, words: str, code: int, text: str = "") -> None:
        done = self.call(*words.split(), input="")
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn(text, done.stdout)

    def serve(self) -> "subprocess.Popen[str]":
        server = self.enterContext(subprocess.Popen(
            [FIXTURE, "serve", "--id", "1", "--protocol", "cell"], cwd=self.home, text=True,
            stderr=subprocess.PIPE))
        self.addCleanup(server.kill)
        self.assertIn("serving", server.stderr.readline())
        return server

    def test_a_node_serves_from_its_directory_and_survives_a_kill(self) -> None:
        self.expect("serve --id 1 --protocol cell", 3, "run `init`")
        self.expect("init --id 1 --protocol cell", 0)
        self.expect("init --id 1 --protocol cell", 3, "is not empty")
        server = self.serve()
        self.expect("client read 1", 3, "no such key")
        self.expect("client cas 1 5", 0, "ok")
        self.expect("client cas 1 4 6 --json", 3, '{"status":"mismatch","value":null}')
        self.expect("client cas 1 5 7", 0, "ok")
        self.expect("client write 1 x", 2, "decimal numbers")
        server.kill()
        server.wait()
        server = self.serve()
        self.expect("client read 1 --json", 0, '{"status":"ok","value":"7"}')
        server.terminate()
        self.assertEqual(server.wait(), 0)

    def test_bad_usage_is_named(self) -> None:
        for words, text in (("serve", "--id is required"), ("serve --id 2", "has no node 2"),
                            ("serve --id 1 --set bug", "NAME=NUMBER"), ("client write 1", "KEY"),
                            ("client -c missing.json read 1", "missing.json"),
                            ("node", "only `promtact chaos`"), ("", "serve")):
            self.expect(words, 2, text)

    def test_a_message_without_an_encoding_gets_advice(self):
        done = self.call("node", "--protocol", "unencoded", input="")
        self.assertEqual(done.returncode, 2)
        self.assertIn("std::string encode() const", done.stdout)


HELLO = """read -r line; echo '{"name": "ticker"}'; read -r line"""


class Recorded(Nodes):
    def record(self, bug: int) -> None:
        (self.home / "s.json").write_text(json.dumps(
            {"protocol": "ticker", "seed": 1, "nodes": 2, "steps": 30, "settings": {"bug": bug}}))
        done = self.call("simulate", "-c", "s.json", "--out", "case.json")
        self.assertEqual(done.returncode, 1 if bug else 0, done.stdout)

    def assert_each_handler_ran_once(self, output: str, last: int) -> None:
        self.assertEqual(re.findall(r"timer of node 1 in step (\d+)", output),
                         [str(step) for step in range(2, last + 1)], output)


class Replay(Recorded):
    def test_each_handler_runs_once(self) -> None:
        for bug, last in ((0, 30), (1, 20), (2, 20)):
            self.record(bug)
            for flags in ([], ["--story", "--html", "page.html"], ["--json"]):
                done = self.call("replay", "case.json", *flags)
                self.assertEqual(done.returncode, 0, done.stdout)
                self.assert_each_handler_ran_once(done.stdout, last)

    def test_a_stop_that_cannot_work_is_refused(self) -> None:
        self.record(1)
        for words, cause in ((["0"], "a step from 1 to 30"), (["31"], "a step from 1 to 30"),
                             (["check"], '"failure" or a step'), (["5"], "needs a debugger"),
                             (["failure"], "gdb -ex run --args"),
                             (["5", "--", "sh", "-c", HELLO], "a node program runs in another"),
                             (["5", "--", FIXTURE], "a C++ node, so run its own")):
            done = self.call("replay", "case.json", "--break", *words)
            self.assertEqual(done.returncode, 2, done.stdout)
            self.assertIn(cause, done.stdout)


class Debugger(Recorded):
    def debug(self, bug: int, where: str, *commands: str) -> tuple[str, str]:
        """The output before the first stop, and from there on."""
        self.record(bug)
        script = [word for one in ("run", *commands, "continue") for word in ("-ex", one)]
        output = subprocess.run(
            ["gdb", "-nx", "-batch", "-iex", "set debuginfod enabled off", *script, "--args",
             FIXTURE, "replay", "case.json", "--step-timeout", "1s", "--break", where],
            cwd=self.home, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
        before, _, after = output.partition("received signal SIGTRAP")
        return before, after

    def test_it_stops_before_a_step_and_may_stay_there(self) -> None:
        before, after = self.debug(0, "12", "shell sleep 3")
        self.assert_each_handler_ran_once(before, 11)
        self.assert_each_handler_ran_once(before + after, 30)
        self.assertIn("exited normally", after)

    def test_it_stops_in_the_handler_whose_check_fails(self) -> None:
        before, after = self.debug(1, "failure", "backtrace")
        self.assert_each_handler_ran_once(before, 20)
        self.assertRegex(after, r"NodeBase::check.*\n.*Ticker::on_timer")
        self.assertIn("the same, event by event", after)
        self.assertIn("exited normally", after)

    def test_another_failure_stops_it_before_that_step(self) -> None:
        before, after = self.debug(2, "failure")
        self.assert_each_handler_ran_once(before, 19)
        self.assertIn("stopped before step 20", before)
        self.assertIn("exited normally", after)

    def test_it_says_if_there_is_no_such_stop(self) -> None:
        for bug, where, text in ((0, "failure", "does not fail"),
                                 (1, "25", "ended before step 25")):
            before, after = self.debug(bug, where)
            self.assertIn(text, before)
            self.assertEqual(after, "")


if __name__ == "__main__":
    if sys.argv[1:] == ["Debugger"] and not shutil.which("gdb"):
        print("unsupported: gdb is not installed")
        sys.exit(77)
    unittest.main()
