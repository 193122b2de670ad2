#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Counts the elections of a bank with 256 MiB of state while each member takes 10 snapshots.

One client sends small transfers and records the longest gap between two replies. Another sends
transfers padded to 1 MiB, so that the log grows until the servers start snapshots by themselves.
It also prints each member's peak resident memory, as a multiple of the state.
Exits 1 if the term changed or the accounts in use lost their total.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

ACCOUNTS = 1 << 25  # of 8 bytes each
SNAPSHOTS = 10


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, text=True, stdout=subprocess.PIPE).stdout


def send_small_transfers(client: Path, address: str, stop: threading.Event,
                         waits: list[float]) -> None:
    with subprocess.Popen([client, address], text=True, bufsize=1, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        assert process.stdin and process.stdout
        last = time.monotonic()
        while not stop.is_set():
            payer = len(waits) % 2
            print(json.dumps({"f": "transfer", "from": payer, "to": 1 - payer, "amount": 1}),
                  file=process.stdin)
            if json.loads(process.stdout.readline())["type"] in ("ok", "mismatch"):
                waits.append(time.monotonic() - last)
                last += waits[-1]


def peak_memory(cluster: Path) -> list[float]:
    peaks = []
    for file in sorted(cluster.glob("*.pid")):
        status = Path("/proc", file.read_text().split()[0], "status").read_text()
        peaks.append(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) * 1024 / (8 * ACCOUNTS))
    return peaks


def measure(promtact: Path, project: Path, cluster: Path) -> int:
    ctl: list[str | Path] = [promtact, "ctl", "-c", cluster / "cluster.json", "--timeout", "60s"]
    # In steps, because one command that fills 256 MiB would itself hold up the Raft thread.
    for accounts in range(ACCOUNTS // 32, ACCOUNTS + 1, ACCOUNTS // 32):
        run(*ctl, "command", f"open {accounts} 100")
    padded = cluster / "padded"
    padded.write_text("transfer 2 2 1".ljust(1 << 20))
    before = json.loads(run(*ctl, "status", "--json"))
    leader = next(node for node in before["nodes"] if node["id"] == before["leader"])

    def snapshots() -> int:
        return min(log.read_text().count("snapshot written") for log in cluster.glob("*.log"))

    stop = threading.Event()
    waits: list[float] = []
    small = threading.Thread(target=send_small_transfers, args=(
        project / "build/bank-chaos-client", leader["address"], stop, waits))
    began, wanted = time.monotonic(), snapshots() + SNAPSHOTS
    small.start()
    try:
        while snapshots() < wanted:
            run(*ctl, "command", "--value-file", padded)
    finally:
        stop.set()
        small.join()
    term = max(node["term"] for node in json.loads(run(*ctl, "status", "--json"))["nodes"])
    total = sum(map(int, run(*ctl, "query", "balances").split(",")))
    print(f"{SNAPSHOTS} snapshots on each member in {time.monotonic() - began:.0f} s; "
          f"{term - leader['term']} elections; {len(waits)} small transfers, "
          f"longest gap {max(waits) * 1000:.0f} ms")
    print("peak memory:", ", ".join(f"{peak:.1f}" for peak in peak_memory(cluster)), "states")
    return int(term != leader["term"] or total != 100 * 1000)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("project", type=Path, help="a built project named bank, from the template")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="promtact-bank-", dir="/var/tmp") as directory:
        cluster = Path(directory) / "cluster"
        run(arguments.promtact, "cluster", "up", "--directory", cluster,
            "--program", arguments.project / "build/bank")
        try:
            return measure(arguments.promtact, arguments.project, cluster)
        finally:
            run(arguments.promtact, "cluster", "down", "--directory", cluster)


if __name__ == "__main__":
    sys.exit(main())
