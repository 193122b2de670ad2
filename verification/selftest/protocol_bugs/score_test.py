# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The score of given sweeps. `make test` does not build the protocols."""
import re
import unittest
from pathlib import Path

from bug_list import BUGS, TUNED
from score import Sweep, score_bugs, with_section


class Recorded:
    def __init__(self, seeds):
        self.seeds = iter(seeds)

    def sweep(self, protocol, nodes, bug, first, runs):
        seeds = next(self.seeds)
        return Sweep("fail", seeds, 1, "p") if seeds else Sweep("pass", runs, 1, "")


class Score(unittest.TestCase):
    def test_a_bug_counts_if_its_median_sweep_is_within_the_default_budget(self):
        lines = score_bugs(Recorded([5, 0, 900, 7, 0, 0, 1, 1001, 1500]), TUNED[:3], 3, 2000)
        self.assertIn("found 1 of 3 bugs, and 4 of all 9 sweeps", lines[0])
        self.assertIn("needed 1,001 seeds", lines[1])
        self.assertIn("| over 2,000 | 7; miss; miss |", lines[-2])

    def test_a_section_replaces_only_itself(self):
        marker = "<!-- Written by `a`. -->"
        self.assertEqual(with_section(f"x{marker}old{marker}y", "a", "new"),
                         f"x{marker}\n\nnew\n\n{marker}y")

    def test_the_list_names_the_bugs_of_the_protocols(self):
        header = Path(__file__).with_name("bugs.hpp").read_text()
        names = re.findall(r'"(\w+)"', header[header.index("bug_names"):])
        self.assertEqual(names[:len(BUGS)], [bug.name for bug in BUGS])


if __name__ == "__main__":
    unittest.main()
