# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Measures the scores of docs/internals/chaos-tests.md. Needs root. Each result is saved at once,
and is not repeated for the same binaries and flags. Exits with 0 if all were recorded, misses
included, and with 77 if the host cannot make one."""

import argparse
import hashlib
import json
import os
import platform
import shlex
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from chaos_table import FOLDER, PAGE, page, tables
from planted_bug import draw
from subject_runs import ACCUSING, RUNS_MAX, NotRun, Subject
from subject_scenario import ROOT, SERVER, Json, scenario, twin, witness

STEPS = ("broken", "twin", "witness", "calm")
HELD_OUT = range(1000, 1020)  # develop with others


def measure(step: str, seed: int, options: argparse.Namespace) -> Json:
    bug = draw(seed)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
        out = (options.keep or Path(scratch)).resolve() / f"{step}-{seed}"
        out.parent.mkdir(parents=True, exist_ok=True)
        subject = Subject(options.promtact.resolve(), options.server.resolve(),
                          twin(bug) if step == "twin" else bug, out)
        if step in ("broken", "twin"):
            return subject.search(seed, options.flags, options.runs) | {"budget": options.runs}
        return subject.run(witness(bug) if step == "witness" else {})


def origin(options: argparse.Namespace) -> Json:
    """Results that differ in this never share a sheet."""
    subject = options.server.read_bytes() + json.dumps(scenario(draw(0), Path())).encode()
    return {"sha256": hashlib.sha256(options.promtact.read_bytes()).hexdigest(),
            "subject": hashlib.sha256(subject).hexdigest()[:12], "flags": options.flags,
            "host": f"{os.cpu_count()} CPUs, Linux {'.'.join(platform.release().split('.')[:2])}"}


def save(sheet: Json, path: Path) -> None:
    lines = (f"{json.dumps(key)}: {json.dumps(sheet[key])}" for key in sorted(sheet))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.with_suffix(".new").write_text("{\n" + ",\n".join(lines) + "\n}\n")
    path.with_suffix(".new").replace(path)


def due(sheet: Json, step: str, seed: int, runs: int) -> bool:
    """A search that the host's load or a smaller budget has ended is no find and no miss."""
    result = sheet.get(f"{step} {seed}")
    if not result or (step == "broken" and result.get("by_host")):
        return True
    return result["verdict"] not in ACCUSING and result.get("budget", RUNS_MAX) < runs


def score(options: argparse.Namespace) -> None:
    path = options.results / f"{options.version}.json"
    sheet = json.loads(path.read_text()) if path.exists() else {}
    if sheet.get("origin") != (current := origin(options)):
        sheet = {"origin": current}
    pool = ThreadPoolExecutor(options.searches)
    try:
        keys = {pool.submit(measure, step, seed, options): f"{step} {seed}"
                for step in options.steps for seed in options.seeds
                if due(sheet, step, seed, options.runs)}
        for done in as_completed(keys):
            result = sheet[keys[done]] = done.result() | {"searches": options.searches}
            save(sheet, path)
            outcome = ("found" if result["found"] else
                       "set off by the host" if result.get("by_host") else result["verdict"])
            print(f"{keys[done]}: {outcome} at run "
                  f"{result.get('runs', 1)}, {result['seconds']} s  {result['reason']}", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)


def seed_range(text: str) -> range:
    first, _, last = text.partition("-")
    if seeds := range(int(first), int(last or first) + 1):
        return seeds
    raise ValueError(text)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path, nargs="?", help="without it, only write the page")
    parser.add_argument("--server", type=Path, default=SERVER, help="the program chaos_subject")
    parser.add_argument("--steps", nargs="+", choices=STEPS, default=STEPS)
    parser.add_argument("--seeds", nargs="+", type=seed_range, default=[HELD_OUT],
                        help="such as 3 10-19 (1000-1019)")
    parser.add_argument("--searches", type=int, default=5 * (os.cpu_count() or 1),
                        help="at once (5 for each CPU)")
    parser.add_argument("--runs", type=int, default=RUNS_MAX, choices=range(1, RUNS_MAX + 1),
                        metavar="N", help=f"of each search, for a shorter pass ({RUNS_MAX})")
    parser.add_argument("--flags", type=shlex.split, default=[],
                        help="for each search, as in --flags=--no-feedback")
    parser.add_argument("--version", default="current", help="names the column and its file")
    parser.add_argument("--results", type=Path,
                        help="the folder of those files. With other seeds or flags it is "
                        "build/chaos-scores, and the page stays as it is")
    parser.add_argument("--keep", type=Path, help="a folder for the scenarios and reports")
    options = parser.parse_args()
    options.seeds = sorted({seed for seeds in options.seeds for seed in seeds})
    if not options.results:
        published = set(options.seeds) <= set(HELD_OUT) and not options.flags
        options.results = FOLDER if published else ROOT / "build/chaos-scores"
    for program in (options.promtact, options.server) if options.promtact else ():
        if not program.is_file():
            parser.error(f"{program} is not a file")
    if options.searches < 1:
        parser.error("--searches must be at least 1")
    return options


def main() -> int:
    options = parse()
    try:
        if options.promtact:
            score(options)
    except KeyboardInterrupt:
        print("interrupted; the same command resumes", file=sys.stderr)
        return 130
    except NotRun as problem:
        print(problem, file=sys.stderr)
        return problem.status
    finally:
        if options.results.resolve() == FOLDER:
            PAGE.write_text(page())
    print(tables(options.results), end="")
    return 0


if __name__ == "__main__":
    sys.exit(main())
