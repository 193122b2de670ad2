# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The decisions of gallery.py, with a script in place of promtact and no installation."""
import contextlib
import io
import json
import os
import re
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import findings_packages
import findings_pins
import gallery

# Answers with the file that is named after the scenario.
PROMTACT = """
import json, pathlib, sys
words, here = sys.argv, pathlib.Path(sys.argv[0]).parent
if words[1] == "check":
    sys.exit(json.loads(pathlib.Path(words[2]).read_text()))
answer = json.loads((here / pathlib.Path(words[words.index("-c") + 1]).name).read_text())
out = pathlib.Path(words[words.index("--out") + 1])
(out / "report.json").write_text(json.dumps(answer))
(out / "history.edn").write_text(str(answer.get("check", answer["exit"])))
print(json.dumps(answer))
sys.exit(answer["exit"])
"""
CAUSE = {"explanation": "the crash fell between meta.inf and meta.sum", "confirmed_on": ["ext4"],
         "output": 'stream not found\n"meta.inf": checksums do not match'}
FAIL = {"exit": 1, "verdict": "fail", "causes": [CAUSE], "reasons": ["lost: 3"], "history": {},
        "workload": {"check_flags": "", "covered": "7 reads"}}
PASS = {**FAIL, "exit": 0, "verdict": "pass", "causes": [], "cuts": 2,
        "states": {"checked": 9, "groups_checked": 8, "groups": 30}}


