#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Many seeds of Raft in the simulator: 3, 5 and 7 members, every kind of fault, changes of members,
snapshots, leases, narrow windows, slow disks; random and swarm. One in twenty is long enough for
its bounds on progress. One in eight runs on the real store, whose disks are slow, tear and fail.

A campaign counts only when things happened in it: every kind of fault struck, every goal below was
reached in a hundred seeds or more, and at most one seed in a hundred committed nothing. --time runs
a slice instead, which fails only on a failure. Exits 0, 1 when a seed failed or too little
happened, 77 when the binary is not built.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROMTACT = "build/release/bin/promtact"
SHORT, LONG = 500, 2600  # steps
FAULTS = "3"  # drawn for each seed, besides chance
DELAY_MAX = "8"  # of all messages: elections take a few round trips, and 500 steps must do
GOAL_SEEDS = 100
KINDS = ("split", "isolate", "link", "loss", "burst", "delay", "reorder", "duplicate", "flap",
         "crash", "restart", "pause", "clock", "disk")
ALL_KINDS = ("split", "isolate", "link", "loss", "burst", "delay", "reorder", "duplicate",
             "corrupt", "rate", "flap", "crash", "restart", "pause", "clock", "disk", "reset",
             "syn", "mtu")


def again(word, every, nodes=None):
    """An operator's word, again and again through the first part of a run."""
    return {"do": word, "start": every, "every": every, "end": 400,
            **({"nodes": nodes} if nodes else {})}


SNAPSHOTS = {"snapshotEvery": 12, "trailingEntries": 3, "chunkBytes": 64}
CLIENTS = {"clients": 4, "keys": 2, "end": 420}
SHAPES = {
    "three": {"nodes": 3, "dropPermille": 30, "maxDelay": 4, "duplicatePermille": 10,
              "settings": SNAPSHOTS, "workload": {**CLIENTS, "sessions": True, "repeats": 100000},
              "operations": [again("transfer", 90)]},
    "five": {"nodes": 5, "dropPermille": 20, "maxDelay": 3, "duplicatePermille": 10,
             "settings": {**SNAPSHOTS, "voters": 3, "promotionLag": 8}, "workload": CLIENTS,
             "operations": [again("change", 35), again("transfer", 170)]},
    "seven": {"nodes": 7, "dropPermille": 20, "maxDelay": 5,
              "settings": {**SNAPSHOTS, "voters": 5}, "workload": {**CLIENTS, "sessions": True},
              "operations": [again("replace", 110, [3, 4, 5, 6, 7]),
                             again("replace_explicit", 150, [1, 2, 3, 4, 5]), again("leave", 70),
                             again("remove", 190)]},
    "lease": {"nodes": 5, "maxDelay": 1, "settings": {"leaseReads": 1, "electionTicks": 20,
                                                      "clockDrift": 100000},
              "workload": {**CLIENTS, "reads": 700000},
              "operations": [again("transfer", 110), again("campaign", 70, [2, 4])],
              "faults": [{"type": "clock", "nodes": [1, 2], "rate": 45000},
                         {"type": "clock", "nodes": [3], "rate": -45000}]},
    "narrow": {"nodes": 3, "maxDelay": 5,
               "settings": {"preferred": 1, "inflight": 2, "appendEntries": 4,
                            "uncommittedBytes": 1000},
               "workload": {**CLIENTS, "clients": 40, "reads": 100000}},
    "slow": {"nodes": 3, "maxDelay": 2, "settings": {**SNAPSHOTS, "syncTicks": 12,
                                                     "electionTicks": 30, "stallTicks": 10},
             "workload": CLIENTS},
    "forged": {"nodes": 5, "maxDelay": 3, "dropPermille": 20, "settings": SNAPSHOTS,
               "workload": CLIENTS, "operations": [again("forge", 40, [1, 2, 3, 4, 5])]},
    "nemesis": {"nodes": 5, "maxDelay": 2,
                "settings": {**SNAPSHOTS, "nemesis": 5, "voters": 3, "votersMin": 3,
                             "sessionTicks": 30},
                "workload": {**CLIENTS, "sessions": True}, "operations": [again("change", 30)]},
}
# A lease is promised while clocks keep to clockDrift: none beyond that is drawn.
WEIGHTS = {"lease": "crash=6,split=6,isolate=4,link=4,pause=3,delay=3,restart=2,reorder=2,"
                    "duplicate=2,loss=2,burst=1,flap=1"}
COMMITS = "a command is committed"


ON_WAL = 8  # one seed in so many
# A batch takes longer on the WAL. This is the lowest limit at which progress is still required.
WAL_SETTINGS = {"slow": {"stallTicks": 18}}
DISK_FAULTS = [
    {"type": "disk", "nodes": [1, 2], "fault": "slow", "delay": 4, "probability": 200000,
     "start": 20, "end": 400},
    {"type": "disk", "nodes": [1, 2, 3], "fault": "torn", "start": 1, "end": 400},
    {"type": "disk", "nodes": [2], "fault": "eio", "probability": 100000, "start": 150, "end": 200},
    {"type": "restart", "nodes": [2], "start": 230},
]


