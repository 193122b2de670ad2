# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The time of a crash state of examples/powercut/lmdb.json, and of its checker without Promtact."""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from score_run import Json, report_of

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/powercut/lmdb.json"
STATES, BARE_RUNS, BARE_COMMITS = 400, 100, 100


def bare_ns() -> int:
    plan = json.loads(EXAMPLE.read_text())
    with tempfile.TemporaryDirectory(dir="/dev/shm") as data:
        writer, checker = ([word.format(data=data, run=1) for word in plan[role]]
                           for role in ("writer", "checker"))
        # The writer cannot be stopped at a line, because it runs ahead of its pipe.
        bounded = ("import records, runpy, sys; sys.argv.pop(0); records.keys = lambda run: "
                   f"(f'1-{{n + 1}}' for n in range({BARE_COMMITS})); "
                   "runpy.run_path(sys.argv[0], run_name='__main__')")
        lines = subprocess.check_output([*writer[:2], "-c", bounded, *writer[2:]],
                                        cwd=EXAMPLE.parent)
        began = time.monotonic_ns()
        for _ in range(BARE_RUNS):
            subprocess.run(checker, input=lines, cwd=EXAMPLE.parent, check=True)
        return (time.monotonic_ns() - began) // BARE_RUNS


def measure(promtact: Path) -> Json:
    """One round. Restarts and errors are off, because they run the writer."""
    before = bare_ns()
    report = report_of(promtact, EXAMPLE.parent, [
        "-c", str(EXAMPLE), "--states", str(STATES), "--jobs", "1", "--cuts-per-disk", "1",
        "--failed-syncs", "false"])
    if report["verdict"] != "pass":
        sys.exit(f"{EXAMPLE}: {report['verdict']}: {report['reason']}")
    return {"state_ns": report["states"]["duration_ns"] // report["states"]["checked"],
            "bare_ns": (before + bare_ns()) // 2, "load_percent": round(100 * os.getloadavg()[0])}
