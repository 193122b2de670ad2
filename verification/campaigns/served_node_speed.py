# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares builds in messages per CPU second under `promtact chaos`. It needs root.

Each of 3 nodes starts with some tokens, and passes on each one that it gets. The CPU time is that
of the runner and all its processes, over the same seconds in which the messages are counted.
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import tempfile
import time
from pathlib import Path

NODES = 3
SECONDS = 3


def cpu_seconds(pid: int) -> float:
    """Of the process and its descendants that still run."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    children = " ".join(one.read_text() for one in Path(f"/proc/{pid}").glob("task/*/children"))
    return ((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
            + sum(cpu_seconds(int(child)) for child in children.split()))


def received(out: Path) -> list[int]:
    counts = (re.findall(r"received (\d+)\n", log.read_text()) for log in out.glob("logs/node-*"))
    return [int(each[-1]) for each in counts if each]


def measure(build: str, tokens: int, folder: Path) -> str:
    promtact, ring = shlex.split(build)
    scenario, out = folder / "ring.json", folder / "out"
    scenario.write_text(json.dumps(
        {"seed": 1, "nodes": NODES, "steps": 40 * (SECONDS + 2), "settings": {"tokens": tokens}}))
    command = [promtact, "chaos", "-c", str(scenario), "--yes-really", "--out", str(out),
               "--", ring]
    with subprocess.Popen(command, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as run:
        while run.poll() is None and len(received(out)) < NODES:
            time.sleep(0.1)
        if run.poll() is None:
            time.sleep(0.5)
            messages, seconds = sum(received(out)), cpu_seconds(run.pid)
            time.sleep(SECONDS)
            messages, seconds = sum(received(out)) - messages, cpu_seconds(run.pid) - seconds
        output = run.communicate()[0]
    if run.returncode != 0:
        raise SystemExit(f"{build} exited with {run.returncode}:\n{output}")
    return f"{messages} messages in {seconds:.2f} s of CPU time, {messages / seconds:.0f} per s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("builds", nargs="+", help="each is 'PROMTACT SIM_RING_NODE'")
    parser.add_argument("--tokens", type=int, nargs="+", default=[1, 16, 256], help="of each node")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    for number in range(1, options.rounds + 1):
        for tokens in options.tokens:
            for build in options.builds if number % 2 else reversed(options.builds):
                with tempfile.TemporaryDirectory() as folder:
                    print(f"round {number}, load {os.getloadavg()[0]:.1f}, {tokens} tokens, "
                          f"{build}: {measure(build, tokens, Path(folder))}", flush=True)


if __name__ == "__main__":
    main()
