# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""memory_limits_test.py PROMTACT: under a memory limit, the default quota keeps members alive."""
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROMTACT = os.path.abspath(sys.argv.pop(1))
MIB = 1 << 20
VALUE_BYTES = 1_000_000


class MemoryLimits(unittest.TestCase):
    def ctl(self, *words):
        return subprocess.run([PROMTACT, "ctl", "-c", "c/cluster.json", "-timeout", "30s", *words],
                              cwd=self.top, text=True, capture_output=True)

    def fill_and_overwrite(self, resource, limit, stack=8 * MIB):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.top / "value").write_bytes(os.urandom(VALUE_BYTES))
        cluster = [PROMTACT, "cluster", "--directory", self.top / "c"]
        self.addCleanup(subprocess.run, [*cluster, "down"])
        subprocess.run(["prlimit", "--core=0", f"--{resource}={limit}", f"--stack={stack}",
                        *cluster, "up"], check=True)
        fit = (limit - 96 * MIB) // 4 // VALUE_BYTES  # the quota that the manual states
        for key in 3 * list(range(fit)):
            done = self.ctl("put", str(key), "-value-file", "value")
            self.assertEqual(done.returncode, 0, f"key {key} of {fit}: {done.stderr}")
        self.assertEqual(self.ctl("put", "more", "-value-file", "value").returncode, 3)
        nodes = json.loads(self.ctl("status", "-json").stdout)["nodes"]
        self.assertEqual([node.get("keys") for node in nodes], [fit] * 3)

    def test_an_address_limit(self):
        self.fill_and_overwrite("as", 400 * MIB)

    def test_a_small_address_limit(self):
        self.fill_and_overwrite("as", 160 * MIB)

    def test_a_data_limit_with_large_stacks(self):
        self.fill_and_overwrite("data", 200 * MIB, stack=64 * MIB)


if __name__ == "__main__":
    unittest.main()
