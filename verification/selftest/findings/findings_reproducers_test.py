# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a maintainer gets: one reproducer without its neighbours, and one text without the tree."""
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

FINDINGS = Path(__file__).resolve().parents[3] / "examples/findings"
ARGUMENTS = {"nats_batch": ["ext4"], "nats_recovery": ["block"], "rocksdb_wal": ["ext4"],
             "redis": ["missing"]}


class Reproducers(unittest.TestCase):
    def test_one_that_cannot_run_does_not_claim_its_bug(self):
        files = sorted(FINDINGS.glob("*/*_reproducer.*"))
        self.assertGreater(len(files), 20)
        for file in files:
            with self.subTest(file.name), tempfile.TemporaryDirectory() as work:
                for tool in ("mktemp", "mkdir", "rm", "sleep"):  # and none that could mount a disk
                    Path(work, tool).symlink_to(shutil.which(tool))
                for library in ("libcowsql.so.0", "libtkrzw.so.1"):
                    Path(work, library).touch()
                done = subprocess.run(
                    [sys.executable if file.suffix == ".py" else "/bin/sh", shutil.copy(file, work),
                     "missing", *ARGUMENTS.get(file.stem.removesuffix("_reproducer"), [])],
                    cwd=work, env=dict.fromkeys(("PATH", "LD_LIBRARY_PATH", "TMPDIR"), work),
                    capture_output=True, text=True)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertNotRegex(done.stderr, "ModuleNotFoundError|NameError")

    def test_a_text_to_file_names_its_attachment_and_has_only_permanent_links(self):
        pairs = re.findall(r"\((\S+\.md)\) \| \[(\S+)\]", (FINDINGS / "README.md").read_text())
        self.assertEqual(len(pairs), 6)
        for report, attachment in pairs:
            text = (FINDINGS / report).read_text()
            self.assertIn(Path(attachment).suffix, (".cpp", ".py", ".sh"))  # GitHub refuses .cc
            self.assertIn(f"attached `{attachment}`", text)
            self.assertNotRegex(text, r"\]\((?!https://)|/blob/(?![0-9a-f]{40}/)")


if __name__ == "__main__":
    unittest.main()
