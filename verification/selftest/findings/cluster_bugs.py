# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The bugs in clusters/, and their recorded results.

Commit a bug before the search first runs on it, and keep it if it is missed."""

import fcntl
import hashlib
import json
import re
from pathlib import Path
from typing import Any, NamedTuple, Sequence

from published_releases import Release

FOLDER = Path(__file__).resolve().parent / "clusters"
SEEDS = (1000, 2000, 3000)
SEARCH_SECONDS, SHRINK_SECONDS, RERUNS = 600, 300, 10
SEARCHER = "results/promtact.sha256"
Json = dict[str, Any]


def searcher() -> str:
    """The digest of the binary whose searches are recorded."""
    return (FOLDER / SEARCHER).read_text().strip() if (FOLDER / SEARCHER).exists() else ""


def set_searcher(digest: str) -> None:
    if searcher() != digest:
        (FOLDER / SEARCHER).parent.mkdir(exist_ok=True)
        (FOLDER / SEARCHER).with_suffix(".partial").write_text(digest + "\n")
        (FOLDER / SEARCHER).with_suffix(".partial").rename(FOLDER / SEARCHER)


class Bug(NamedTuple):
    name: str
    report: str  # a URL, or a path on GitHub
    summary: str
    broken: Release
    fixed: Release
    symptom: Sequence[str]  # regular expressions for a run's verdict, reasons and evidence
    scenario: Json  # what is searched
    schedule: Json  # merged over the scenario, it shows the bug
    logged: Sequence[str] = ()  # regular expressions for the logs of that run
    power: bool = False  # whether a power cut causes it
    syncs: bool = True  # if not, any power cut loses writes, so its default search leaves them out
    known: bool = False  # whether it was used while the search was developed

    def shown_by(self, run: Path) -> bool:
        """Whether the run with this output directory failed, and matches every expression."""
        report = json.loads((run / "report.json").read_text())
        if report["verdict"] not in ("fail", "stuck"):
            return False
        said = "\n".join([f"verdict: {report['verdict']}", *report["reasons"],
                          *report.get("causes", [])])
        logs = "\n".join(log.read_text(errors="replace") for log in sorted(run.glob("logs/*")))
        return (all(re.search(pattern, said, re.MULTILINE) for pattern in self.symptom) and
                all(re.search(pattern, logs, re.MULTILINE) for pattern in self.logged))

    def digest(self, step: str) -> str:
        inputs = [self.broken, self.fixed, self.symptom, self.logged, self.scenario,
                  self.schedule if step.startswith("schedule") else searcher()]
        return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:12]

    def results(self) -> Json:
        """By step, without those that were recorded for another version of this bug's file, or
        that depend on the search of another binary."""
        path = FOLDER / "results" / f"{self.name}.json"
        steps = json.loads(path.read_text()) if path.exists() else {}
        return {step: one for step, one in steps.items() if one["inputs"] == self.digest(step)}

    def record(self, step: str, result: Json) -> None:
        """Several processes may record steps of one bug."""
        partial = FOLDER / "results" / f"{self.name}.partial"
        partial.parent.mkdir(exist_ok=True)
        with open(FOLDER / f"{self.name}.json") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            steps = self.results() | {step: result | {"inputs": self.digest(step)}}
            lines = [f" {json.dumps(key)}: {json.dumps(steps[key])}" for key in sorted(steps)]
            partial.write_text("{\n" + ",\n".join(lines) + "\n}\n")
            partial.rename(partial.with_suffix(".json"))


def load(path: Path) -> Bug:
    try:
        bug = Bug(path.stem, **json.loads(path.read_text()))
        if not bug.symptom or isinstance(bug.symptom, str) or isinstance(bug.logged, str):
            raise ValueError("symptom and logged are lists, and a symptom is required")
        for pattern in [*bug.symptom, *bug.logged]:
            re.compile(pattern)
        if bug.scenario.get("faults") or bug.scenario.get("cluster", {}).get("actions"):
            raise ValueError("faults and actions belong in schedule, not in the searched scenario")
        return bug._replace(broken=Release(*bug.broken), fixed=Release(*bug.fixed))
    except (TypeError, ValueError, re.error) as problem:
        raise ValueError(f"{path}: {problem}") from problem


def load_all() -> dict[str, Bug]:
    return {path.stem: load(path) for path in sorted(FOLDER.glob("*.json"))}


def merged(base: Any, over: Any) -> Any:
    """Objects merge by key, and any other value replaces."""
    if not isinstance(base, dict) or not isinstance(over, dict):
        return over
    return base | {key: merged(base.get(key), value) for key, value in over.items()}
