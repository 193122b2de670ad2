# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""promtact-host runs what `promtact gates --host-only` runs, and builds nothing else.

usage: host_build_test.py BUILD_DIRECTORY NINJA
"""

import json
import re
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
            "base", "build_info", "chaos_network", "cli", "ebpf", "gate_fleet", "gate_peer",
            "gate_stalls", "gates", "gates_commands", "host", "host_gates", "netns", "uring", "wal",
            "wal_uring"})

    def test_has_the_host_gates_of_the_full_program(self):
        def catalog(program):
            return json.loads(output(BUILD / "bin" / program, "gates", "list", "--json"))["gates"]

        with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
            run = subprocess.run([BUILD / "bin/promtact-host", "gates", "--host-only", "--json",
                                  "--duration", "200ms", "--out", work], text=True,
                                 capture_output=True)
            self.assertIn(run.returncode, (0, 1), run.stderr)  # 1: this host failed a gate
            verdicts = {gate["id"]: gate["verdict"] for gate in json.loads(run.stdout)["gates"]}
        self.assertNotIn("error", verdicts.values(), run.stdout)
        wanted = {*verdicts, "peer_network", "plug_pull"}
        self.assertEqual(catalog("promtact-host"),
                         [gate for gate in catalog("promtact") if gate["id"] in wanted])

    def test_make_builds_the_full_program_for_a_named_gate(self):
        def plan(*variables):
            # MAKE=echo prints the recursive call instead of making it.
            return output("env", "-i", "PATH=/usr/bin:/bin", "make", "-n", "MAKE=echo", "gates",
                          *variables)

        self.assertRegex(plan("HOST_ONLY=1"),
                         r"(?s)TARGET=promtact_host\n.*bin/promtact-host gates .*--host-only")
        for variables in (["HOST_ONLY=1", "GATE=raft_sweep"], ["HOST_ONLY=0"], []):
            self.assertRegex(plan(*variables), r"(?s)TARGET=promtact\n.*bin/promtact gates ")


unittest.main()
