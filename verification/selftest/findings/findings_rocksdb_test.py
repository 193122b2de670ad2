# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Builds each named reproducer below examples/ alone, and runs it on Debian 12's RocksDB."""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
# That release has the first bug, predates the second, and lacks the option of the third.
EXPECTED = {"ingest": (1, "open: Corruption"), "set_options": (0, "open: OK"),
            "reused_manifest": (2, "reuse_manifest_on_open")}

version = subprocess.run(["pkg-config", "--modversion", "rocksdb"], capture_output=True, text=True)
if not version.stdout.startswith("7.8."):
    print("needs librocksdb-dev 7.8")
    sys.exit(77)
sources = [EXAMPLES / name for name in sys.argv[1:]]
assert {source.stem for source in sources} == EXPECTED.keys()
for source in sources:
    with tempfile.TemporaryDirectory() as work:
        subprocess.run(["c++", "-std=c++20", shutil.copy(source, work), "-lrocksdb"], cwd=work,
                       check=True)
        subprocess.run(["./a.out", "control"], cwd=work, env={"TMPDIR": work}, check=True)
        done = subprocess.run(["./a.out"], cwd=work, env={"TMPDIR": work}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        code, text = EXPECTED[source.stem]
        assert done.returncode == code and text in done.stdout, (source.name, done)
