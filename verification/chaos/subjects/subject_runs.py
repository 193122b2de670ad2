# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs `promtact chaos` on a generated subject, and decides whether its bug was found."""

import json
import os
import subprocess
import time
from pathlib import Path
from typing import NamedTuple, Sequence

from planted_bug import Planted
from subject_scenario import MARKER_FILE, Json, scenario

NO_RESULT = (2, 3, 77, 130)  # usage, output directory, unsupported, interrupted
PANIC = 70


class NotRun(Exception):
    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def shows(bug: Planted, run: Path) -> bool:
    """Whether the bug took effect in this run, and the run failed in the way that it causes."""
    if not any(run.glob(f"config/*/{MARKER_FILE}")) or not (run / "report.json").exists():
        return False
    report = json.loads((run / "report.json").read_text())
    codes = {one["code"] for one in report.get("exits", [])}
    expected = ("stuck" if bug.symptom == "no_recovery" else "fail",
                {PANIC} if bug.symptom == "crash" else set())
    return (report["verdict"], codes) == expected


def credit(bug: Planted, run: Path) -> Json:
    """A busy host stalls nodes too. If no injected fault can explain the bug, it is `by_host`."""
    if not shows(bug, run):
        return {"found": False}
    report = json.loads((run / "report.json").read_text())
    injected = {fault["type"] for fault in report["faults"] if fault["started"]}
    if {bug.fault, bug.second} & {"pause", "slow_disk"}:
        explained = injected & {"pause", "disk", "cpu"}
    else:
        explained = injected - {"quiet"} or report["actions"]
    return {"found": True} if explained else {"found": False, "by_host": True}


class Subject(NamedTuple):
    promtact: Path
    server: Path
    bug: Planted
    out: Path  # the scenario and the progress lines go beside it

    def chaos(self, schedule: Json, flags: Sequence[str]) -> tuple[Json, Json]:
        """The report, and what every result records. A crash has the verdict `error`."""
        file, log = self.out.with_suffix(".json"), self.out.with_suffix(".log")
        file.write_text(json.dumps(scenario(self.bug, self.server) | schedule, indent=2))
        start = time.monotonic()
        with log.open("w") as progress:
            ran = subprocess.run(
                [str(self.promtact), "chaos", "-c", str(file), "--yes-really", "--json",
                 "--out", str(self.out), *flags],
                stdout=subprocess.PIPE, stderr=progress, text=True)
        if ran.returncode in NO_RESULT:
            raise NotRun(ran.returncode, log.read_text()[-1000:] or ran.stdout[:1000])
        try:
            report = json.loads(ran.stdout)
        except json.JSONDecodeError:
            report = {"verdict": "error", "reasons": [f"no report, exit status {ran.returncode}"]}
        reason = "".join(report["reasons"][:1]).replace(f"{self.out}/", "")
        return report, {"verdict": report["verdict"], "reason": reason[:200],
                        "seconds": round(time.monotonic() - start),
                        "load": round(os.getloadavg()[0])}

    def run(self, schedule: Json) -> Json:
        return self.chaos(schedule, [])[1] | credit(self.bug, self.out)
