# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""One run of `promtact powercut` on the POSIX model, as the scores record it."""

import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Sequence

Json = dict[str, Any]
USAGE, SKIPPED, INTERRUPTED = 2, 77, 130


def report_of(promtact: Path, work: Path, flags: Sequence[str]) -> Json:
    """Exits if the run could not be made. A crash is a result, with the verdict `error`.

    Without --keep-going, the run is interrupted at its first cause, which settles the verdict."""
    settled = False
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            [str(promtact), "powercut", "--json", "--fs", "posix", "--confirm", "none",
             "--out", f"{folder}/out", *flags],
            cwd=work, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        while run.returncode is None:
            try:
                output, errors = run.communicate(timeout=None if settled else 0.1)
            except subprocess.TimeoutExpired:
                if "--keep-going" not in flags and Path(folder, "out/failure-1").exists():
                    settled = True
                    os.kill(run.pid, signal.SIGINT)
    if run.returncode in (USAGE, SKIPPED) or (run.returncode == INTERRUPTED and not settled):
        print(errors, file=sys.stderr)
        sys.exit(run.returncode)
    try:
        return dict(json.loads(output))
    except json.JSONDecodeError:
        return {"verdict": "error", "reason": f"status {run.returncode}: {errors[-300:]}"}


def search(promtact: Path, work: Path, flags: Sequence[str]) -> Json:
    report = report_of(promtact, work, flags)
    result = {"verdict": report["verdict"], "states": report.get("states", {}).get("checked", 0),
              "causes": sorted({cause["accept"] for cause in report.get("causes", [])})}
    if report["verdict"] not in ("pass", "fail"):
        result["reason"] = report["reason"]
    return result


def search_store(promtact: Path, source: str, flags: Sequence[str] = ()) -> Json:
    """For a program of generator.py."""
    with tempfile.TemporaryDirectory() as work:
        Path(work, "store.c").write_text(source)
        subprocess.run(["cc", "-g", "-o", "store", "store.c"], cwd=work, check=True)
        return search(promtact, Path(work),
                      [*flags, "--writer", "./store {data} {run}", "--checker", "./store {data}"])
