#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Which cases ctest runs, in which program, and what `make test` shows of them."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
CASES = ("Log.Appends ./wal/log_test.cpp\nSuite.Shared ./wal/suite.hpp\n"
         "Rows/Map.Finds/0 ../../kv/map_test.cpp\nMap.Large ./kv/map_test.cpp\n")


class Discovery(unittest.TestCase):
    def setUp(self):
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-tests-")))
        common = f'GROUP "{self.build}/group" KIND unit TIMEOUT 60 SLOW Large'
        (self.build / "CTestTestfile.cmake").write_text(f"""
include("{REPOSITORY}/cmake/discover_tests.cmake")
discover_tests(PROGRAM "{self.build}/wal_tests" UNIT wal {common}
               FILES wal/log_test.cpp OTHER_FILES kv/map_test.cpp)
discover_tests(PROGRAM "{self.build}/kv_tests" UNIT kv {common} FILES kv/map_test.cpp)
""")

    def program(self, name, cases, built_at, body=""):
        path = self.build / name
        path.write_text(f"#!/bin/sh\n[ $2 != --with-files ] || exec printf '{cases}'\n{body}\n")
        path.chmod(0o755)
        os.utime(path, (built_at, built_at))

    def registered(self):
        listing = subprocess.run(["ctest", "--test-dir", self.build, "--show-only=json-v1"],
                                 check=True, stdout=subprocess.PIPE).stdout
        return [(test["name"], Path(test.get("command", [""])[0]).name,
                 *next(one["value"] for one in test["properties"] if one["name"] == "LABELS"))
                for test in json.loads(listing)["tests"]]

    def run_tests(self, *options):
        return subprocess.run([REPOSITORY / "tools/build/run_tests.sh", "--test-dir", self.build,
                               *options], capture_output=True, text=True)

    def test_each_case_of_a_group_runs_once_with_the_label_of_its_unit(self):
        self.program("group", CASES, built_at=2000)
        self.assertEqual(self.registered(), [
            ("Log.Appends", "group", "level-quick", "unit", "wal"),
            ("Suite.Shared", "group", "level-quick", "unit", "wal"),
            ("Rows/Map.Finds/0", "group", "kv", "level-quick", "unit"),
            ("Map.Large", "group", "kv", "level-release", "slow")])

    def test_the_program_that_was_built_last_runs(self):
        self.program("group", CASES, built_at=2000)
        self.program("wal_tests", "Log.Removed ./wal/log_test.cpp\n", built_at=1000)
        self.program("kv_tests", "Map.Added ./kv/map_test.cpp\n", built_at=3000)
        self.assertEqual([test[:2] for test in self.registered()], [
            ("Log.Appends", "group"), ("Suite.Shared", "group"), ("Map.Added", "kv_tests")])

    def test_a_missing_or_empty_program_fails(self):
        self.program("kv_tests", "", built_at=1000)
        done = self.run_tests("-L", "^unit$")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("wal_tests_NOT_BUILT", done.stdout)
        self.assertIn("kv_tests_HAS_NO_CASES", done.stdout)

    def test_kernel_tests_overlap_only_where_allowed_and_a_waiting_one_takes_no_job(self):
        (self.build / "CTestTestfile.cmake").write_text(f"""
include("{REPOSITORY}/cmake/discover_tests.cmake")
discover_tests(PROGRAM "{self.build}/kernel" UNIT a KIND kernel TIMEOUT 60 SLOW Large)
discover_tests(PROGRAM "{self.build}/unit" UNIT a KIND unit TIMEOUT 60 SLOW Large)
""")
        body = """await() { until [ -e $1 ]; do sleep 0.01; done; }
            case $1 in
              *Unit) await alone; : >beside ;;
              *Chaos) [ ! -e alone ] && : >chaos && await cut ;;
              *Cut) [ ! -e alone ] && : >cut && await chaos ;;
              *) mkdir alone && await beside && [ ! -e chaos -a ! -e cut ] && rmdir alone ;;
            esac"""
        self.program("kernel", "A.Chaos verification/chaos/a.cpp\nA.Inventory netns/a.cpp\n"
                     "A.Cut verification/powercut/a.cpp\n"
                     "RealReceiver.A verification/chaos/a.cpp\n", built_at=1000, body=body)
        self.program("unit", "A.Unit wal/a.cpp\n", built_at=1000, body=body)
        done = self.run_tests("-j6")
        self.assertIn("100% tests passed out of 5", done.stdout)

    def test_three_unit_tests_that_wait_share_two_cpus(self):
        (self.build / "CTestTestfile.cmake").write_text(f"""
include("{REPOSITORY}/cmake/discover_tests.cmake")
discover_tests(PROGRAM "{self.build}/unit" UNIT a KIND unit TIMEOUT 10 WAITS TRUE SLOW Large)
""")
        body = ': >"${1##*.}"; until [ -e X -a -e Y -a -e Z ]; do sleep 0.01; done'
        self.program("unit", "A.X a.cpp\nA.Y a.cpp\nA.Z a.cpp\n", built_at=1000, body=body)
        self.assertIn("100% tests passed out of 3", self.run_tests("-j7").stdout)

    def test_the_log_has_progress_failures_and_skips_but_no_passes(self):
        passing = "".join(f"Log.Passes{n} ./wal/log_test.cpp\n" for n in range(100))
        self.program("group", passing + CASES, built_at=1000,
                     body="case $1 in *Appends) echo lost; exit 1 ;; *Shared) exit 77 ;; esac")
        done = self.run_tests("-j1")
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r"(?s)\n94 of 104 tests done\n.*Appends .*Failed.*\nlost\n"
                                      r".*1 tests failed out of 104.*Shared \(Skipped\)")
        self.assertNotIn("Passes", done.stdout)
        self.assertEqual(self.run_tests("-R", "Passes0").returncode, 0)
        self.assertNotEqual(self.run_tests("-R", "NoSuchTest").returncode, 0)


if __name__ == "__main__":
    unittest.main()
