#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs each command on a generated input and on one 10 times as large, and prints the ratios of
their CPU time and peak memory. The memory is that of the largest process.

Exits 1 if a ratio exceeds its limit or a command fails, and 77 if the host cannot run a case.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from growth_cases import CASES, Case, CommandFailed, Words, Workspace

UNSUPPORTED = 77
TIME = "/usr/bin/time"
ROW = "{:30}{:>17}{:>7}{:>17}{:>7}  {}"


class Cost(NamedTuple):
    seconds: float
    mib: float


def counting_to(file: Path) -> Words:
    """Precedes a command. getrusage() would miss the processes that nobody waits for."""
    return "perf", "stat", "-x,", "-e", "task-clock", "-o", str(file), "--"


def counted_seconds(file: Path) -> float:
    # The fourth column is the time for which the counter ran, in ns in every version.
    [row] = [line.split(",") for line in file.read_text().splitlines() if "task-clock" in line]
    return int(row[3]) / 1e9


def measure(promtact: Path, case: Case, scale: int) -> Cost:
    with tempfile.TemporaryDirectory(prefix="promtact-growth-") as folder:
        work = Workspace(promtact, Path(folder))
        cpu, memory = Path(folder, "cpu"), Path(folder, "memory")
        try:
            words = case.prepare(work, scale)
            work.run(*words, exits=case.exits,
                     under=(*counting_to(cpu), TIME, "-qf", "%M", "-o", str(memory)))
        finally:
            for clean_up in work.clean_ups:
                work.run(*clean_up)
        return Cost(counted_seconds(cpu), int(memory.read_text()) / 1024)


def compare(promtact: Path, case: Case) -> int:
    """Prints the case's row, and returns its exit code."""
    try:
        small, large = (measure(promtact, case, scale) for scale in (1, 10))
    except CommandFailed as error:
        lacking = error.code == UNSUPPORTED
        print(f"{case.name:30}{'unsupported' if lacking else 'error'}: {error}", flush=True)
        return UNSUPPORTED if lacking else 1
    cpu, memory = large.seconds / small.seconds, large.mib / small.mib
    excess = [f"{name} exceeds {limit}" for name, ratio, limit
              in (("CPU", cpu, case.cpu_max), ("memory", memory, case.memory_max)) if ratio > limit]
    print(ROW.format(case.name, f"{small.seconds:.2f} {large.seconds:7.2f}", f"{cpu:.1f}",
                     f"{small.mib:.0f} {large.mib:7.0f}", f"{memory:.1f}",
                     "; ".join(excess)).rstrip(), flush=True)
    return 1 if excess else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=lambda path: Path(path).resolve(strict=True))
    parser.add_argument("--only", default="", metavar="REGEX", help="the names of the cases to run")
    given = parser.parse_args()
    cases = [case for case in CASES if re.search(given.only, case.name)]
    if not cases:
        parser.error(f"no case matches {given.only}")
    if not shutil.which("perf") or not os.access(TIME, os.X_OK) or subprocess.run(
            ["perf", "stat", "-e", "task-clock", "true"], capture_output=True).returncode != 0:
        print("unsupported: needs the packages linux-perf and time, and the right to count events")
        return UNSUPPORTED
    print(ROW.format("command: what grows", "CPU seconds", "ratio", "MiB", "ratio", "").rstrip())
    codes = {compare(given.promtact, case) for case in cases}
    return 1 if 1 in codes else max(codes)


if __name__ == "__main__":
    sys.exit(main())
