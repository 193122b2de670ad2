# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A copy of examples/kv under real cuts: kv_workload_test.py PROMTACT."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from ctypes.util import find_library
from pathlib import Path

PROMTACT = str(Path(sys.argv.pop(1)).resolve())


class Cuts(unittest.TestCase):
    def powercut(self, file, settings, cuts):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()), "kv")
        shutil.copytree(Path(__file__).resolve().parents[3] / "examples/kv", work)
        done = subprocess.run(
            [PROMTACT, "powercut", "--json", "-c", file, "--seed", "3", "--states", "0", "--fs",
             "ext4", "--timeout", "5m", "--cuts", str(cuts)],
            cwd=work, env={**os.environ, "KV": settings}, capture_output=True, text=True)
        if done.returncode == 77:
            self.skipTest(done.stdout + done.stderr)
        return json.loads(done.stdout)

    @unittest.skipUnless(find_library("rocksdb"), "needs librocksdb")
    def test_rocksdb_keeps_its_log(self):
        # Only the WAL, because a torn MANIFEST can keep RocksDB from opening.
        report = self.powercut(
            "rocksdb.json", "skip=load,restart,flush,compact,set_options,change_families", 1)
        self.assertEqual((report["verdict"], report["cuts"]), ("pass", 1), report)

    @unittest.skipUnless(shutil.which("redis-server"), "needs redis-server")
    def test_redis_without_syncs_fails(self):
        report = self.powercut("redis.json", "appendfsync=no skip=restart,rewrite", 50)
        self.assertEqual(report["verdict"], "fail", report)
        self.assertIn("(seed 3 skip=restart,rewrite appendfsync=no)", report["failure"]["output"])


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
