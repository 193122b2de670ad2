#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Short parallel searches of `powercut` and `chaos`, for a sanitized build.

Usage: searches_test.py PROMTACT [TEST...]. Exits 77 if this host cannot run all of them.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROMTACT = os.path.abspath(sys.argv.pop(1))
REPORT = re.compile(r"\wSanitizer(?!: reported)|runtime error: |==\d+==|ERROR: Can't open file"
                    r"|/sanitizer\.\d")  # a log that was written inside a sandbox
# ThreadSanitizer assumes one descriptor table, but the recorder's thread has its own. Closing
# a copy there can also free its record of the original, and that report has no location.
OTHER_TABLE = re.compile(r"(?s)posix::Mount::State::serve\(.*Location is file descriptor"
                         r"|#0 close [^\n]*\n +#1 take_own_descriptors ")
WRITER = "set -e; cd {data}; for i in 1 2 3 4; do f={run}-$i; echo x >$f; sync %s; echo $f; done"
CHECKER = 'while read f; do read v <{data}/$f && test "$v" = x || exit 1; done'
# A node always has unsynced data, and sends datagrams to every node.
NODE = r"""
cd "$1"; [ $2 = correct -o ! -e started ] || : >amnesia
: >started; : >/run/up
while :; do
  echo >>log; for peer in ${3//,/ }; do echo >/dev/udp/$peer/9; done; sleep 0.02
done
"""
# The keys are files that no fault reaches, in a folder for each run. One node's amnesia spreads to
# all, so that one restart gives the same violation as two.
CLIENT = r"""
keys=keys/${1%/*/*}; mkdir -p "$keys"
while read -r line; do
  key=${line#*'"key": "'}; file="$keys/${key%%\"*}"; value=null
  [ ! -e "$1/amnesia" ] || : >"$keys/.amnesia"
  case $line in
    *'"write"'*) value=${line#*'"value": '}
      echo ${value%%,*} >"$file.$$"; mv "$file.$$" "$file"; value=null;;
    *'"read"'*) [ -e "$keys/.amnesia" -o ! -e "$file" ] || read -r value <"$file";;
  esac
  echo "{\"type\": \"ok\", \"value\": $value}"
done
"""


class Searches(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-ci-")))
        self.logs = self.home / "logs"
        self.logs.mkdir()

    def search(self, verdict, *words):
        # A child's exit code and standard error may be discarded, so each process logs to a file.
        options = {f"{name}SAN_OPTIONS": f"log_path={self.logs}/sanitizer:exitcode=66"
                   for name in ("A", "UB", "T")}
        options["TSAN_OPTIONS"] += ":exitcode=0"  # keeps the program's own; the logs decide
        done = subprocess.run([PROMTACT, *words, "--jobs", "2", "--json"], cwd=self.home,
                              env={**os.environ, **options}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, errors="replace", timeout=600)
        output = done.stdout + done.stderr
        logs = [*self.logs.iterdir(), *self.home.rglob("*.log")]
        texts = [output, *(log.read_text(errors="replace") for log in logs)]
        parts = [part for text in texts for part in text.split("=" * 18 + "\n")]
        if reports := [one for one in parts if REPORT.search(one) and not OTHER_TABLE.search(one)]:
            self.fail("\n".join(reports))
        if done.returncode == 77:
            self.skipTest(output)
        self.assertEqual(done.returncode, {"pass": 0, "fail": 1}[verdict], output)
        result = json.loads(done.stdout)
        self.assertEqual(result["verdict"], verdict, output)
        return result

    def powercut(self, verdict, synced, flags):
        return self.search(verdict, "powercut", "--writer", WRITER % synced, "--checker", CHECKER,
                           "--share", self.logs, *flags.split())

    def chaos(self, verdict, mode, flags, faults=(), **cluster):
        (self.home / "node.sh").write_text(NODE)
        (self.home / "client.sh").write_text(CLIENT)
        (self.home / "s.json").write_text(json.dumps({
            "seed": "1", "nodes": 2, "tick": "10ms", "steps": 300 if faults else 100,
            "faults": faults,
            "cluster": {
                "command": ["bash", "node.sh", "{data}", mode, "{peers}"], "peer": "{address}",
                "ready": {"command": ["test", "-e", "/run/up"], "timeout": "60s"},
                "client": {"command": ["sh", "client.sh", "{data}"], "timeout": "60s",
                           "minOperations": 20}, **cluster}}))
        return self.search(verdict, "chaos", "--yes-really", "-c", "s.json", *flags.split())

    def test_powercut_passes_a_correct_writer(self):
        result = self.powercut("pass", "$f .", "--fs ext4 --states 60 --cuts 4")
        self.assertGreaterEqual(result["states"]["checked"], 10)

    def test_powercut_finds_and_confirms_a_missing_sync(self):
        cause = self.powercut("fail", ".", "--fs posix --confirm ext4")["causes"][0]
        self.assertEqual((cause["call"], cause["confirmed_on"]), ("write", ["ext4"]))

    def test_chaos_passes_a_correct_store(self):
        for name in ("posix", "ext4"):
            with self.subTest(name):
                # A slow runner can miss a short window, and a cut counts only after a write.
                own = [{"type": "delay", "base": "20ms"},
                       {"type": "power", "nodes": 1, "start": 290, "end": 291}]
                flags = f"--faults 20 --weights power --runs 4 --longest-run 3s --out {name}"
                result = self.chaos("pass", "correct", flags, own, disk={"fileSystem": name})
                self.assertGreater(result["cuts"], result["kinds"][0]["fired"])

    def test_chaos_finds_and_shrinks_lost_writes(self):
        result = self.chaos("fail", "broken", "--faults 2 --weights restart --reruns 2")
        self.assertEqual([fault["type"] for fault in result["failure"]["faults"]], ["restart"])


if __name__ == "__main__":
    ran = unittest.main(exit=False, verbosity=2).result
    sys.exit(1 if not ran.wasSuccessful() else 77 if ran.skipped else 0)
