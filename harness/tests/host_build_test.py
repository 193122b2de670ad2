# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""promtact-host runs what `promtact gates --host-only` runs, and builds nothing else.

usage: host_build_test.py BUILD_DIRECTORY NINJA
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

BUILD, NINJA = Path(sys.argv.pop(1)), sys.argv.pop(1)


def output(*command):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


class HostBuild(unittest.TestCase):
    def test_compiles_no_protocol_code(self):
        if "ninja" not in Path(NINJA).name:
            self.skipTest("needs Ninja")
        commands = output(NINJA, "-C", BUILD, "-t", "commands", "promtact_host")
        targets = set(re.findall(r"CMakeFiles/promtact_?(\w*)\.dir/\S+\.o\b", commands))
        # Only optimised g++ builds have the precompiled standard headers.
        self.assertEqual(targets - {"cold_headers", "hot_headers"}, {
            "base", "build_info", "chaos_network", "cli", "ebpf", "fleet", "http", "peer", "watch",
            "gates", "gates_commands", "host", "host_gates", "netns", "uring", "wal",
            "probe", "wal_uring"})

    def test_has_the_host_gates_of_the_full_program(self):
        def catalog(program):
            return json.loads(output(BUILD / "bin" / program, "gates", "list", "--json"))["gates"]

        with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
            run = subprocess.run([BUILD / "bin/promtact-host", "gates", "--host-only", "--json",
                                  "--duration", "200ms", "--out", work], text=True,
                                 capture_output=True)
            result = json.loads(run.stdout)
            code = {"yes": 0, "no": 1, "unknown": 77}[result["verdict"]["answer"]]
            self.assertEqual(run.returncode, code, run.stdout)
            verdicts = {gate["id"]: gate["verdict"] for gate in result["gates"]}
        self.assertNotIn("error", verdicts.values(), run.stdout)
        wanted = {*verdicts, "peer_network", "plug_pull"}
        lines = re.findall(r"promtact_gate\((\w+)([^)]*)", Path("gates/CMakeLists.txt").read_text())
        self.assertEqual(wanted, {gate for gate, words in lines if "HOST" in words.split()})
        self.assertEqual([gate["id"] for gate in catalog("promtact")], [gate for gate, _ in lines])
        self.assertEqual(catalog("promtact-host"),
                         [gate for gate in catalog("promtact") if gate["id"] in wanted])

    def test_make_builds_the_full_program_for_a_named_gate(self):
        def plan(*variables):
            # MAKE=echo prints the recursive call instead of making it.
            return output("env", "-i", "PATH=/usr/bin:/bin", "make", "-n", "MAKE=echo", "gates",
                          *variables)

        self.assertRegex(plan("HOST_ONLY=1"),
                         r"(?s)TARGET=promtact_host\n.*bin/promtact-host gates .*--host-only")
        self.assertRegex(plan("HOST_ONLY=1", "GATE=raft_sweep"),
                         r"(?s)TARGET=promtact\n.*bin/promtact gates ")
        for variables in (["HOST_ONLY=0"], []):
            self.assertRegex(plan(*variables),
                             r"(?s)TARGET=promtact_host\n.*tools/build/run_gates.sh ")

    def test_make_flushes_the_build_before_a_gate_times_the_disk(self):
        for variable in ("HOST_ONLY=0", "HOST_ONLY=1", "GATE=disk_at_work"):
            plan = output("env", "-i", "PATH=/usr/bin:/bin", "make", "-n", "MAKE=echo", "gates",
                          variable)
            self.assertRegex(plan, r"(?s)TARGET=.*\nfind build/release .* -exec sync .* gates run ")

    def test_make_records_only_the_host_and_replaces_one_on_request(self):
        make = ["env", "-i", "PATH=/usr/bin:/bin", "make", "-n", "MAKE=echo", "evidence-update"]
        self.assertNotRegex(output(*make, "HOST_ONLY=0"), "--host-only|--replace")
        self.assertRegex(output(*make, "HOST_ONLY=1", "REPLACE=old"),
                         r"(?s)--class full .*--host-only.*evidence accept --replace")


