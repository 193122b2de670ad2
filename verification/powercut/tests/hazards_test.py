# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The row of each hazard, and the share of each phase: hazards_test.py PROMTACT."""

import json
import subprocess

from powercut_case import PROMTACT, PowercutCase, main

HAZARDS = ["kill", "full-disk", "power-cut", "disk-errors", "posix"]
MODEL = ("--fs", "posix", "--confirm", "none")
# Each has one bug. Its rows: Survived or Failed.
COMMANDS = {"seq 3000 >t; sync t; mv t f; sync .": "SSSSS",
            "seq 3000 >t; sync t; rm f; until mv t f; do :; done; sync .": "FSFSF",
            "seq 3000 >t 2>/run/e || grep -q space /run/e; sync t; mv t f; sync .": "SFSSS",
            "seq 3000 >t; sync t; mv t f": "SSFSF",
            "seq 3000 >t; sync t || :; mv t f; sync .": "SSSFS",
            "seq 3000 >t; sync t; mv t f; sync f": "SSSSF"}
LOGGED = "cd {data}; while read k; do grep -aqx $k log || exit; done"
LOGS = "for i in 1 2 3; do printf '\\n%s\\n' {run}-$i >>log; sync log .; echo {run}-$i; done"


def rows(report):
    return "".join(report["hazards"][name]["result"][0].upper() for name in HAZARDS)


def once(command):
    return "--setup", "echo old >f", "--", "sh", "-ec", "export LC_ALL=C; " + command


def store(start, checker=LOGGED):
    return ("--states", "60", "--writer", f"set -e; cd {{data}}; {start}; {LOGS}",
            "--checker", checker)


class Hazards(PowercutCase):
    def test_each_row_says_the_same_alone_and_with_the_others(self):
        for command, expected in COMMANDS.items():
            with self.subTest(command):
                report = self.powercut("fail" if "F" in expected else "pass", *MODEL,
                                       *once(command))
                self.assertEqual(rows(report), expected)
                for hazard, letter in zip(HAZARDS, expected):
                    self.powercut("fail" if letter == "F" else "pass", *MODEL,
                                  "--survives", hazard, *once(command))

    def test_real_file_systems_agree_with_the_rules_for_linux(self):
        for command, expected in COMMANDS.items():
            if expected.endswith("F"):
                report = self.powercut("fail", "--survives", "posix", *once(command))
                self.assertEqual(rows(report)[::2], expected[::2])
                self.assertEqual(report["hazards"]["posix"]["confirmed"], expected[2] == "F")

    def test_ext4_leaves_zeros_where_a_write_extended_the_file(self):
        for setup in (":", "yes | head -c 4096 >f"):
            report = self.powercut(
                "fail", "--survives", "power-cut", "--confirm", "ext4", "--setup", setup,
                "--checker", "! read done || [ -s f ] && ! grep -aqP '\\0' f",
                "--", "sh", "-ec", "echo new >>f; sync f .")
            self.assertEqual([(cause["kind"], cause["confirmed_on"]) for cause in report["causes"]],
                             [("size_without_data", ["ext4"])])

    def test_a_chosen_row_that_was_not_tested_is_no_pass(self):
        report = self.powercut("vacuous", "--survives", "kill,full-disk", *once("rm f; sync ."))
        self.assertEqual(rows(report), "SNNNN")

    def test_every_report_has_the_rows_and_a_pass_what_it_left_out(self):
        report = self.powercut("pass", "--html", "r.html", "--junit", "r.xml", "--cuts", "1",
                               "--states", "8", *store("sync .")[2:])
        self.assertEqual(rows(report), "SSSSS")
        self.assertTrue(any(gap["calls"] for gap in report["not_reached"]))
        for name in ("r.html", "r.xml"):
            self.assertRegex((self.work / name).read_text(),
                             "(?s)\nkill +survived.*\nposix +survived.*\nnot reached ")

    def test_a_fault_of_the_first_start_is_milder_and_hides_none_of_a_reopening(self):
        report = self.powercut("fail", *MODEL, "--failed-syncs", "false", *store(
            "[ ! -e log ] || { cp log copy; mv copy log; }; [ -e v ] || echo 1 >v; sync v .",
            "[ ! -e {data}/v ] || grep -q 1 {data}/v || exit; " + LOGGED))
        self.assertEqual([report["hazards"][name]["harm"] for name in ("kill", "power-cut")],
                         ["unusable", "destroyed"])
        self.assertEqual(report["causes"][0]["file"], "copy")

    def test_a_reopening_gets_errors(self):
        start = "[ ! -e log ] || { cp log copy; sync copy || %s; mv copy log; }"
        self.powercut("pass", *MODEL, "--survives", "disk-errors", *store(start % "exit"))
        report = self.powercut("fail", "--survives", "disk-errors", *store(start % ":"))
        again = self.powercut("fail", "--recheck", report["failure"]["directory"])
        self.assertEqual((rows(report), rows(again)), ("NNNFN", "NNNFN"))

    def test_a_recovery_that_only_a_kill_brings_about_gets_errors(self):
        for hazard, copy in (("disk-errors", "cp log copy; sync copy || %s"),
                             ("full-disk", "cat log >copy || %s; sync copy")):
            for handling, verdict in (("exit", "pass"), (":", "fail")):
                writer = ("set -e; cd {data}; "
                          f"[ ! -e dirty ] || {{ {copy % handling}; mv copy log; sync .; }}; "
                          f"{LOGS}; : >dirty; rm dirty")
                with self.subTest(writer):
                    report = self.powercut(verdict, "--survives", hazard, "--states", "100",
                                           "--writer", writer, "--checker", LOGGED)
                    self.assertEqual({cause["file"] for cause in report["causes"]},
                                     {"copy"} if verdict == "fail" else set())

    def test_an_error_that_strands_a_writer_in_a_known_window_fails_its_row(self):
        report = self.powercut("fail", *MODEL, "--setup", "echo 1 >{data}/v", *store(
            "echo 1 >v; sync v", "[ -s {data}/v ] || exit; " + LOGGED))
        self.assertEqual(rows(report), "FFFFF")

    def test_a_loss_in_a_restart_that_does_not_repeat_is_found_and_ends_no_search(self):
        sometimes = ("if [ {run} = 2 ] && ! grep -aqsx 1-3 log && [ $(shuf -n 1 -i 1-4) = 1 ]; "
                     "then echo 2-0; fi")
        causes = []
        for _ in range(6):
            done = subprocess.run([PROMTACT, "powercut", "--json", *MODEL, "--survives", "kill",
                                   "--keep-going", "--jobs", "1", *store(sometimes)],
                                  cwd=self.work, capture_output=True, text=True, check=False)
            report = json.loads(done.stdout)
            self.assertEqual(report["verdict"], "fail" if report["causes"] else "pass", done.stdout)
            self.assertNotIn("could not go on", done.stdout)
            causes += report["causes"]
        self.assertTrue(causes)

    def test_a_program_that_rebuilds_its_cache_passes_only_if_the_checker_reads_that(self):
        for verdict, checker in (("pass", "grep -q old cache || grep -q old f"),
                                 ("vacuous", "grep -q old f"), ("vacuous", "cat cache f; true")):
            self.powercut(verdict, *MODEL, "--promise", "atomic", "--checker", checker,
                          *once("cat f >cache"))


if __name__ == "__main__":
    main()
