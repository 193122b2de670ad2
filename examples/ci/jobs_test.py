# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the commands of the CI jobs up to the point where they need privileges.

usage: jobs_test.py PROMTACT NODE_FIXTURE
"""

import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from xml.etree import ElementTree

import yaml

HERE = pathlib.Path(__file__).resolve().parent
PROMTACT = pathlib.Path(sys.argv.pop(1)).resolve()
NODES = pathlib.Path(sys.argv.pop(1)).resolve()


class Jobs:
    """What both services share. A subclass supplies variables, commands and kept."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        (self.root / "examples").symlink_to(HERE.parent)
        self.program = self.root / self.variables["PROMTACT_PATH"]
        self.program.parent.mkdir()
        # A script stands for the portable file, which a test build does not have.
        self.program.write_text(f'#!/bin/sh\nexec "{PROMTACT}" "$@"\n')

    def shell(self, part, old="", new="", **variables):
        [command] = [one for one in self.commands if part in one]
        self.assertIn(old, command)
        checksum = hashlib.sha256(self.program.read_bytes()).hexdigest()
        environment = {**os.environ, **self.variables, "PROMTACT_URL": "",
                       "PROMTACT_SHA256": checksum, **variables}
        command = command.replace("sudo ", "").replace(old, new, 1)
        return subprocess.run(["bash", "-e", "-c", command], cwd=self.root, env=environment,
                              capture_output=True, text=True)

    def test_only_the_expected_file_becomes_executable(self):
        for checksum in ("0" * 64, "", "short"):
            self.assertNotEqual(self.shell("sha256sum", PROMTACT_SHA256=checksum).returncode, 0)
            self.assertFalse(os.access(self.root / ".promtact/promtact", os.X_OK))
        self.assertEqual(self.shell("sha256sum").returncode, 0)
        self.assertTrue(os.access(self.root / ".promtact/promtact", os.X_OK))

    def test_the_named_files_are_valid(self):
        self.shell("sha256sum")
        # Both errors come after the file has been accepted.
        self.assertIn("confirm with --yes-really", self.shell(" chaos ", "--yes-really").stderr)
        self.assertIn("--cuts must be", self.shell(" powercut ", " -c", " --cuts 0 -c").stderr)

    def test_the_flags_are_valid_and_a_failed_job_keeps_its_reports(self):
        self.shell("sha256sum")
        (self.root / "empty.json").write_text("{}")
        for name, cause in (("powercut", "give a writer"), ("chaos", "empty.json:1:")):
            done = self.shell(f" {name} ", POWERCUT_FILE="empty.json", CHAOS_FILE="empty.json")
            self.assertEqual(done.returncode, 2, done.stderr)
            kept = self.root / self.kept
            self.assertIn(cause, ElementTree.parse(kept / f"{name}.xml").find(".//error").text)
            self.assertIn(cause, (kept / f"{name}.html").read_text())

    def test_only_the_reports_are_uploaded(self):
        uses = re.findall(rf"(\S+) +\S*{self.kept}", " ".join(self.commands))
        self.assertEqual(sorted(uses),
                         ["--html", "--html", "--junit", "--junit", "--save-schedule"])


class GitHub(Jobs, unittest.TestCase):
    job = yaml.safe_load((HERE / "github.yml").read_text())["jobs"]["test"]
    variables = {**job["env"], "GITHUB_RUN_ID": "12345678901", "POWERCUT_FLAGS": "--quick"}
    commands = [step["run"] for step in job["steps"] if "run" in step]
    kept = job["steps"][-1]["with"]["path"]

    def test_reports_are_uploaded_after_a_failure(self):
        self.assertEqual(self.job["steps"][-1]["if"], "always()")


class GitLab(Jobs, unittest.TestCase):
    jobs = yaml.safe_load((HERE / "gitlab.yml").read_text())
    variables = {**jobs[".promtact"]["variables"], "CI_PIPELINE_ID": "12345678901",
                 **jobs["power-cuts"]["rules"][0]["variables"]}
    commands = [line for job in jobs.values()
                for part in ("before_script", "script")
                for line in job.get(part, [])]
    [kept] = jobs[".promtact"]["artifacts"]["paths"]

    def test_reports_are_uploaded_after_a_failure(self):
        artifacts = self.jobs[".promtact"]["artifacts"]
        self.assertEqual(artifacts["when"], "always")
        self.assertEqual(artifacts["reports"]["junit"], self.kept + "*.xml")


class Sweep(unittest.TestCase):
    """A program that is already built takes the place of the job's own."""

    job = yaml.safe_load((HERE / "sweep.yml").read_text())["jobs"]["sweep"]

    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)

    def step(self, name: str, bug: int = 0, number: int = 1) -> subprocess.CompletedProcess[str]:
        (self.root / "scenario.json").write_text(json.dumps(
            {"protocol": "ticker", "seed": 1, "nodes": 2, "steps": 30, "settings": {"bug": bug}}))
        [command] = [one["run"] for one in self.job["steps"] if one.get("name") == name]
        environment = {**os.environ, "PROGRAM": str(NODES), "RUNS": "16",
                       "GITHUB_RUN_NUMBER": str(number), "XDG_CACHE_HOME": str(self.root)}
        return subprocess.run(["sh", "-e", "-c", command], cwd=self.root, env=environment,
                              capture_output=True, text=True)

    def test_each_run_of_the_job_sweeps_other_seeds(self) -> None:
        for number, first in ((1, "0x10"), (2, "0x20")):
            done = self.step("Sweep", number=number)
            self.assertEqual(done.returncode, 0, done.stdout)
            self.assertIn(first, done.stdout)

    def test_a_failure_is_uploaded_and_its_case_fails_later_jobs(self) -> None:
        self.assertEqual(self.step("Sweep", bug=1).returncode, 1)
        upload = self.job["steps"][-1]
        self.assertEqual(upload["if"], "failure()")
        kept = self.root / upload["with"]["path"]
        self.assertIn("it ends in time", (kept / "failure.html").read_text())
        (kept / "found").rename(self.root / "found")
        done = self.step("Run the saved cases")
        self.assertEqual(done.returncode, 1)
        self.assertIn("it ends in time", done.stdout)


if __name__ == "__main__":
    unittest.main()
