# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Generated subjects under the real runner. Usage: witnesses_test.py PROMTACT CHAOS_SUBJECT"""
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from planted_bug import draw
from subject_runs import NotRun, Subject
from subject_scenario import twin, witness

PROMTACT, SERVER = (Path(word).resolve() for word in sys.argv[1:3])
# One for each symptom. They need a kill or a clock jump, which no load on the host can imitate.
BUGS = [draw(seed) for seed in (1, 2, 3, 14)]


def run(bug, schedule):
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        return Subject(PROMTACT, SERVER, bug, Path(folder, "out")).run(schedule)


class Witnesses(unittest.TestCase):
    def expect(self, key, value, cases):
        with ThreadPoolExecutor(4) as pool:
            for (bug, _), result in zip(cases, pool.map(run, *zip(*cases))):
                with self.subTest(bug):
                    self.assertEqual(result[key], value, result)

    def test_the_witness_shows_each_symptom(self):
        self.assertEqual(len({bug.symptom for bug in BUGS}), 4)
        self.expect("found", True, [(bug, witness(bug)) for bug in BUGS])

    def test_the_twin_passes_the_witness(self):
        self.expect("verdict", "pass", [(twin(bug), witness(bug)) for bug in BUGS])

    def test_the_broken_server_passes_without_faults(self):
        self.expect("verdict", "pass", [(bug, {}) for bug in BUGS])

    def test_a_bug_needs_all_of_its_conditions(self):
        changes = ({"fault": "power"}, {"moment": "log_switch"}, {"least_ms": 600_000},
                   {"second": "crash"})
        self.expect("verdict", "pass",
                    [(replace(BUGS[3], **change), witness(BUGS[3])) for change in changes])


if __name__ == "__main__":
    try:  # whether this host has modelled disks and can trace
        run(BUGS[0], {"steps": 2, "faults": [{"type": "clock", "nodes": 1, "jump": "+1s"}]})
    except NotRun as problem:
        print(problem)
        sys.exit(problem.status)
    unittest.main(argv=sys.argv[:1])
