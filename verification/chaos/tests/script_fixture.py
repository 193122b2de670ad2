# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the tests of roots and of actions share: a scenario, its run, and a small root."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from typing import Any

Json = dict[str, Any]
PROMTACT = os.path.abspath(sys.argv.pop(1))
# One file for each key in the directory $1. It breaks if it gets a request while $2 is missing.
CLIENT = r"""
while read -r line; do
  key=${line#*'"key": "'}; file="$1/key-${key%%\"*}"; value=null; type=ok
  case $line in
    *'"open"'*) ;;
    *'"write"'*) [ -e "$2" ] || exit 9; value=${line#*'"value": '}
      { echo ${value%%,*} >"$file.$$" && mv "$file.$$" "$file"; } || type=info; value=null;;
    *'"read"'*) [ -e "$2" ] || exit 9
      [ ! -e "$file" ] || read -r value <"$file" || { type=fail; value=null; };;
  esac
  echo "{\"type\": \"$type\", \"value\": $value}"
done
"""


# A script that fails unless the network's settings are the only ones that it could change.
CANNOT_TUNE = ("test -w /proc/sys/net/ipv4/tcp_fin_timeout; for f in /proc/sys/vm/swappiness "
               "/sys/kernel/rcu_expedited; do test -e $f; test ! -w $f; done")


def make_root(root: pathlib.Path, version: str, *programs: str) -> None:
    """A few of the host's programs with their libraries, and an account that the host lacks."""
    (root / "usr/bin").mkdir(parents=True)
    for name in ("sh", "cat", "date", "id", "sleep", "sync", *programs):
        program = shutil.which(name)
        assert program is not None
        shutil.copy(program, root / "usr/bin" / name)
        listing = subprocess.run(["ldd", program], capture_output=True, text=True, check=False)
        for library in re.findall(r"(/\S+) \(0x", listing.stdout):
            # Below /usr only, as in a package that was merely extracted.
            copy = root / "usr" / library.removeprefix("/usr").lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, copy)
    (root / "etc").mkdir()
    uid = 4200 + int(version)
    (root / "etc/passwd").write_text(f"root:x:0:0::/root:\nkeeper:x:{uid}:4300::/srv/keeper:\n")
    (root / "etc/group").write_text("keepers:x:4300:\nextra:x:4301:other,keeper\n")
    (root / "version").write_text(version + "\n")


class Case(unittest.TestCase):
    def setUp(self) -> None:
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.home = pathlib.Path(temporary.name)
        self.out = self.home / "out"
        self.cache = self.home / "cache/promtact/roots"
        (self.home / "client.sh").write_text(CLIENT)

    def start(self, *words: str) -> "subprocess.Popen[str]":
        environment = {**os.environ, "XDG_CACHE_HOME": str(self.home / "cache"), "OF_HOST": "1"}
        return subprocess.Popen([PROMTACT, *words], cwd=self.home, env=environment, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, errors="replace")

    def finish(self, process: "subprocess.Popen[str]", code: int, *phrases: str) -> str:
        with process:
            try:
                output = process.communicate(timeout=200)[0]
            finally:
                process.kill()
        if process.returncode == 77:
            self.skipTest(output)
        self.assertEqual(process.returncode, code, output)
        for phrase in phrases:
            self.assertIn(phrase, output)
        return output

    def chaos(self, cluster: Json, script: str = "", out: str = "out",
              **fields: Any) -> "subprocess.Popen[str]":
        """With `script`, that replaces the workload and runs in the output directory."""
        file = self.home / f"{out}.json"
        file.write_text(json.dumps({"seed": "1", "nodes": 1, "tick": "10ms", "steps": 30,
                                    "cluster": cluster, **fields}))
        command = ["--", "sh", "-ec", 'cd "$CHAOS_OUT"; ' + script] if script else []
        return self.start("chaos", "-c", str(file), "--yes-really", "--out", out, *command)

    def log(self, name: str) -> list[str]:
        return (self.out / "logs" / f"{name}.log").read_text().splitlines()

    def report(self) -> Any:
        return json.loads((self.out / "report.json").read_text())


def main() -> None:
    if os.geteuid() != 0:
        print("skipped: needs root")
        sys.exit(77)
    unittest.main(module="__main__")