def scenario(name, steps, store):
    shape = dict(SHAPES[name])
    if store == "wal":
        shape["settings"] = {**shape["settings"], "store": 1, **WAL_SETTINGS.get(name, {})}
        shape["faults"] = shape.get("faults", []) + DISK_FAULTS
    return {"name": f"campaign: {name}", "protocol": "raft", "seed": "1", "steps": steps, **shape}


def sweep(folder, name, steps, strategy, store, arguments):
    path = folder / f"{name}-{steps}-{store}.json"
    path.write_text(json.dumps(scenario(name, steps, store)))
    weights = ["--weights", WEIGHTS[name]] if name in WEIGHTS else []
    delays = ["--max-delay", DELAY_MAX] if strategy == "swarm" else []
    done = subprocess.run(
        [PROMTACT, "sweep", "-c", str(path), "--strategy", strategy, "--faults", FAULTS,
         "--twin-every", "64", "--json", *weights, *delays, *arguments],
        cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=False)
    try:
        report = json.loads(done.stdout)
    except json.JSONDecodeError:
        sys.exit(f"raft_seeds: {' '.join(done.args)}: exit {done.returncode}\n{done.stderr}")
    if report["failures"]:
        print(json.dumps(report["scenario"]), file=sys.stderr)
        for failure in report["failures"]:
            print(f"{name} {strategy} {steps} steps, {store}: seed {failure['seed']}: "
                  f"{failure['property']}: {failure['text']}")
    return report


def add(totals, report):
    one = report["totals"]
    for field in ("seeds", "steps", "deliveries", "twins"):
        totals[field] = totals.get(field, 0) + one[field]
    if report["store"] == "wal":
        totals["seeds_on_wal"] = totals.get("seeds_on_wal", 0) + one["seeds"]
    totals["failures"] = totals.get("failures", 0) + len(report["failures"])
    struck = totals.setdefault("struck", dict.fromkeys(ALL_KINDS, 0))
    for kind, count in zip(ALL_KINDS, one["struck"]):
        struck[kind] += count
    goals = totals.setdefault("goals", {})
    for goal in one["goals"]:
        goals[goal["goal"]] = goals.get(goal["goal"], 0) + goal["reached"]


def too_little(totals):
    missing = [f"no {kind} fault struck" for kind in KINDS if totals["struck"][kind] == 0]
    missing += [f"goal reached by {count} seeds only: {goal}"
                for goal, count in totals["goals"].items() if count < GOAL_SEEDS]
    idle = totals["seeds"] - totals["goals"].get(COMMITS, 0)
    if idle * 100 > totals["seeds"]:
        missing.append(f"{idle} of {totals['seeds']} seeds committed nothing")
    return missing


def measures(totals):
    for field in ("seeds", "seeds_on_wal", "steps", "deliveries", "twins"):
        print(f"measure: {field} {totals[field]} count")
    for kind, count in totals["struck"].items():
        if count:
            print(f"measure: struck_{kind} {count} count")
    for goal, count in totals["goals"].items():
        print(f"measure: {goal.replace(' ', '_').replace('-', '_')} {count} count")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--seeds", type=int, default=1_000_000, help="of all shapes together")
    parser.add_argument("--from", dest="first", default="1", help="first seed")
    parser.add_argument("--time", type=int, help="seconds: a slice instead of a campaign")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="processes")
    arguments = parser.parse_args()
    if not (ROOT / PROMTACT).exists():
        print(f"raft_seeds: {PROMTACT} is not built: make release")
        return 77
    parts = [(name, steps, strategy, store) for name in SHAPES for strategy in ("random", "swarm")
             for steps in (SHORT, LONG) for store in ("model", "wal")]
    totals = {}
    with tempfile.TemporaryDirectory(prefix="promtact-raft-seeds.") as folder:
        for name, steps, strategy, store in parts:
            share = 1 if store == "wal" else ON_WAL - 1  # of ON_WAL
            part = arguments.seeds * (19 if steps == SHORT else 1) // 20 // (2 * len(SHAPES)) + 1
            seconds = 2 * (arguments.time or 0) * share // (ON_WAL * len(parts))
            amount = (["--duration", f"{max(1, seconds)}s"] if arguments.time
                      else ["--seeds", str(part * share // ON_WAL + 1)])
            add(totals, sweep(Path(folder), name, steps, strategy, store,
                              [*amount, "--from", arguments.first, "--jobs", str(arguments.jobs)]))
            print(f"raft_seeds: {name} {strategy} {steps} {store}", file=sys.stderr, flush=True)
    measures(totals)
    missing = [] if arguments.time else too_little(totals)
    for what in missing:
        print(f"too little: {what}")
    print(f"{totals['seeds']} seeds, {totals['deliveries']} deliveries, "
          f"{totals['failures']} failures")
    return 1 if missing or totals["failures"] else 0


if __name__ == "__main__":
    sys.exit(main())
