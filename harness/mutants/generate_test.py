#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What generate.py makes of a catalogue, and what it refuses."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from generate import digests_of

GENERATE = Path(__file__).resolve().parent / "generate.py"
SOURCE = """#include "a.hpp"
int f(int a) {
    if (a > 1) return 1;
    PROMTACT_ASSERT(a > 0);
    return a + 1;
}
"""
EDIT = "kind: safety\nfile: a.cpp\n<<<<{mode}\n{old}\n====\n{new}\n>>>>\n"


def entry(name, old, new, mode=""):
    return f"## {name} a mistake\n" + EDIT.format(mode=mode, old=old, new=new)


class Generate(unittest.TestCase):
    """One small source, many catalogues."""

    def run_on(self, catalogue):
        with tempfile.TemporaryDirectory() as folder:
            root = Path(folder)
            (root / "a.cpp").write_text(SOURCE)
            (root / "catalogue").write_text(catalogue)
            done = subprocess.run(
                [sys.executable, GENERATE, root / "catalogue", root, root / "out", "a.cpp"],
                capture_output=True, text=True, check=False)
            made = root / "out" / "a.cpp"
            return done.returncode, done.stderr, made.read_text() if made.exists() else ""

    def refused(self, catalogue, why):
        code, err, _ = self.run_on(catalogue)
        self.assertEqual(code, 2)
        self.assertIn(why, err)

    def test_a_digest_covers_only_the_edits(self):
        text = "## A two lead\nfile: a.cpp\n<<<<\nx\n====\ny\n>>>>\n"
        # The same constant stands in gates/framework/evidence/scoreboard_test.cpp.
        self.assertEqual(digests_of(text)["A"], "546efa45ac72b788")
        self.assertEqual(digests_of(text.replace("lead\nfile: ", "\nfile: b/")), digests_of(text))
        self.assertNotEqual(digests_of(text.replace("y", "z")), digests_of(text))

    def test_statements_become_a_choice(self):
        code, err, made = self.run_on(entry("A", "    return a + 1;", "    return a + 2;"))
        self.assertEqual((code, err), (0, ""))
        self.assertIn("chosen() == 1) {\n    return a + 2;\n} else {\n    return a + 1;\n}", made)

    def test_two_at_one_place_take_turns(self):
        _, _, made = self.run_on(entry("A", "    if («a > 1») return", "a > 2", " expression") +
                                 entry("B", "    if («a > 1») return", "a > 3", " expression"))
        self.assertIn("chosen() == 1 ? (a > 2) : (", made)
        self.assertIn("chosen() == 2 ? (a > 3) : (a > 1))", made)

    def test_assertions_are_left_out(self):
        _, _, made = self.run_on(entry("A", "    return a + 1;", "    return a + 2;"))
        self.assertLess(made.index("#undef PROMTACT_ASSERT"), made.index("PROMTACT_ASSERT(a > 0)"))

    def test_what_does_not_fit_is_refused(self):
        self.refused(entry("A", "    return a + 9;", ""), "A: a.cpp has 0 places")
        self.refused(entry("A", "return", ""), "A: a.cpp has 2 places")
        self.refused(entry("A", "    if (a > 1) return 1;", "") +
                     entry("B", "    if («a > 1») return", "a", " expression"), "overlap")
        self.refused(entry("A", "    return a + 1;", "").replace("a.cpp", "b.cpp"), "not built")
        self.refused(entry("A", "    return a + 1;", "") * 2, "is there already")
        self.refused("## A a mistake\nkind: safety\n", "either edits")
        self.refused(entry("A", "    return a + 1;", "").replace("safety", "odd"), "kind must be")
        self.refused("## A a mistake\nwhat\n", "means nothing")
        self.refused(entry("A", "    return a + 1;", "").replace(">>>>", ""), "without its")


if __name__ == "__main__":
    unittest.main()
