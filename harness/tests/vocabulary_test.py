# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""sweep, chaos, powercut and check follow docs/reference/commands.md. No test needs privileges.

usage: vocabulary_test.py PROMTACT PAXOS_MUTANTS
"""

import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROMTACT, MUTANTS = (str(pathlib.Path(sys.argv.pop(1)).resolve()) for _ in range(2))
PAGE = "".join((ROOT / f"docs/reference/{name}.md").read_text()
               for name in ("commands", "verdicts"))
ROWS = [line.strip("| ").split(" | ") for line in PAGE.splitlines() if line.startswith("| ")]
EXITS = {word: int(row[1]) for row in ROWS if row[1].isdigit() and row[0].startswith("`")
         for word in re.findall(r"`(\w+)`", row[0])}
HELP = subprocess.check_output([PROMTACT, "help"], text=True)
COMMANDS = [name for name in ("sweep", "chaos", "powercut", "check") if f"\n  {name} " in HELP]
SWEEP = "sweep -c examples/scenarios/paxos.json "
MUTANT = "sweep -c examples/scenarios/paxos-chaos.json --protocol x1 --jobs 1 "


class Vocabulary(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        (self.root / "examples").symlink_to(ROOT / "examples")
        (self.root / "empty").touch()

    def call(self, line, program=PROMTACT):
        return subprocess.run([program, *shlex.split(line)], cwd=self.root, text=True,
                              capture_output=True)

    def junit(self, name="j.xml"):
        problem = ElementTree.parse(self.root / name).find(".//testcase/*[@type]")
        return "pass" if problem is None else problem.get("type")

    def expect(self, verdict, line, program=PROMTACT):
        """Returns the HTML report."""
        done = self.call(line + " --junit j.xml --html r.html", program)
        self.assertEqual(done.stdout.splitlines()[-1:], ["result: " + verdict], done.stderr)
        self.assertEqual(done.returncode, EXITS[verdict])
        self.assertEqual(self.junit(), verdict)
        return (self.root / "r.html").read_text()

    def test_each_command_has_the_flags_of_the_table(self):
        rows = [row for row in ROWS if row[0].startswith("`-")]
        self.assertGreater(len(rows), 10)
        for command in COMMANDS:
            groups = re.findall(r"^  (-[\w-]+(?:, -[\w-]+)*)", self.call(command + " -h").stdout,
                                re.MULTILINE)
            names = {name: group for group in groups for name in group.split(", ")}
            for cell, _, users in rows:
                usual, _, others = cell.partition("(")
                if users != "all" and (f"`{command}`" in users) == users.startswith("not "):
                    continue
                flags = re.findall(r"`(-[\w-]+)", usual)
                for part in others.split(";"):
                    for old in re.findall(r"`(--[\w-]+)", part) if command in part else []:
                        self.assertEqual(names[old], names[flags[0]], command)
                self.assertLessEqual(set(flags), set(names), command)

    def correction(self, line):
        done = self.call(line)
        self.assertEqual(done.returncode, 2, line)
        self.assertLessEqual(done.stderr.count("did you mean"), 1, done.stderr)
        return re.findall(r"^did you mean: promtact (.*)", done.stderr, re.MULTILINE)

    def test_a_forgotten_c_or_separator_gets_the_corrected_command(self):
        (self.root / "s.json").symlink_to("examples/scenarios/paxos.json")
        (self.root / "node").touch(0o755)
        self.call("simulate -c s.json --out case.json")
        for line in ("simulate [-c ]s.json --seed 3", "simulate -c s.json [-- ]sh node.sh",
                     "sweep [-c ]s.json", "sweep --runs 5 [-c ]s.json",
                     "sweep [-c ]s.json -- sh 'a b'", "sweep [-c ]s.json [-- ]sh -u node.sh",
                     "sweep -c s.json [-- ]./node", "shrink [-c ]s.json --seed 2",
                     "shrink [-c ]s.json", "shrink case.json [-- ]sh node.sh",
                     "replay case.json [-- ]sh node.sh", "regress case.json [-- ]sh node.sh",
                     "regress case.json [-- ]./node", "chaos [-c ]s.json --yes-really",
                     "chaos [-c ]s.json -- sh", "chaos -c s.json --yes-really [-- ]sh node.sh",
                     "powercut [-c ]missing.json", "powercut [-- ]sh -c 'echo > f' a.json",
                     "powercut --quick [-- ]./app", "powercut --quick [-- ]build/app -v f",
                     "powercut --setup 'echo old > f' [-- ]sed -i s/old/new/ f",
                     "probe [--directory ]/var/tmp", "probe --json [--directory ]. --for etcd",
                     "serve [-c ]examples/cluster.json --id 1",
                     "ctl [-c ]examples/cluster.json get key",
                     "backup create [-c ]examples/cluster.json --file b",
                     "evidence run --id a [-- ]ls -l"):
            if f"\n  {line.split()[0]} " in HELP:
                with self.subTest(line):
                    self.assertEqual(self.correction(re.sub(r"\[.*?\]", "", line)),
                                     [re.sub(r"[][]", "", line)])

    def test_other_errors_get_no_corrected_command(self):
        (self.root / "test").mkdir()
        self.call(SWEEP + "--runs 2 --out part.json")
        for line in ("sweep part.json --runs 5", "sweep missing.json", "simulate a.json b.json",
                     "simulate -c a.json b.json", "simulate a.json --no-such-flag",
                     "simulate -c a.json no-such-program", "simulate -c a.json --json false",
                     "simulate -c a.json sh -- sh", "simulate a.json -- sh '\x1b[2J'",
                     "regress test missing", "version a.json", "version sh", "version .",
                     "probe missing", "probe --directory . ."):
            self.assertEqual(self.correction(line), [], line)

    def test_check_ends_with_the_shared_word(self):
        for verdict, line in (("pass", "appends.jsonl"), ("fail", "stale-read.edn"),
                              ("fail", "write-skew.edn"),
                              ("pass", "write-skew.edn --consistency snapshot-isolation"),
                              ("budget_exhausted", "appends.jsonl --max-states 1")):
            self.expect(verdict, "check examples/histories/" + line)
        self.expect("vacuous", "check empty")

    def test_sweep_ends_with_the_shared_word(self):
        self.assertIn("<strong>pass</strong>", self.expect("pass", SWEEP + "--runs 20 --jobs 0"))
        exhaustive = SWEEP + "--strategy exhaustive --bounds nodes=3,states=9"
        self.expect("budget_exhausted", exhaustive)
        page = self.expect("fail", MUTANT + "--shrink-runs 20", MUTANTS)
        self.assertIn("<title>Promtact run</title>", page)

    def test_shards_write_reports_of_their_own_and_a_missing_one_is_vacuous(self):
        for index in "01":
            self.call(SWEEP + f"--runs 40 --shard {index}/2 --out p{index} --junit j{{shard}}.xml")
            self.assertEqual(self.junit(f"j{index}.xml"), "pass")
        self.expect("pass", "sweep p0 p1")
        self.expect("vacuous", "sweep p0")

    def test_both_spellings_run_the_same_sweep(self):
        old, new = (json.loads(self.call(SWEEP + flags + " --json").stdout)
                    for flags in ("--from 7 --seeds 50", "--seed 7 --runs 50"))
        self.assertEqual((old["first"], old["totals"]), (new["first"], new["totals"]))
        old, new = (self.call(MUTANT + flag, MUTANTS).stdout.partition("\n\n")[2]
                    for flag in ("--shrink-runs 0", "--shrink-time 0"))
        self.assertIn("again:", old)
        self.assertEqual(old, new)

    def test_a_case_with_the_released_wording_replays(self):
        fault = {"type": "loss", "probability": 1}
        (self.root / "s.json").write_text(json.dumps(
            {"protocol": "paxos", "seed": 1, "nodes": 3, "steps": 50, "faults": [fault]}))
        self.call("simulate -c s.json --out case.json")
        case = self.root / "case.json"
        self.assertIn("fault never fired", case.read_text())
        case.write_text(case.read_text().replace("never fired", "never struck"))
        self.assertIn("the same, event by event", self.call("replay case.json").stdout)

    def test_json_is_all_of_standard_output(self):
        done = self.call("check examples/histories/stale-read.edn --json --junit j.xml")
        self.assertEqual(json.loads(done.stdout)["verdict"], "violation")
        self.assertEqual(self.junit(), "fail")

    def test_the_json_of_a_sweep_has_the_verdict_and_can_be_merged(self):
        failed = self.call(MUTANT + "--shrink-time 0 --json", MUTANTS)
        self.assertEqual(json.loads(failed.stdout)["verdict"], "fail")
        for index in "01":
            done = self.call(SWEEP + f"--runs 40 --shard {index}/2 --json")
            (self.root / f"p{index}").write_text(done.stdout)
        for verdict, parts in (("pass", "p0 p1"), ("vacuous", "p0")):
            self.assertEqual(json.loads(self.call("sweep --json " + parts).stdout)["verdict"],
                             verdict)

    def test_a_bad_file_replaces_an_earlier_pass(self):
        for line in self.lines("missing"):
            self.expect("pass", "check examples/histories/appends.jsonl")
            done = self.call(line + " --junit j.xml --html r.html")
            self.assertEqual((done.returncode, done.stdout, self.junit()), (2, "", "error"), line)
            self.assertIn("<strong>error</strong>", (self.root / "r.html").read_text(), line)

    def test_a_command_that_cannot_start_keeps_a_file_that_is_no_report(self):
        for line in self.lines("missing"):
            for flag in ("--junit", "--html"):
                (self.root / "notes").write_text("mine")
                self.assertEqual(self.call(f"{line} {flag} notes").returncode, 2, line)
                self.assertEqual((self.root / "notes").read_text(), "mine", line)

    def test_a_report_never_replaces_the_input(self):
        for line in self.lines("input"):
            for flag in ("--junit", "--html"):
                (self.root / "input").write_text("<testsuite <html")
                self.assertEqual(self.call(f"{line} {flag} input").returncode, 2, line)
                self.assertEqual((self.root / "input").read_text(), "<testsuite <html", line)

    @staticmethod
    def lines(file):
        flags = {"sweep": "-c", "chaos": "--yes-really -c", "powercut": "-c", "check": ""}
        return [f"{command} {flags[command]} {file}" for command in COMMANDS]


if __name__ == "__main__":
    unittest.main()
