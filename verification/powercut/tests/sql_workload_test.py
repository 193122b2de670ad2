# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A copy of examples/sql under real cuts: sql_workload_test.py PROMTACT."""

import json
import shutil
import sys
from pathlib import Path

from powercut_case import PowercutCase, main


class SqlWorkload(PowercutCase):
    def setUp(self):
        super().setUp()
        self.work /= "sql"
        shutil.copytree(Path(__file__).resolve().parents[3] / "examples/sql", self.work)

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
    main()
