# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Checks the first diagnosis of the gates on generated hosts.

Exits 1 if they are right on fewer than 9 in 10, or refuse a healthy host. Needs an idle machine.
"""
import argparse
import json
import os
import secrets
import shutil
import sys
import time
from pathlib import Path
from typing import Any

from machine import Machine, Unsupported, isolate
from problems import KINDS, NEIGHBOUR, Problem, draw
from watching import replace_section


def run_gates(machine: Machine, full: bool) -> Any:
    """A host that a short run of one gate refuses is spared the others."""
    if not full:
        verdict = machine.gates("run", "durable_write_file", "--duration", "3s")["verdict"]
        if verdict["answer"] == "no":
            return verdict
    return machine.gates("--host-only", "--duration", "10s", "--bulk-io", "force")["verdict"]


def grade(problem: Problem, accepted: bool, diagnoses: list[Any]) -> tuple[bool, str]:
    wanted = KINDS[problem.kind].cause
    if accepted:
        return wanted is None, "accepted"
    if not diagnoses:
        return False, "no diagnosis"
    cause = diagnoses[0]["cause"]
    if cause == "neighbour" and f" {NEIGHBOUR} (pid" not in diagnoses[0]["summary"]:
        return False, "wrong neighbour"
    return cause == wanted, cause


def try_host(problem: Problem, options: argparse.Namespace, stem: Path) -> tuple[bool, str]:
    with Machine(problem.host(size_mib=1536)) as machine:
        machine.build(options.promtact, options.model_disk)
        problem.confine(machine)
        problem.apply(machine)
        verdict = run_gates(machine, options.full)
    stem.with_suffix(".json").write_text(json.dumps({"gates": verdict}, indent=1))
    return grade(problem, verdict["qualified"], verdict.get("diagnoses", []))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("model_disk", type=Path)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1_000_000))
    parser.add_argument("--hosts", type=int, default=30)
    parser.add_argument("--only", type=int, nargs="+", help="the numbers of the hosts to run")
    parser.add_argument("--full", action="store_true", help="run all host gates on every host")
    parser.add_argument("--work", type=Path, default=Path("build/diagnosed-hosts"),
                        help="keeps each host's verdict")
    parser.add_argument("--page", type=Path, help="the page whose table to replace")
    options = parser.parse_args()
    isolate()
    if not all(map(shutil.which, ("mkfs.xfs", "mkfs.btrfs"))):
        raise Unsupported("needs the packages xfsprogs and btrfs-progs")
    options.work.mkdir(parents=True, exist_ok=True)
    setup = (f"Seed {options.seed}, Linux {os.uname().release.split('-')[0]}, {os.cpu_count()} "
             f"CPUs, load average {os.getloadavg()[0]:.1f} at the start.")
    print(setup, flush=True)
    rows = []
    right, refused = 0, 0
    for number, problem in enumerate(draw(options.seed, options.hosts), 1):
        if options.only and number not in options.only:
            continue
        began = time.monotonic()
        good, text = try_host(problem, options, options.work / str(number))
        right += good
        refused += problem.kind == "none" and not good
        cell = text if good else f"**miss**: {text}"
        model = KINDS[problem.kind].model.format(problem.strength)
        rows.append(f"| {number} | {problem.filesystem} | {model} | {cell} |")
        print(rows[-1], f"{time.monotonic() - began:.0f} s", flush=True)
    score = (f"Of {len(rows)} hosts, the gates were right on {right}. "
             f"Healthy hosts refused: {refused}.")
    print(score)
    if options.page:
        head = [score, setup, "", "| Host | File system | Problem | Gates |", "|---|---|---|---|"]
        replace_section(options.page, "test-diagnoses", "\n".join(head + rows))
    return 0 if rows and right * 10 >= len(rows) * 9 and not refused else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unsupported as missing:
        print(missing)
        sys.exit(77)
