# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Tracing changes no call unnoticed, and no verdict. Usage: tracing_test.py PROMTACT"""

import json
import pathlib
import subprocess

from script_fixture import Case, main

HERE = pathlib.Path(__file__).resolve().parent
CALLS = f"/usr/bin/python3 -SB {HERE}/testdata/signalled_calls.py"
# A tracer outside the node's PID namespace has no TracerPid there, but it adds a seccomp filter.
FILTERS = "grep ^Seccomp /proc/self/status"
TRACED = f'[ "$({FILTERS})" != "{subprocess.getoutput(FILTERS)}" ]'
FAIL = ": >{data}/bad"
WARNING = "under tracing, a signal"
HELD = {"type": "pause", "nodes": 1, "for": 1, "on": {"event": "write", "match": "f"}}


def node(script):
    work = ": >{data}/up; while sleep 0.1; do echo >{data}/f; done"
    return {"command": ["sh", "-ec", f"{script}; {work}"],
            "ready": {"command": ["sh", "-c", "test -e {data}/up || ! sleep 0.3"], "timeout": "2m"}}


class Tracing(Case):
    def with_held_call(self, script, *phrases):
        writes = "cd data/1; for n in 1 2 3; do rm -f f; until [ -e f ]; do sleep 0.1; done; done"
        run = self.chaos(node(script), writes, faults=[HELD], steps=60000)
        return self.finish(run, 0, *phrases)

    def search(self, script, runs, code, *phrases):
        client = {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "90s",
                  "minOperations": 20, "freshKeys": False}
        (self.home / "s.json").write_text(json.dumps({
            "seed": 1, "nodes": 1, "tick": "10ms", "steps": 50,
            "cluster": {**node(script), "client": client,
                        "checks": [{"command": ["test", "!", "-e", "{data}/bad"]}]}}))
        line = "chaos -c s.json --yes-really --jobs 1 --faults 1 --weights pause --shrink-time 0s"
        return self.finish(self.start(*f"{line} --reruns 0 {runs}".split()), code, *phrases)

    def test_transfers_are_whole_and_waits_end_under_either_tracer(self):
        for kind in ("transfers", "waits"):
            script = f"{CALLS} {kind}"
            subprocess.run(script, shell=True, check=True, timeout=100)
            cut = self.start(*"powercut --jobs 1 --states 2 --failed-syncs false -- sh -ec".split(),
                             script + "; mkdir done; sync .")
            for output in (self.finish(cut, 0), self.with_held_call(f"{TRACED}; {script}")):
                self.assertEqual(WARNING in output, kind == "waits", output)

    def test_a_search_that_cannot_aim_does_not_trace(self):
        output = self.search(f"! {TRACED} || {FAIL}", "--runs 1 --no-feedback", 0)
        self.assertNotIn("traced", output)

    def test_a_failure_after_a_changed_call_must_repeat_without_tracing(self):
        replaced = "a run without tracing replaces it"
        self.search(f"if {TRACED}; then {CALLS} waits; {FAIL}; fi", "--duration 1ms", 0, replaced)
        output = self.search(f"{CALLS} waits; {FAIL}", "--duration 1ms", 1, replaced, "found: ")
        self.assertNotIn("not confirmed", output)
        self.search(FAIL, "--duration 1ms", 1, "was not confirmed without it")

    def test_a_node_may_use_ptrace_itself(self):
        script = "import ctypes, os; os._exit(ctypes.CDLL(None).ptrace(0, 0, 0, 0))"
        self.with_held_call(f"/usr/bin/python3 -Sc '{script}'", "starting again without tracing")


main()
