# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The decisions of score_chaos.py, on prepared reports."""
import hashlib
import json
import subprocess
import sys
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

import chaos_table
from planted_bug import draw
from subject_runs import PANIC, credit
from subject_scenario import MARKER_FILE


class Scores(unittest.TestCase):
    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def credit(self, marked=True, verdict="fail", exits=(), injected="crash", **bug):
        run = Path(tempfile.mkdtemp(dir=self.here))
        (run / "config/2").mkdir(parents=True)
        if marked:
            (run / "config/2" / MARKER_FILE).touch()
        (run / "report.json").write_text(json.dumps({
            "verdict": verdict, "exits": [{"code": code} for code in exits], "actions": [],
            "faults": [{"type": injected, "started": True}]}))
        return credit(replace(draw(18), **bug), run)

    def score(self, script, *arguments):
        program = self.here / "promtact"
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
        return subprocess.run(
            [sys.executable, "-B", Path(__file__).with_name("score_chaos.py"), program, "--server",
             program, "--results", self.here, "--steps", "broken", "twin", *arguments],
            capture_output=True, text=True)

    def test_the_seeds_keep_their_bugs(self):
        drawn = repr([draw(seed) for seed in range(1020)])
        self.assertEqual(hashlib.sha256(drawn.encode()).hexdigest()[:12], "179da0cb28af")

    def test_the_page_shows_the_recorded_results(self):
        self.assertEqual(chaos_table.PAGE.read_text(), chaos_table.page())

    def test_a_find_needs_the_marker_and_the_symptom(self):
        for case in ({}, {"symptom": "crash", "exits": [PANIC]},
                     {"symptom": "no_recovery", "verdict": "stuck"}):
            self.assertEqual(self.credit(**case), {"found": True}, case)
        for case in ({"marked": False}, {"verdict": "pass"}, {"verdict": "stuck"}, {"exits": [2]},
                     {"symptom": "crash"}, {"symptom": "no_recovery"}):
            self.assertEqual(self.credit(**case), {"found": False}, case)

    def test_a_stall_that_was_not_injected_is_no_find(self):
        self.assertEqual(self.credit(fault="slow_disk"), {"found": False, "by_host": True})
        self.assertEqual(self.credit(fault="slow_disk", injected="disk"), {"found": True})

    def test_only_the_same_binary_resumes(self):
        stuck = """echo '{"verdict": "stuck", "reasons": []}'"""
        self.assertIn("twin 1:", self.score(stuck, "--seeds", "1").stdout)
        resumed = self.score(stuck, "--seeds", "1-2").stdout
        self.assertNotIn("twin 1:", resumed)
        self.assertIn("| **Bugs found** | 0 of 2 |", resumed)
        self.assertIn("| **Twins accused** | 2 of 2 |", resumed)
        crashed = self.score("exit 139", "--seeds", "1").stdout
        self.assertIn("| Twins that pass | 0 of 1 |", crashed)
        self.assertIn("stopped at 0", crashed)

    def test_a_larger_budget_repeats_a_shortened_search(self):
        passes = """echo '{"verdict": "pass", "reasons": []}'"""
        repeated = ["twin 1:" in self.score(passes, "--seeds", "1", "--runs", runs).stdout
                    for runs in ("5", "5", "40")]
        self.assertEqual(repeated, [True, False, True])

    def test_an_unsupported_host_records_nothing(self):
        self.assertEqual(self.score("exit 77").returncode, 77)
        self.assertEqual(list(self.here.glob("*.json")), [])


if __name__ == "__main__":
    unittest.main()
