# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the tests that run `promtact powercut` in a temporary directory share."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

PROMTACT = str(Path(sys.argv.pop(1)).resolve())


class PowercutCase(unittest.TestCase):
    suffix = ""  # of the directory's name

    def setUp(self) -> None:
        work = tempfile.TemporaryDirectory(suffix=self.suffix)
        self.addCleanup(work.cleanup)
        self.work = Path(work.name)

    def text(self, code: int, *flags: str | Path) -> str:
        done = subprocess.run([PROMTACT, "powercut", *flags], cwd=self.work, capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout or done.stderr

    def powercut(self, verdict: str, *flags: str | Path) -> Any:
        text = self.text(int(verdict != "pass"), "--json", *flags)
        report = json.loads(text)
        self.assertEqual(report["verdict"], verdict, text)
        return report


def main() -> None:
    if subprocess.run([PROMTACT, "powercut", "--fs", "posix,ext4", "--", "true"],
                      capture_output=True, check=False).returncode == 77:
        sys.exit(77)
    unittest.main(module="__main__")