class Gallery(unittest.TestCase):
    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.here / "promtact").write_text(f"#!{sys.executable} -S{PROMTACT}")
        (self.here / "promtact").chmod(0o755)
        self.versions = self.here / findings_packages.VERSIONS
        self.versions.write_text("nats-server-x\t1-1\nnats-server\t2.15.1-1+b2\n")
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.here}:{os.defpath}"))
        self.enterContext(mock.patch("gallery.sid_version", lambda packages, *_:
                                     findings_packages.installed_version(packages[0], self.here)))

    def gallery(self, *words, finding=FAIL, twin=PASS):
        words = words or ("nats-update",)
        for name in set(words) & set(gallery.FINDINGS):
            (self.here / f"{name}.json").write_text(json.dumps(finding))
            (self.here / f"{gallery.FINDINGS[name].twin}.json").write_text(json.dumps(twin))
        with mock.patch("sys.argv", ["gallery", "--promtact", "promtact", *words]), \
                contextlib.redirect_stdout(io.StringIO()) as out:
            return gallery.main(), out.getvalue()

    def test_accepts_the_cause_with_a_passing_twin(self):
        code, text = self.gallery("nats-update", "redis-failover", "--runs", "2")
        self.assertEqual(code, 0, text)
        self.assertIn("nats-update: fail as expected in 2 of 2 runs", text)
        self.assertIn("redis-wait: pass as expected in 2 of 2 runs", text)
        self.assertIn("9 crash states (8 of 30 groups) and 2 cuts", text)
        self.assertNotIn("has changed", text)

    def test_rejects_every_other_outcome(self):
        both = [PASS, {**FAIL, "verdict": "error"}, {**FAIL, "verdict": "vacuous"}]
        others = {"nats-update": [{**FAIL, "causes": []},
                                  {**FAIL, "causes": [{**CAUSE, "output": "lost 1 message"}]},
                                  {**FAIL, "causes": [{**CAUSE, "confirmed_on": []}]}],
                  "redis-failover": [{**FAIL, "reasons": ["stale: 1"]}, {**FAIL, "check": 0}]}
        for name, outcomes in others.items():
            for outcome in both + outcomes:
                code, text = self.gallery(name, finding=outcome)
                self.assertEqual(code, 1, outcome)
                self.assertIn(f"{name}: fail as expected in 0 of 1 runs", text)
            for outcome in (FAIL, {**PASS, "exit": 5, "verdict": "budget_exhausted"}):
                self.assertEqual(self.gallery(name, twin=outcome)[0], 1, outcome)

    def test_a_violation_in_etcd_counts_only_with_the_lost_rename(self):
        self.versions.write_text("etcd-server\t3.5.30-2\n")
        for text, wanted in (("the cut undid the rename of `x` to `etcd/member/snap/db`", 0),
                             ("4,096 bytes of `etcd/member/snap/db` differ", 1)):
            registers = {"exit": 1, "verdict": "fail", "history": {"summary": "text"},
                         "reasons": ["not linearizable: k1"],
                         "faults": [{}, {"changes": [{"text": text}]}]}
            twin = {**registers, "exit": 0, "verdict": "pass"}
            self.assertEqual(self.gallery("etcd-snapshot", finding=registers, twin=twin)[0], wanted)

    def test_an_exit_of_zookeeper_counts_only_with_its_message_and_the_lost_snapshot(self):
        self.versions.write_text("libzookeeper-java\t3.9.6-2\n")
        refusal, lost = "IOException: No snapshot found", "`snapshot.0` went from 610 to 0 bytes"
        for line, text, wanted in ((refusal, lost, 0), ("Address already in use", lost, 1),
                                   (refusal, "4,096 bytes of `log.1` differ", 1)):
            exited = {**FAIL, "check": 0, "reasons": [f"node 1 exited; it logged: {line}"],
                      "faults": [{"changes": [{"text": text}]}]}
            self.assertEqual(self.gallery("zookeeper-first-snapshot", finding=exited)[0], wanted)

    def test_a_failure_without_a_cause_counts_only_with_the_symptom(self):
        for output, wanted in ((CAUSE["output"], 0), ("lost 1 message", 1)):
            killed = {"exit": 1, "verdict": "fail", "reason": "after SIGKILL alone",
                      "failure": {"fs": "ext4", "output": output}}
            self.assertEqual(self.gallery(finding=killed)[0], wanted)

    def test_says_that_the_version_has_changed_and_still_checks(self):
        self.versions.write_text("nats-server\t2.15.10-1\n")
        for outcome, wanted in ((FAIL, 0), (PASS, 3), ({**FAIL, "causes": []}, 1)):
            code, text = self.gallery(finding=outcome)
            self.assertEqual(code, wanted)
            self.assertIn("has changed: the bug was seen in 2.15.1, and 2.15.10 may not", text)
            self.assertEqual("nats-update: not seen in 2.15.10 in 1 run" in text, wanted == 3)

    def test_keeps_the_evidence_of_every_run_whatever_its_verdict(self):
        for outcome in (FAIL, PASS):
            self.gallery("nats-update", "--keep", str(self.here / "kept"), finding=outcome)
        reports = self.here.glob("kept/nats-update/*/report.json")
        self.assertCountEqual([json.loads(one.read_text()) for one in reports], [FAIL, PASS])

    def test_what_the_host_lacks_is_no_pass_and_hides_no_wrong_verdict(self):
        self.assertEqual(self.gallery(finding={"exit": 77})[0], 77)
        self.versions.unlink()
        self.assertEqual(self.gallery("etcd-snapshot", "redis-failover", finding=PASS)[0], 1)
        with self.assertRaises(findings_packages.Unavailable):
            findings_packages.host_version(["promtact-no-such-package"])

    def test_the_host_gets_packages_only_on_request_and_a_refusal_is_a_skip(self):
        setup, asked = self.here / "setup", self.here / "asked"
        setup.write_text(f'#!/bin/sh\ncp "$4" "{asked}"\nexit 1\n')
        setup.chmod(0o755)
        with mock.patch("findings_packages.SETUP", setup):
            self.assertEqual(self.gallery("redis-failover")[0], 0)
            self.assertFalse(asked.exists())
            self.assertEqual(self.gallery("redis-failover", "--install")[0], 77)
        self.assertIn("redis-server 0 build required", asked.read_text())

    def test_each_finding_from_sid_or_npm_is_pinned_to_the_version_in_which_it_was_seen(self):
        pins = findings_pins.load(findings_pins.FOLDER / "sid-amd64.tsv")
        lock = json.loads((findings_pins.FOLDER / findings_pins.NPM_LOCK).read_text())["packages"]
        self.assertEqual([name for name, one in lock.items() if "integrity" not in one], [""])
        findings = [finding for finding in gallery.FINDINGS.values() if finding.sid]
        self.assertEqual(set().union(*pins.values()), {one.packages.split()[0] for one in findings})
        for finding in findings:
            names = finding.packages.split()
            root = {pin.name: pin.version for pin, roots in pins.items() if names[0] in roots}
            self.assertLessEqual({*names, *findings_packages.TOOLS}, set(root))
            self.assertEqual(lock[f"node_modules/{finding.npm}"]["version"] if finding.npm else
                             findings_packages.upstream(root[names[0]]), finding.version)

    def test_reads_debian_versions(self):
        for debian, wanted in (("2.0.0+dfsg2-1", "2.0.0"), ("5:7.0.15-1~deb12u10", "7.0.15"),
                               ("3.6.0~rc1-2+b4", "3.6.0~rc1"), ("14.2", "14.2")):
            self.assertEqual(findings_packages.upstream(debian), wanted)

    def test_each_scenario_exists_and_runs_in_the_root_that_is_installed_for_it(self):
        for name, finding in gallery.FINDINGS.items():
            for file in map(gallery.file_of, filter(None, (name, finding.twin))):
                scenario = json.loads(file.read_text())
                settings = scenario.get("cluster", scenario)
                self.assertEqual("root" in settings, finding.sid, file)
                if finding.sid:
                    for named in re.findall(r"[\w/]+\.(?:py|mjs)\b|(?<=PATH=)[./]+chaos",
                                            file.read_text()):
                        self.assertTrue((file.parent / settings["directory"] / named).exists(),
                                        f"{file}: {named}")
                    root = os.path.normpath(file.parent / settings["directory"] / settings["root"])
                    self.assertEqual(Path(root),
                                     gallery.TREE / "build/findings" / finding.packages.split()[0])


if __name__ == "__main__":
    unittest.main()
