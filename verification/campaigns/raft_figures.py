#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Raft's figures beside what is asked of them, each the median of several runs.

What the core does in a second, what a follower that is far behind costs, and how many seeds one
core gets through, all oracles at every step: of the workload whose speed is known of other
simulators, and of the campaign's runs, which are busier. Seeds are held against processor time.
Prints measurements for `promtact evidence run`. Exits 0, 1 when one is missed, 77 when the release
build is not there. The machine should rest meanwhile.
"""

import json
import statistics
import sys
import tempfile
from pathlib import Path

from figures import (RATE, Figure, arguments_of, benchmark_medians, need, output_of, processor_time,
                     report)
from raft_seeds import FAULTS, PROMTACT, SHORT, scenario

BENCH = "build/release/raft/raft_bench"
BATCH = 256  # entries of a message, in the benchmark of a follower that is behind
INFLIGHT = 16  # messages
# Five members, loss, delay, steady proposals, and a restart now and then: 1 M deliveries a second
# and 2 M seeds an hour are asked of it.
STEADY = {"name": "steady", "protocol": "raft", "seed": "1", "steps": SHORT, "nodes": 5,
          "dropPermille": 75, "maxDelay": 5, "proposeEvery": 17, "restartEvery": 101}


def core_figures(runs):
    """Calls of step() a second where entries of 128 bytes are replicated 64 at a time, and the
    messages that a follower costs that is so many entries behind."""
    medians = benchmark_medians(BENCH, runs, "--benchmark_filter=replicate|catch_up")
    figures = []
    for name, one in medians.items():
        what, size = name.split("/")
        if what != "catch_up":
            figures.append(Figure(f"core_steps_of_{size}", round(one["steps"]), RATE,
                                  least=2e6 if size == "5" else 0))
            continue
        # A few more: they find out where the logs agree, and tell what is committed.
        most = int(size) / BATCH * 2 + 8
        figures += [Figure(f"behind_{size}_messages", round(one["messages"]), "count", most=most),
                    Figure(f"behind_{size}_queue", round(one["queue"]), "count", most=INFLIGHT + 2)]
    return figures


def sweep_figures(folder, name, run_of, arguments, *faults, asked=False):
    """Deliveries a second and seeds an hour on one core."""
    path = Path(folder) / f"{name}.json"
    path.write_text(json.dumps(run_of))
    deliveries, hourly = [], []
    for run in range(arguments.runs):
        begin = processor_time()
        totals = json.loads(output_of(
            PROMTACT, "sweep", "-c", str(path), "--strategy", "random", *faults, "--jobs", "1",
            "--from", str(run * arguments.seeds + 1), "--seeds", str(arguments.seeds),
            "--twin-every", "0", "--json"))["totals"]
        seconds = processor_time() - begin
        deliveries.append(totals["deliveries"] / seconds)
        hourly.append(totals["seeds"] / seconds * 3600)
    return [Figure(f"deliveries_{name}", round(statistics.median(deliveries)), RATE,
                   least=1e6 if asked else 0),
            Figure(f"seeds_an_hour_{name}", round(statistics.median(hourly)), "count",
                   least=2e6 if asked else 0)]


def main():
    arguments = arguments_of(__doc__, seeds=2000)
    need(BENCH, PROMTACT)
    with tempfile.TemporaryDirectory(prefix="promtact-raft-figures.") as folder:
        sweeps = sweep_figures(folder, "steady", STEADY, arguments, asked=True)
        for store in ("model", "wal"):
            sweeps += sweep_figures(folder, f"campaign_{store}", scenario("five", SHORT, store),
                                    arguments, "--faults", FAULTS)
    return report([*core_figures(arguments.runs), *sweeps])


if __name__ == "__main__":
    sys.exit(main())
