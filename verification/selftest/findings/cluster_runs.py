# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs `promtact chaos` on one release of a bug in clusters/."""

import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from cluster_bugs import RERUNS, Bug, Json, merged
from findings_archive import Unavailable
from published import HERE, INTERRUPTED, SKIPPED
from published_releases import Release


def prepare(folder: Path, release: Release, program: str) -> str:
    """Fills `folder` with the clients and the release's program. Returns the PATH for its runs."""
    if folder.exists():
        shutil.rmtree(folder)
    (folder / "bin").mkdir(parents=True)
    for source in [*HERE.parents[2].glob("examples/chaos/*"), *HERE.glob("subjects/*")]:
        if source.is_file() and source.suffix != ".json":
            shutil.copy(source, folder)
    wrapper = folder / "bin" / (release.program or release.package)
    wrapper.write_text(f'#!/bin/sh\nexec {program} "$@"\n')
    wrapper.chmod(0o755)
    tools = Path(shlex.split(program)[-1]).parent
    if release.source == "conda-forge":  # its tools run on any host, and must match the server
        return f"{wrapper.parent}:{tools}:{os.environ['PATH']}"
    return f"{wrapper.parent}:{os.environ['PATH']}:{tools}"


def schedule_of(scenario: Json) -> Json:
    schedule = {key: scenario[key] for key in ("seed", "steps", "workload", "faults")
                if key in scenario}
    if actions := scenario["cluster"].get("actions"):
        schedule["cluster"] = {"actions": actions}
    return schedule


def ends_within(process: "subprocess.Popen[bytes]", seconds: float) -> bool:
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None


class Runner(NamedTuple):
    promtact: str
    bug: Bug
    folder: Path
    path: str
    jobs: int  # 0: the search's default
    deadline: float = 0  # monotonic; a search without a failure is interrupted then
    shrink_seconds: int = 0  # a search is interrupted so long after its hit

    def chaos(self, name: str, schedule: Json, *flags: str) -> Json:
        """Leaves the scenario, the progress lines and the output directory under `name`."""
        scenario = self.folder / f"{name}.json"
        scenario.write_text(json.dumps(merged(self.bug.scenario, schedule), indent=2))
        return self.run_file(scenario, self.folder / name, *flags)

    def has_hit(self, out: Path) -> bool:
        for run in out.glob("runs/*"):
            with contextlib.suppress(OSError, ValueError):  # in flight, or just discarded
                if self.bug.shown_by(run):
                    return True
        return False

    def stop_search(self, search: "subprocess.Popen[bytes]", out: Path) -> float | None:
        """Interrupts it when its time is up. Returns when it saved a failure, if it did in time."""
        saved = out / "failure.json"
        while not saved.exists() and time.monotonic() < self.deadline:
            if ends_within(search, 0.25):
                break
        found = time.monotonic() if saved.exists() else None
        if found and self.has_hit(out):
            ends_within(search, self.shrink_seconds)
        search.send_signal(signal.SIGINT)
        return found

    def run_file(self, scenario: Path, out: Path, *flags: str) -> Json:
        log, printed = out.with_suffix(".log"), out.with_suffix(".stdout")
        with log.open("w") as progress, printed.open("w") as output, subprocess.Popen(
                [self.promtact, "chaos", "-c", str(scenario), "--yes-really", "--json",
                 "--out", str(out), *flags], stdout=output, stderr=progress,
                env=os.environ | {"PATH": self.path}) as ran:
            found = self.stop_search(ran, out) if "--search" in flags else None
            stopped = "--search" in flags and (found or time.monotonic() >= self.deadline)
        if ran.returncode == SKIPPED or (ran.returncode == INTERRUPTED and not stopped):
            raise Unavailable(f"promtact exited with {ran.returncode}: see {log}")
        try:
            return dict(json.loads(printed.read_text()), found=found)
        except json.JSONDecodeError:  # recorded, so that a crash does not leave an older success
            return {"verdict": "error", "reasons": [f"no report, exit status {ran.returncode}"]}

    def outcome(self, report: Json, run: Path) -> Json:
        reason = "".join(report.get("reasons", [])[:1]).replace(f"{self.folder}/", "")
        return {"verdict": report["verdict"], "reason": reason[:300],
                "shown": (run / "report.json").exists() and self.bug.shown_by(run)}

    def replay(self, schedules: list[Json]) -> Json:
        return {"schedules": schedules, "outcomes": [
            self.outcome(self.chaos(f"run-{number}", schedule), self.folder / f"run-{number}")
            for number, schedule in enumerate(schedules, 1)]}

    def repeat(self, saved: Path) -> list[Json]:
        """These runs are new: the search has chosen the file by its own reruns."""
        if not saved.exists():
            raise Unavailable(f"{saved} is gone: run its search again")
        outs = [self.folder / f"run-{number}" for number in range(1, RERUNS + 1)]
        with ThreadPoolExecutor(self.jobs or 2) as pool:
            return list(pool.map(lambda out: self.outcome(self.run_file(saved, out), out), outs))

    def saved(self, failure: Json) -> Json:
        file = Path(failure["scenario"])
        return {"file": str(file.relative_to(self.folder.parent)),
                "schedule": schedule_of(json.loads(file.read_text())),
                "shrink_seconds": self.shrink_seconds}

    def search(self, seed: int, *flags: str) -> Json:
        """After a failure with another symptom, a new search gets the remaining time and seeds."""
        start = time.monotonic()
        verdicts: Counter[str] = Counter()
        aimed: Counter[str] = Counter()
        targets: Counter[str] = Counter()
        used, hit, others = 0, None, []
        while not hit and time.monotonic() < self.deadline:
            report = self.chaos(
                f"search-{seed + used}", {}, "--search", "--duration", "24h",
                "--seed", str(seed + used), "--jobs", str(self.jobs), *flags)
            ended = report.get("runs", [])
            used += max((run["number"] for run in ended), default=0)
            verdicts.update(run["verdict"] for run in ended or [report])
            aimed.update(report.get("aimed", {}))
            targets.update(target for run in ended for target in run.get("targets", []))
            if not report.get("failure") or not report["found"]:
                break
            scenario = Path(report["failure"]["original"])
            failure = self.outcome(report, scenario.with_suffix("")) | {
                "strategy": report["failure"].get("strategy"), "origin": ended[-1].get("origin"),
                "schedule": schedule_of(json.loads(scenario.read_text())),
                "seconds": round(report["found"] - start)}
            if failure["shown"] and self.shrink_seconds:
                failure["saved"] = self.saved(report["failure"])
            if failure["shown"]:
                hit = failure
            else:
                others.append(failure)
        return {"runs": used, "jobs": self.jobs, "verdicts": verdicts, "aimed": aimed, "hit": hit,
                "other_failures": others, "targets": targets,
                "out_of_time": not hit and time.monotonic() >= self.deadline}
