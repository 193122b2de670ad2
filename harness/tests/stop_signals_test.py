# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A sweep on a terminal of its own saves its results however it is stopped.

usage: stop_signals_test.py PROMTACT
"""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from typing import BinaryIO

SCENARIO = pathlib.Path(__file__).resolve().parents[2] / "examples/scenarios/paxos.json"
PROMTACT = str(pathlib.Path(sys.argv.pop(1)).resolve())


def has_guard(pid: int) -> bool:
    caught = re.findall(r"SigCgt:\t(\w+)", pathlib.Path(f"/proc/{pid}/status").read_text())
    return int(caught[0], 16) >> (signal.SIGTERM - 1) & 1 == 1


class StopSignals(unittest.TestCase):
    def stop(self, code: int, action: Callable[[int, BinaryIO], object], *wrapper: str) -> None:
        master, slave = os.openpty()
        with tempfile.TemporaryDirectory() as top, open(master, "wb", buffering=0) as terminal:
            sweep = subprocess.Popen(
                ["setsid", "--ctty", "env", "--default-signal", *wrapper, PROMTACT, "sweep",
                 "-c", SCENARIO, "--duration", "1h", "--jobs", "2", "--out", "sweep.json"],
                cwd=top, stdin=slave, stdout=slave, stderr=slave)
            self.addCleanup(sweep.kill)
            os.close(slave)
            while sweep.poll() is None and not has_guard(sweep.pid):
                time.sleep(0.01)
            action(sweep.pid, terminal)
            self.assertEqual(sweep.wait(), code)
            self.assertIn("totals", json.loads(pathlib.Path(top, "sweep.json").read_text()))

    def test_ctrl_c(self) -> None:
        self.stop(130, lambda _, terminal: terminal.write(b"\x03"))

    def test_a_closed_terminal(self) -> None:
        self.stop(129, lambda _, terminal: terminal.close())

    def test_nohup_outlives_its_terminal(self) -> None:
        def close_and_terminate(pid: int, terminal: BinaryIO) -> None:
            terminal.close()
            os.kill(pid, signal.SIGTERM)

        self.stop(143, close_and_terminate, "nohup")


if __name__ == "__main__":
    unittest.main()
