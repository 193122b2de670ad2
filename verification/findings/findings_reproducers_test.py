# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a maintainer gets: one reproducer without its neighbours, and one text without the tree."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from ctypes.util import find_library
from pathlib import Path

FINDINGS = Path(__file__).resolve().parents[2] / "examples/findings"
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

    def test_the_paths_of_earlier_releases_lead_to_programs(self):
        links = list(FINDINGS.glob("*_reproducer.*"))
        self.assertEqual(len(links), 28)
        self.assertEqual([link for link in links if not link.read_text().startswith("#!")], [])

    def test_saved_failures_of_earlier_releases_find_their_programs(self):
        for name in ("beanstalkd_subject.py", "cowsql_client.py", "duckdb_subject.py",
                     "mariadb_subject.py", "nats_subject.py", "short_write_subject.mjs",
                     "tkrzw_subject.py", "turso_subject.mjs", "xapian_subject.py",
                     "zookeeper_client.py"):
            self.assertEqual([(FINDINGS / name).resolve()], list(FINDINGS.glob(f"*/{name}")))

    def test_an_earlier_command_for_rocksdb_needs_no_compiler(self):
        library, strace = find_library("rocksdb"), shutil.which("strace")
        if not library or not strace or os.geteuid() != 0:
            self.skipTest("needs RocksDB, strace and root")
        with tempfile.TemporaryDirectory() as work:
            Path(work, "strace").symlink_to(strace)
            done = subprocess.run(
                [sys.executable, FINDINGS / "rocksdb_ingest_reproducer.py", library, "flush"],
                env={"PATH": work}, capture_output=True, text=True)
        if "strace: attach" in done.stderr:
            self.skipTest("this host forbids tracing a running process")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, "flush: IO error.*MANIFEST.*\nopen: OK")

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
