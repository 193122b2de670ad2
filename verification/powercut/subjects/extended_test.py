# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""One row for one extended store and its twin: extended_test.py PROMTACT. A real hazard hits these
windows only by chance, so kernel_truth_test.py cannot require that it does."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from generator import ExtendedStore
from score_run import report_of

PROMTACT = Path(sys.argv.pop(1)).resolve()
OTHER_DESCRIPTOR = """
import contextlib, mmap, os, sys
with contextlib.suppress(OSError):
    os.mkdir(sys.argv[1] + "/cache")
value, output = mmap.mmap(os.open(sys.argv[1] + "/n", os.O_RDWR), 0), os.dup(1)
for digit in b"123":
    value[0] = digit
    os.write(output, value[:2])
"""
FLAG = """
import mmap, os, sys
value = mmap.mmap(os.open(sys.argv[1] + "/n", os.O_RDWR), 0)
for digit in b"123":
    value[2], value[0], value[2] = 49, digit, 48
    os.write(1, bytes([digit, 10]))
"""


class Rows(unittest.TestCase):
    def search(self, hazard, design, bug, *flags, **macros):
        store = ExtendedStore(0, design, bug)
        store.macros |= {"RECORD": 12288, "ROUNDS": 4, "SPARSE": 0, "IN_THREAD": 0, **macros}
        reports = []
        for broken in (False, True):
            with tempfile.TemporaryDirectory() as work:
                subprocess.run(["cc", "-pthread", "-o", "store", "-xc", "-"], cwd=work, check=True,
                               input=store.source(broken), text=True)
                reports.append(report_of(PROMTACT, Path(work), [
                    "--survives", hazard, "--states", "60", "--jobs", "1", *flags,
                    "--writer", "./store {data} {run}", "--checker", "./store {data}"]))
        self.assertEqual(reports[0]["verdict"], "pass", reports[0])
        return reports[1]

    def cause(self, *arguments, **macros):
        report = self.search(*arguments, **macros)
        self.assertEqual(report["verdict"], "fail", report)
        return report["causes"][0]

    def test_a_kill_tears_appends_and_overwrites_at_a_page(self):
        cause = self.cause("kill", "segments", "REJECTS_TORN_END", RECORD=3008)
        self.assertIn("the file ends at byte 4096", cause["explanation"])
        self.assertEqual(self.cause("kill", "image", "IN_PLACE")["kind"], "torn_write")
        self.assertEqual(self.search("kill", "image", "IN_PLACE", RECORD=4096)["verdict"], "pass")

    def test_a_tear_by_a_power_cut_hides_none_by_a_kill(self):
        report = self.search("kill,power-cut", "image", "IN_PLACE", "--keep-going")
        self.assertEqual(report["hazards"]["kill"]["result"], "failed")

    def test_a_line_keeps_its_place_among_the_stores_to_a_mapping(self):
        self.assertIn("by mmap", self.cause("kill", "counter", "EARLY_ACK")["explanation"])

    def test_a_kill_falls_between_single_stores(self):
        for design, bug in (("flagged", "REJECTS_BUSY"), ("mapped_log", "COUNT_FIRST")):
            cause = self.cause("kill", design, bug, "--cuts-per-disk", "1")
            self.assertIn("between any two stores", cause["remedy"])

    def flag_in_python(self, forbidden, allowed_flags):
        with tempfile.TemporaryDirectory() as work:
            Path(work, "flag.py").write_text(FLAG)
            subprocess.run(["cc", f"-DCALL=SYS_{forbidden}", "-o", "without",
                            Path(__file__).resolve().parent / "testdata/without_call.c"],
                           cwd=work, check=True)
            done = subprocess.run(
                ["./without", PROMTACT, "powercut", "--json", "--survives", "kill", "--confirm",
                 "none", "--cuts-per-disk", "1", "--setup", "echo 0 0 >{data}/n",
                 "--writer", f"{sys.executable} -S flag.py {{data}}", "--checker",
                 f"read n busy <{{data}}/n; [ $busy -le {allowed_flags} ] || exit; "
                 "while read a; do [ $a -le $n ] || exit; done"],
                cwd=work, capture_output=True, text=True, check=False)
        return json.loads(done.stdout)["verdict"]

    def test_an_interpreter_is_stepped_with_and_without_perf_events(self):
        for forbidden in ("acct", "perf_event_open"):
            self.assertEqual(self.flag_in_python(forbidden, 0), "fail", forbidden)
            self.assertEqual(self.flag_in_python(forbidden, 1), "pass", forbidden)

    def test_stores_that_cannot_be_stepped_are_not_tested(self):
        self.assertEqual(self.flag_in_python("ptrace", 1), "vacuous")

    def test_a_failed_open_is_not_a_missing_file(self):
        cause = self.cause("disk-errors", "rewritten", "OPEN_ERROR_IS_EMPTY")
        self.assertEqual((cause["call"], cause["file"]), ("open", "log"))

    def test_a_row_that_depends_on_the_order_of_stores_among_threads_is_not_tested(self):
        for design, bug in (("mapped_log", "COUNT_FIRST"), ("counter", "EARLY_ACK"),
                            ("flagged", "REJECTS_BUSY")):
            # A restarted writer is ended by a real SIGKILL, which may settle the matter.
            report = self.search("kill", design, bug, "--cuts-per-disk", "1", RECORD=512,
                                 IN_THREAD=1)
            self.assertEqual(report["verdict"], "vacuous", report)
            self.assertIn("order of stores", report["hazards"]["kill"]["reason"])

    def test_an_error_is_not_blamed_for_a_line_that_may_have_overtaken_its_store(self):
        with tempfile.TemporaryDirectory() as work:
            Path(work, "counter.py").write_text(OTHER_DESCRIPTOR)
            report = report_of(PROMTACT, Path(work), [
                "--survives", "disk-errors", "--states", "10", "--cuts-per-disk", "1",
                "--setup", "echo 0 >{data}/n",
                "--writer", f"{sys.executable} -S counter.py {{data}}",
                "--checker", "read n <{data}/n; while read a; do [ $a -le $n ] || exit; done"])
        self.assertNotEqual(report["hazards"]["disk-errors"]["result"], "failed", report)
        self.assertGreater(report["hazards"]["disk-errors"]["checks"], 0, report)

    def test_a_restart_is_not_blamed_for_the_state_that_it_found(self):
        report = self.search("kill", "counter", "EARLY_ACK", "--keep-going", IN_THREAD=1)
        self.assertNotEqual(report["verdict"], "pass")
        self.assertNotIn("rejected before any operation", str(report))

    def test_a_store_to_a_hole_meets_a_full_disk(self):
        cause = self.cause("full-disk", "mapped_log", "COUNT_FIRST", SPARSE=1)
        self.assertIn("ENOSPC", cause["explanation"])
        self.assertEqual(self.search("full-disk", "mapped_log", "COUNT_FIRST")["verdict"], "pass")

    def test_the_last_segment_gets_a_failed_read(self):
        cause = self.cause("disk-errors", "segments", "READ_ERROR_IS_END", "--failed-syncs",
                           "false", "--io-errors", "true", ROUNDS=8)
        self.assertEqual((cause["call"], cause["file"]), ("read", "5.part"))

    def test_the_last_line_of_a_commit_counts_after_an_error(self):
        cause = self.cause("full-disk", "batch", "IGNORED_WRITE", ORDER="0,1,2,3,4,5")
        self.assertEqual(cause["error"], "ENOSPC")


if __name__ == "__main__":
    if subprocess.run([PROMTACT, "powercut", "--fs", "posix", "--", "true"],
                      capture_output=True, check=False).returncode == 77:
        sys.exit(77)
    unittest.main()
