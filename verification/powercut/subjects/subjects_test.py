# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs `promtact powercut --fs posix` on each subject: a broken one must fail with its real cause,
and its twin must pass. Exits with 77 if nothing went wrong but the host could not run them all."""

import argparse
import json
import os
import re
import resource
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator, NamedTuple, Optional

from causes import EARLY, KEY, RARE, SUBJECTS, Cause, mismatches

EXAMPLES = Path(__file__).resolve().parents[3] / "examples/powercut"
UNSUPPORTED = 77
ROW = "{:42} {:11} {:>13} {:>9} {:>7} {:>6}  {}"


class Case(NamedTuple):
    name: str
    flags: list[str]
    cause: Optional[Cause] = None  # without one, the case must pass
    states: int = 0  # that a pass must have checked
    lacks: str = ""  # what the host would need
    several_causes: bool = False  # a real program, whose causes of equal harm are not ranked


def succeeds(*command: str) -> bool:
    return bool(shutil.which(command[0])) and subprocess.run(
        command, capture_output=True, check=False).returncode == 0


def has_io_uring(program: str) -> bool:
    with tempfile.TemporaryDirectory() as data:
        command = [program, "uring-no-fsync", "correct", "write", data, "1", "1"]
        return subprocess.run(command, capture_output=True, check=False).returncode != UNSUPPORTED


def subject_cases(program: str, campaign: bool, campaign_states: int) -> Iterator[Case]:
    names = subprocess.check_output([program, "list"], text=True).split()
    if sorted(names) != sorted(SUBJECTS):
        sys.exit(f"causes.py and the program differ in {set(names) ^ set(SUBJECTS)}")
    io_uring = has_io_uring(program)
    for name, cause in SUBJECTS.items():
        writes = 1000 if campaign else 600 if name in RARE else 12
        lacks = "io_uring" if name.startswith("uring-") and not io_uring else ""
        for variant in ("broken", "correct"):
            command = f"exec {shlex.quote(program)} {name} {variant}"
            flags = ["--writer", f"{command} write {{data}} {{run}} {writes}",
                     "--checker", f"{command} check {{data}}"]
            if not campaign:
                flags += ["--confirm", "none"]
            if variant == "broken":
                yield Case(f"{name} broken", flags, cause, lacks=lacks)
            else:
                states = campaign_states if campaign else 150
                yield Case(f"{name} correct", [*flags, "--states", str(states)], None,
                           states if campaign else writes // 4, lacks)


def parallel_cases(cases: list[Case]) -> Iterator[Case]:
    """A bug that shows after every kind of restart is named alike, whichever worker is faster."""
    case = next(case for case in cases if case.name == "unsafe-recovery-in-writer broken")
    for jobs in ("1", "4", "8"):
        yield case._replace(name=f"{case.name} x{jobs}",
                            flags=[*case.flags, "--jobs", jobs, "--states", "40"])


def wal_creation_case(states: int) -> Case:
    """Whatever a crash or a failed sync leaves of `wal create` must become a usable log."""
    create = "promtact wal create log --segment-bytes 16384"
    checker = f"read done || {create}; echo x | promtact wal append log"
    flags = ["--confirm", "none", "--states", str(states), "--checker", checker]
    return Case("wal-create", [*flags, "--", *create.split()], None, states // 4)


def example_cases(states: int) -> Iterator[Case]:
    def example(name: str, cause: Optional[Cause] = None, lacks: str = "") -> Case:
        flags = ["-c", str(EXAMPLES / f"{name}.json")]
        return Case(name, flags if cause else [*flags, "--states", str(states)], cause, states,
                    lacks)

    def unless(package: str, *probe: str) -> str:
        return "" if succeeds(*probe) else package

    yield from map(example, ("rename-synced", "sqlite-extra", "sqlite-wal", "wal"))
    yield example("lmdb", lacks=unless("python3-lmdb", "/usr/bin/python3", "-c", "import lmdb"))
    postgres = example("postgres", lacks=unless(
        "postgresql-15", "/usr/lib/postgresql/15/bin/postgres", "--version"))
    known = Path(__file__).resolve().with_name("postgres.accept")
    yield postgres._replace(flags=[*postgres.flags, "--accept", str(known)])
    yield example("rename-no-directory-sync", Cause("unsynced_name", "rename", KEY))
    any_loss = "unsynced_data|unsynced_name|ordering|torn_write|size_without_data"
    sqlite = example("sqlite-off", Cause(any_loss, r"\w+", r"test\.db(-journal)?", EARLY))
    yield sqlite._replace(several_causes=True)
    # Redis refuses an append-only file that ends in zeros: it repairs only one that ends early.
    zeros = Cause("size_without_data", "write", r"appendonlydir/.+\.incr\.aof", EARLY)
    redis = example("redis-always", zeros, unless("redis-server", "redis-server", "--version"))
    yield redis._replace(several_causes=True)
    # By default, git syncs neither loose objects nor references.
    setup = ("git init -q && git config user.name Test && git config user.email test@example.org "
             "&& echo old > file && git add file && git commit -qm old && echo new > file")
    checker = f"sh {shlex.quote(str(EXAMPLES / 'git_checker.sh'))} {{data}} new"
    yield Case("git-commit",
               ["--setup", setup, "--checker", checker, "--", "git", "commit", "-qam", "new"],
               Cause(any_loss, r"\w+", r"\.git/.+", EARLY), several_causes=True)


def problems_of(case: Case, code: int, report: dict[str, Any]) -> list[str]:
    expected = ("fail", 1) if case.cause else ("pass", 0)
    if (report.get("verdict"), code) != expected:
        return [f"expected {expected[0]}, got {report.get('verdict')} with exit code {code}"]
    if case.cause:
        causes = report.get("causes", [])
        if case.cause.phase == "first_start":  # what a restart makes of it is worse, and so first
            causes = [cause for cause in causes if cause["harm"] == "unusable"]
        if case.several_causes and any(cause["harm"] == causes[0]["harm"]
                                       and not mismatches(case.cause, cause) for cause in causes):
            return []
        return mismatches(case.cause, causes[0]) if causes else ["no cause is named"]
    checked = report["states"]["checked"]
    return [f"checked {checked} states, not {case.states}"] if checked < case.states else []


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def powercut(command: list[str], case: Case) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as work:
        return subprocess.run([*command, *case.flags], cwd=work, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)


def run_case(command: list[str], case: Case) -> bool:
    """Prints the case's row of the table. A run stops at its failure, so that is its time."""
    began, cpu_before = time.monotonic(), cpu_seconds()
    done = powercut(command, case)
    wall, cpu = time.monotonic() - began, cpu_seconds() - cpu_before
    report = json.loads(done.stdout) if done.stdout.startswith("{") else {}
    states = report.get("states") or {}
    cause = (report.get("causes") or [{}])[0]
    words = [cause.get(key, "") for key in ("kind", "call", "file", "phase")]
    print(ROW.format(
        case.name, report.get("verdict", "-"),
        f"{states.get('checked', 0)}/{states.get('total', 0)}",
        f"{states.get('groups_checked', 0)}/{states.get('groups', 0)}", f"{wall:.1f}",
        f"{cpu:.1f}", " ".join(words + cause.get("confirmed_on", []))).rstrip(), flush=True)
    problems = problems_of(case, done.returncode, report)
    if problems:
        print(f"  WRONG: {'; '.join(problems)}\n  {shlex.join(command + case.flags)}\n"
              f"{done.stdout}{done.stderr}", flush=True)
    return not problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=os.path.abspath)
    parser.add_argument("powercut_subjects", type=os.path.abspath)
    parser.add_argument("--campaign", action="store_true",
                        help="default settings, --states for each twin, and the examples")
    parser.add_argument("--states", type=int, default=2000, help="of a campaign; default 2,000")
    parser.add_argument("--only", default="", metavar="REGEX", help="such as 'uring.* broken'")
    parser.add_argument("--part", type=int, nargs=2, default=(1, 1), metavar=("I", "N"),
                        help="run every N-th case, from the I-th on")
    parser.add_argument("--jobs", help="passed on to promtact powercut")
    given = parser.parse_args()
    part, parts = given.part
    if not 1 <= part <= parts:
        parser.error("--part I N needs an I from 1 to N")
    command = [given.promtact, "powercut", "--fs", "posix", "--json"]
    command += ["--jobs", given.jobs] if given.jobs else []
    os.environ["PATH"] = os.path.dirname(given.promtact) + os.pathsep + os.environ["PATH"]

    cases = list(subject_cases(given.powercut_subjects, given.campaign, given.states))
    # Only the plainest subject may excuse the host. On another, `unsupported` is a wrong result.
    probe = powercut(command, cases[0]._replace(flags=cases[0].flags[:4] + ["--confirm", "none"]))
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse") or probe.returncode == UNSUPPORTED:
        print(f"skipped: needs root and FUSE\n{probe.stdout}{probe.stderr}")
        return UNSUPPORTED
    cases += [] if given.jobs or given.campaign else list(parallel_cases(cases))
    cases.append(wal_creation_case(given.states if given.campaign else 400))
    cases += example_cases(given.states) if given.campaign else []
    cases = [case for case in cases[part - 1::parts] if re.search(given.only, case.name)]
    if not cases:
        parser.error(f"no case matches {given.only}")

    print(ROW.format("case", "verdict", "states", "groups", "wall s", "CPU s", "cause"))
    wrong = [case.name for case in cases if not case.lacks and not run_case(command, case)]
    skipped = [case for case in cases if case.lacks]
    for case in skipped:
        print(ROW.format(case.name, "unsupported", "", "", "", "", f"needs {case.lacks}"))
    print(f"{len(cases)} cases in {cpu_seconds():.0f} CPU s: {len(skipped)} unsupported, "
          f"{len(wrong)} wrong", *wrong, sep="\n  ")
    return 1 if wrong else UNSUPPORTED if skipped else 0


if __name__ == "__main__":
    sys.exit(main())
