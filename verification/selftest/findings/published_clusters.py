# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs chaos on the broken and the fixed release of each bug in results/accuracy/cluster-bugs.md.

Each step replaces its entry in clusters/results, so bugs and steps can run separately. A search
with another binary discards all earlier searches. Needs root.
Exits 0 if all steps were recorded, misses included, and 77 if one could not be made.
"""

import argparse
import contextlib
import fcntl
import hashlib
import math
import os
import platform
import shutil
import signal
import statistics
import struct
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Iterator

import cluster_table
from cluster_bugs import (SEARCH_SECONDS, SEEDS, SHRINK_SECONDS, Bug, Json, load_all, searcher,
                          set_searcher)
from cluster_runs import Runner, prepare
from findings_archive import Unavailable
from published import HERE, INTERRUPTED, SKIPPED, cpu_clock
from published_releases import provide

STEPS = ["schedule-broken", "schedule-fixed", *(f"search-{seed}" for seed in SEEDS), "repeat",
         "replay", "fixed", *(f"uniform-{seed}" for seed in SEEDS)]
ON_FIXED = ("schedule-fixed", "replay", "fixed")
INSTALLING, RECORDING = threading.Lock(), threading.Lock()


def recorded(bug: Bug, options: argparse.Namespace) -> Json:
    return bug.results() if searcher() == options.digest else {}


def perform(step: str, runner: Runner, options: argparse.Namespace) -> Json:
    results = recorded(runner.bug, options)
    if step.startswith("schedule"):
        return runner.replay([{"seed": str(seed)} | runner.bug.schedule for seed in SEEDS])
    if step == "replay":
        return runner.replay([hit["schedule"] for hit in cluster_table.hits(results)])
    if step == "repeat":
        saved = cluster_table.saved_failure(results)
        return {"saved": saved,
                "outcomes": runner.repeat(runner.folder.parent / saved["file"]) if saved else []}
    flags = [] if runner.bug.syncs else ["--weights", "power=0"]
    if step == "fixed":
        return runner.search(SEEDS[0], *flags)
    kind, _, seed = step.rpartition("-")
    if kind == "uniform":
        return runner.search(int(seed), "--weights", "uniform")
    first = not cluster_table.saved_failure(results | {step: {}})
    runner = runner._replace(shrink_seconds=options.shrink_seconds if first else 0)
    return runner.search(int(seed), *flags)


@contextlib.contextmanager
def load_samples() -> Iterator[list[float]]:
    """The host's load average, each time that the kernel updates it."""
    samples, done = [os.getloadavg()[0]], threading.Event()

    def sample() -> None:
        while not done.wait(5):
            samples.append(os.getloadavg()[0])
    threading.Thread(target=sample).start()
    try:
        yield samples
    finally:
        done.set()


def measure(bug: Bug, step: str, options: argparse.Namespace) -> Json:
    cache = options.cache.resolve()
    release = bug.fixed if step in ON_FIXED else bug.broken
    folder = cache / "runs" / bug.name / step
    with INSTALLING:
        program = provide(release, cache)
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock, cpu_clock() as clock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # prepare() would delete the data of a running cluster
        path = prepare(folder, release, program)
        start = time.monotonic()
        runner = Runner(options.promtact, bug, folder, path, options.jobs,
                        start + options.search_seconds)
        with load_samples() as loads:
            result = perform(step, runner, options)
        nanoseconds, = struct.unpack("Q", clock.read(8))
    return result | {
        "seconds": round(time.monotonic() - start), "search_seconds": options.search_seconds,
        "cpu_seconds": math.ceil(nanoseconds / 1e9),
        "load": round(statistics.mean(loads)), "load_max": math.ceil(max(loads)),
        "host": f"{os.cpu_count()} CPUs with Linux {'.'.join(platform.release().split('.')[:2])}"}


def run_steps(bug: Bug, options: argparse.Namespace, stop: threading.Event) -> int:
    for step in (step for step in STEPS if step.startswith(options.steps)):
        if stop.is_set() or (options.resume and step in recorded(bug, options)):
            continue
        try:
            result = measure(bug, step, options)
        except Unavailable as problem:
            print(f"{bug.name} was not run: {problem}", file=sys.stderr)
            return SKIPPED
        if stop.is_set() or result.get("outcomes") == []:
            continue
        with RECORDING:
            if not step.startswith("schedule"):
                set_searcher(options.digest)
            bug.record(step, result)
            row = cluster_table.fixed_row if step in ON_FIXED else cluster_table.broken_row
            print(f"{bug.name}, {step}: {' | '.join(row(bug)[1:])}", flush=True)
    return 0


def parse(bugs: dict[str, Bug]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--promtact", help="the binary to run")
    action.add_argument("--table", action="store_true", help="only generate the page")
    parser.add_argument("--cache", type=Path, default=HERE.parents[2] / "build/published",
                        help="for the releases, and the reports in runs/ (build/published)")
    parser.add_argument("--steps", type=lambda text: tuple(text.split(",")), default=tuple(STEPS),
                        help=f"comma-separated prefixes of {', '.join(STEPS)} (all)")
    parser.add_argument("--jobs", type=int, default=0,
                        help="clusters at once (0: as in any search, and 2 for reruns)")
    parser.add_argument("--parallel", type=int, default=1, help="bugs at once (1)")
    parser.add_argument("--search-seconds", type=int, default=SEARCH_SECONDS,
                        help=f"after which a search without a hit is a miss ({SEARCH_SECONDS})")
    parser.add_argument("--shrink-seconds", type=int, default=SHRINK_SECONDS,
                        help=f"after the first hit of each bug ({SHRINK_SECONDS}; 0: save none)")
    parser.add_argument("--resume", action="store_true", help="skip the steps that are recorded")
    parser.add_argument("bugs", nargs="*", help=f"default: all of {', '.join(bugs)}")
    options = parser.parse_args()
    if unknown := [name for name in options.bugs if name not in bugs]:
        parser.error(f"unknown bug {unknown[0]}: choose from {', '.join(bugs)}")
    for prefix in options.steps:
        if not any(step.startswith(prefix) for step in STEPS):
            parser.error(f"unknown step {prefix}: choose from {', '.join(STEPS)}")
    if min(options.parallel, options.search_seconds) < 1:
        parser.error("--parallel and --search-seconds must be at least 1")
    if min(options.jobs, options.shrink_seconds) < 0:
        parser.error("--jobs and --shrink-seconds must not be negative")
    if options.promtact is not None:
        if not (binary := shutil.which(options.promtact)):
            parser.error(f"{options.promtact} is not an executable")
        options.digest = hashlib.sha256(Path(binary).read_bytes()).hexdigest()
    return options


def main() -> int:
    # A shell's background job ignores SIGINT, and the searches would inherit that and never stop.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        bugs = load_all()
    except ValueError as problem:
        print(problem, file=sys.stderr)
        return 2
    options, stop = parse(bugs), threading.Event()
    names = [] if options.table else options.bugs or bugs
    with ThreadPoolExecutor(options.parallel) as pool:
        try:
            status = max(pool.map(lambda one: run_steps(bugs[one], options, stop), names),
                         default=0)
        except KeyboardInterrupt:
            stop.set()
            status = INTERRUPTED
    cluster_table.PAGE.write_text(cluster_table.page(list(bugs.values())))
    print(cluster_table.summary(list(bugs.values())))
    return status


if __name__ == "__main__":
    sys.exit(main())
