#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the commands of the guides as printed, each page in an empty directory.

A command must exit with 0, or with 1 if it demonstrates a bug. Exits 1 if any does not.
With --program, exits 77 at the first command for which this host lacks a privilege or a feature.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator

# How many shell blocks of each page are its quick start, not counting the copy of the examples.
PAGES = {"README.md": 99, "docs/README.md": 99, "docs/start.md": 99, "docs/findings.md": 1,
         "docs/chaos/guide.md": 1, "docs/hosts/guide.md": 1, "docs/powercut/guide.md": 1,
         "docs/service/guide.md": 1, "docs/reference/histories.md": 2,
         "docs/simulate/cpp.md": 1, "docs/simulate/guide.md": 1, "docs/simulate/library.md": 99,
         "docs/simulate/runtimes.md": 1,
         "docs/internals/raft-spec.md": 1, "raft/service/sim/README.md": 1}
FINDS_A_BUG = re.compile(r"#.*(\bexits? 1\b|: fails$)|--protocol (x\d|forgets-)"
                         r"|^[^#]*(sqlite-off|stale-read|no-fsync|redis-failover|write-skew)"
                         r"|sweep -c abd/")


def commands(page: Path, blocks: int) -> Iterator[str]:
    found = re.findall(r"^```(sh|console)\n(.*?)^```", page.read_text(encoding="utf-8"),
                       re.MULTILINE | re.DOTALL)
    copies = bool(found) and found[0][1].startswith("cp -r ")
    for kind, block in found[:blocks + copies]:
        for line in re.sub(r"\\\n *", "", block).splitlines():
            if kind == "console" and not line.startswith("$ "):
                continue
            line = line.removeprefix("$ ").removeprefix("sudo ")
            if line.strip() and not line.startswith("#"):
                yield line


def reason_to_skip(command: str, skip: str) -> str:
    if re.match(r"apt(-get)? ", command):
        return "installs packages"
    if "promtact verify" in command and "--list" not in command \
            and "TLA2TOOLS_JAR" not in os.environ:
        return "TLA2TOOLS_JAR is not set"
    return "--skip" if skip and re.search(skip, command) else ""


def run_page(page: Path, blocks: int, skip: str, home: Path, may_be_unsupported: bool) -> int:
    """The number of commands that did not do what the page says."""
    if "TLA2TOOLS_JAR" in os.environ:
        (home / "tla2tools.jar").symlink_to(os.path.abspath(os.environ["TLA2TOOLS_JAR"]))
    directory, failures = home, 0
    lines = list(commands(page, blocks))
    assert lines, f"{page} has no command"
    for command in lines:
        if reason := reason_to_skip(command, skip):
            print(f"skipped ({reason}): {command}", flush=True)
            continue
        if command.startswith("cd "):
            directory /= command.split()[1]
            continue
        # A file, not a pipe: `cluster up` leaves servers running.
        with tempfile.TemporaryFile("w+", errors="replace") as output:
            code = subprocess.run(["bash", "-c", command], cwd=directory, check=False,
                                  stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
            output.seek(0)
            text = output.read()
        if code == 77 and may_be_unsupported and not failures:
            print(f"unsupported: {command}\n{text}", flush=True)
            sys.exit(77)
        expected = 1 if FINDS_A_BUG.search(command) else 0
        # Exit code 1 also stands for error, stuck and vacuous.
        if code == expected and (code == 0 or re.search(r"\b(fail|violation)\b", text)):
            print(f"ok (exit {code}): {command}", flush=True)
        else:
            print(f"FAILED (exit {code}, expected {expected}): {command}\n{text}", flush=True)
            failures += 1
    return failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("guides", type=Path, help="for example /usr/share/doc/promtact")
    parser.add_argument("pages", nargs="*", default=list(PAGES), help="default: all quick starts")
    parser.add_argument("--skip", default="", help="leave out commands that match this expression")
    parser.add_argument("--program", type=Path,
                        help="the promtact of a build tree; `guides` is then its checkout")
    given = parser.parse_args()
    if given.program:
        os.environ["PATH"] = os.pathsep.join(
            [str(given.program.resolve().parent), str(Path(sys.executable).parent),
             os.environ["PATH"], "/usr/sbin"])
    failures = 0
    for name in given.pages:
        print(f"== {name}", flush=True)
        # Not /tmp, which may be a tmpfs: the gates and the service need a disk.
        with tempfile.TemporaryDirectory(prefix="promtact-quick-", dir="/var/tmp") as home:
            os.environ["XDG_STATE_HOME"] = home  # the gates' results
            if given.program:
                shutil.copytree(given.guides / "examples", Path(home, "examples"), symlinks=True)
            failures += run_page(given.guides / name, PAGES.get(name, 1), given.skip, Path(home),
                                 may_be_unsupported=bool(given.program) and not failures)
    print(f"quick starts: {failures} commands failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
