# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A copy of examples/sql under real cuts: sql_workload_test.py PROMTACT."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROMTACT = str(Path(sys.argv.pop(1)).resolve())


class SqlWorkload(unittest.TestCase):
    def setUp(self):
        work = tempfile.TemporaryDirectory()
        self.addCleanup(work.cleanup)
        self.work = Path(work.name, "sql")
        shutil.copytree(Path(__file__).resolve().parents[3] / "examples/sql", self.work)

    def powercut(self, verdict, *flags):
        done = subprocess.run([PROMTACT, "powercut", "--json", *flags], cwd=self.work,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, int(verdict != "pass"), done.stdout + done.stderr)
        report = json.loads(done.stdout)
        self.assertEqual(report["verdict"], verdict, done.stdout)
        return report

    def sqlite(self, verdict, settings, *flags):
        command = f"{sys.executable} -B sqlite_sql.py %s {{data}} {{acks}} {settings}"
        return self.powercut(verdict, "--writer", command % "write", "--checker", command % "check",
                             "--timeout", "5m", "--seed", "3", *flags)

    def test_sqlite_passes(self):
        self.assertEqual(self.sqlite("pass", "", "--states", "0", "--cuts", "8")["cuts"], 8)

    def test_sqlite_without_syncs_fails_and_the_saved_failure_keeps_its_seed(self):
        report = self.sqlite("fail", "synchronous=OFF", "--states", "0", "--cuts", "100")
        again = self.powercut("fail", "--recheck", report["failure"]["directory"])
        for one in (report, again):
            self.assertIn("(seed 3, synchronous=OFF)", json.dumps(one))


if __name__ == "__main__":
    if subprocess.run([PROMTACT, "powercut", "--fs", "posix,ext4", "--", "true"],
                      capture_output=True, check=False).returncode == 77:
        sys.exit(77)
    unittest.main()
