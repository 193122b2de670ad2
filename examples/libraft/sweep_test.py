# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The commands of docs/simulate/library.md, on libraft 0.15.

Usage: sweep_test.py [LIBRAFT_SIM]; without the program the test is skipped.
"""
import json
import pathlib
import subprocess
import sys
import unittest

HERE = pathlib.Path(__file__).parent
if len(sys.argv) < 2:
    print("skipped: needs libraft 0.15 (libraft-dev of Debian 12)")
    sys.exit(77)
PROGRAM = sys.argv.pop(1)
SWEEP = ("sweep", "-c", str(HERE / "scenario.json"), "--shrink-runs", "0")


class Libraft(unittest.TestCase):
    def output(self, code: int, *arguments: str) -> str:
        done = subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_it_is_deterministic_and_passes_without_faults(self) -> None:
        self.output(0, *SWEEP, "--strategy", "random", "--seeds", "10", "--twin-every", "1")

    def test_a_swarm_sweep_finds_a_lost_commit(self) -> None:
        swarm = "--strategy swarm --faults 30 --max-delay 10 --seeds 10000"
        self.assertIn("in place of the committed request", self.output(1, *SWEEP, *swarm.split()))

    def test_the_saved_case_loses_an_acknowledged_write(self) -> None:
        report = self.output(0, "replay", str(HERE / "lost-write.json"))
        self.assertRegex(report, r"wrote k1 = 814 at step \d+; client \d+ then read k1 = nil")
        self.assertIn("! step 103  deliver 3->1  accepted term 4, last 2", report)

    def test_no_message_of_the_saved_case_overtakes_another(self) -> None:
        """libraft assumes TCP, and the shrunk scenario has no keepOrder to enforce that."""
        delivery = 0
        newest: dict[tuple[int, int], int] = {}
        events = json.loads((HERE / "lost-write.json").read_text())["events"]
        for _, kind, sender, receiver, number, *_ in events:
            if kind == delivery:
                self.assertGreater(number, newest.get((sender, receiver), 0))
                newest[sender, receiver] = number
        self.assertEqual(len(newest), 6)


if __name__ == "__main__":
    unittest.main()