class Probe(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))).resolve()
        self.checkout = self.work / "checkout"
        (self.checkout / "results").mkdir(parents=True)
        (self.work / "promtact-probe").symlink_to(BUILD / "bin/promtact-host")

    def measure(self, out="results/hosts", **environment):
        subprocess.run([BUILD / "bin/promtact-host", "gates", "run", "durable_write_file",
                        "--duration", "100ms", "--out", out], cwd=self.checkout,
                       env={"HOME": self.work, **environment}, capture_output=True)
        self.assertTrue(list((self.checkout / out).glob("*/*/durable_write_file.json")))

    def finds_it(self, program="./promtact-probe", *flags):
        text = subprocess.run([program, *flags], cwd=self.work, env={"HOME": self.work}, text=True,
                              capture_output=True).stdout
        self.assertIn("This host is", text)
        return "no run of the gates has tested" not in text

    def test_finds_the_result_of_make_gates_from_another_directory(self):
        self.measure("experiment")
        self.assertFalse(self.finds_it())
        self.measure()
        self.assertTrue(self.finds_it())
        shutil.rmtree(self.checkout / "results")
        self.assertFalse(self.finds_it())
        self.measure("out", PROMTACT_MAKE_COMMAND="make gates OUT=out")
        self.assertTrue(self.finds_it())

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_sudo_leaves_the_users_home_alone_and_the_checkouts_probe_finds_the_result(self):
        os.chown(self.work, 65534, 65534)
        self.measure()
        self.assertFalse((self.work / ".local").exists())
        probe = self.checkout / "build/release/bin/promtact-probe"
        probe.parent.mkdir(parents=True)
        shutil.copy(BUILD / "bin/promtact-host", probe)
        self.assertTrue(self.finds_it(probe))
        self.assertFalse(self.finds_it(probe, "--results", "elsewhere"))


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class OrdinaryUser(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))).resolve()
        self.work.chmod(0o755)
        shutil.copy(BUILD / "bin/promtact-host", self.work)
        self.sudo = {"SUDO_UID": "65534", "SUDO_GID": "65534", "HOME": "/nonexistent"}

    def shell(self, command, env, **options):
        return subprocess.run(command, shell=True, cwd=self.work, env=env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options).stdout

    def owners(self, folder):
        return {path.stat().st_uid for path in (self.work / folder).rglob("*")}

    def test_a_new_folder_of_results_belongs_to_the_user_who_ran_sudo(self):
        self.shell("./promtact-host gates run uring_probe --out out", self.sudo)
        self.assertEqual(self.owners("out"), {65534})
        self.assertEqual((self.work / "out").stat().st_uid, 65534)

    def test_a_continued_campaign_repeats_its_warnings_and_stays_the_users(self):
        run = ("ulimit -n 2000; ./promtact-host gates run host_health uring_probe --duration 1s "
               "--out out --checkpoint next")
        self.assertNotIn("warning: Open file limit", self.shell(run, self.sudo))
        # As if the first program had lacked this gate.
        self.shell("cd out/*/*/ && rm uring_probe.json && sed -i /uring_probe/d SHA256SUMS", {})
        self.assertRegex(self.shell(run, self.sudo).split("\n\n")[-1],
                         r"(?s)warning: Open file limit[^\n]*\n  to do: .*\nThis host is")
        self.assertEqual(self.owners("out"), {65534})

    def test_the_line_of_a_failed_gate_names_its_failed_checks(self):
        run = "ulimit -n 200; ./promtact-host gates run host_health --duration 1s --out out"
        self.assertRegex(self.shell(run, self.sudo), "FAIL +host_health .*; failed: .*Open file")

    def test_the_last_lines_have_each_warning_and_a_command_for_the_gates_that_need_root(self):
        os.chown(self.work, 65534, 65534)
        printed = self.shell(
            "ulimit -n 2000; ./promtact-host gates run host_health netns_lifecycle --duration 1s",
            {"HOME": str(self.work), "PATH": "/usr/bin"}, user=65534, group=65534, extra_groups=[])
        *last, left, command, verdict = printed.split("\n\n")[-1].splitlines()
        self.assertRegex("\n".join(last), r"warning: Open file limit: 2,000 \(")
        self.assertEqual(left, "not run without root: netns_lifecycle")
        self.assertIn("This host is", verdict)
        self.assertRegex(printed, "to do: .*promtact-host gates")  # there is no promtact here
        [page] = self.work.glob(".local/**/report.html")
        word = re.search(r"^(\w+) +host_health", printed, re.MULTILINE)[1].lower()
        self.assertRegex(page.read_text(), f">{word}</b><code>host_health.*warning: Open file")

        again = self.shell(re.sub("^.*?: (sudo )?", "", command), self.sudo)
        self.assertRegex(again, r"(?m)^(PASS|UNSUPPORTED) +netns_lifecycle")
        self.assertEqual(len(list(self.work.glob(".local/**/report.html"))), 2)
        self.assertEqual(self.owners(".local"), {65534})


class Stages(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.flags = ["gates", "run", "--out", self.work, "--duration", "100ms"]

    def make_gates(self, build, *flags):
        """`build` stands for the compilation between the stages."""
        make = self.work / "make"
        make.write_text(f"#!/bin/sh\ncd {self.work}\necho COMPILING\n{build}\n")
        make.chmod(0o755)
        return subprocess.run(["tools/build/run_gates.sh", BUILD / "bin/promtact", *self.flags,
                               *flags],
                              env={**os.environ, "MAKE": str(make)}, text=True, capture_output=True)

    def test_the_verdict_precedes_the_build_and_outlasts_its_failure(self):
        run = self.make_gates("exit 9", "uring_probe")
        self.assertEqual(run.returncode, 9, run.stderr)
        self.assertRegex(run.stdout, r"(?s)uring_probe.*report\.html.*COMPILING\n$")
        self.assertEqual(len(list(self.work.glob("*/*/report.html"))), 1)

    def test_a_bad_flag_builds_nothing(self):
        run = self.make_gates("", "--max-p99", "soon")
        self.assertEqual((run.returncode, run.stdout), (2, ""))

    def test_a_checkpoint_never_repeats_an_old_pass_or_replaces_another_file(self):
        checkpoint = self.work / "checkpoint"

        def run(*flags):
            return subprocess.run([BUILD / "bin/promtact", *self.flags, "uring_probe", *flags,
                                   "--checkpoint", checkpoint], text=True, capture_output=True)

        run()
        for flags, reason in (([], "it is complete"), (["direct_io"], "other flags"),
                              (["--host", "other"], "another host")):
            refused = run(*flags)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(reason, refused.stderr)
        checkpoint.write_text("notes\n")
        self.assertEqual(run().returncode, 2)
        self.assertEqual(checkpoint.read_text(), "notes\n")


unittest.main()
