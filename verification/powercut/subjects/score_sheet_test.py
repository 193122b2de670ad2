# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""How runs are counted and resumed."""

import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace

import score_powercut
from score_sheet import PAGE, Sheet, column, page

ORIGIN = {"sha256": "1", "host": "any"}


class Scores(unittest.TestCase):
    def setUp(self):
        self.path = Path(self.enterContext(tempfile.TemporaryDirectory()), "version.json")
        self.searched = []

    def sheet(self, origin=ORIGIN):
        sheet = Sheet(self.path)
        sheet.start(origin)
        return sheet

    def campaign(self, sheet):
        """The program has a cause of its own, and one that only the larger budget finds."""
        def search(_, mutant, accepted, flags):
            large = "--states" in flags
            self.searched.append((mutant, large))
            causes = {"own", "own and rare"} if large else {"own"}
            if mutant == "easy" or (mutant == "hard" and large):
                causes.add(mutant)
            causes -= accepted
            return {"verdict": "fail" if causes else "pass", "causes": sorted(causes)}

        program = SimpleNamespace(name="lmdb", search=search,
                                  mutants=lambda: ["harmless", "easy", "hard"])
        for budget in score_powercut.BUDGETS:
            score_powercut.run_mutants(sheet, None, program, budget)
        return sheet

    def test_a_cause_of_the_unmutated_program_kills_nothing(self):
        sheet = self.campaign(self.sheet())
        self.assertEqual(sheet.runs["lmdb tenfold harmless"]["verdict"], "fail")
        self.assertEqual(sheet.killed("lmdb", "tenfold"), {"harmless": False, "hard": True})
        self.assertEqual(column(sheet)["of `lmdb`"], "1 of 3")
        self.assertEqual(column(sheet)["of `redis`"], "not run")

    def test_only_another_binary_repeats_a_run(self):
        self.campaign(self.sheet())
        first = list(self.searched)
        self.campaign(self.sheet())
        self.assertEqual(self.searched, first)
        self.campaign(self.sheet(ORIGIN | {"sha256": "2"}))
        self.assertEqual(self.searched, 2 * first)

    def test_an_undecided_run_is_a_miss(self):
        sheet = self.sheet()
        for seed, verdict in enumerate(("pass", "fail", "vacuous", "error")):
            sheet.runs[f"broken {seed}"] = sheet.runs[f"twin {seed}"] = {"verdict": verdict}
        self.assertEqual(column(sheet)["**Broken stores that fail**"], "1 of 4")
        self.assertEqual(column(sheet)["**Twins that pass**"], "1 of 4")

    def test_the_page_shows_the_recorded_runs(self):
        self.assertEqual(PAGE.read_text(), page(), "run score_powercut.py without arguments")


if __name__ == "__main__":
    unittest.main(buffer=True)
