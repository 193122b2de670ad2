# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Prints the scenario of a generated subject."""

import argparse
import json
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from planted_bug import Planted, draw

Json = dict[str, Any]
ROOT = Path(__file__).resolve().parents[3]
SERVER = ROOT / "build/dev/verification/chaos/subjects/chaos_subject"
MARKER_FILE = "bug-showed"
SYNCED_AT = {"append": "wal/*.log", "vote": "vote.tmp", "snapshot_write": "snap/state.tmp",
             "snapshot_receive": "snap/received.tmp", "snapshot_rename": "snap",
             "log_switch": "wal"}
START, MARGIN_MS = 10, 400


def twin(bug: Planted) -> Planted:
    return replace(bug, symptom="none")


def scenario(bug: Planted, server: Path) -> Json:
    """The same for every bug, except for the server's last argument."""
    return {
        "name": "generated subject", "seed": "1", "nodes": 3, "tick": "100ms", "steps": 30,
        "cluster": {
            "command": [str(server), "server", "{peers}", "{id}", "{data}",
                        f"{{config}}/{MARKER_FILE}", json.dumps(asdict(bug))],
            "ready": {"port": 7001, "timeout": "8s"},
            "disk": {"size": "320MiB"},
            "survives": ["slow", "stall", "eio", "full", "clock"],
            "client": {"command": [str(server), "client", "{address}"], "timeout": "300ms",
                       "rate": 10, "status": True, "freshKeys": True}},
        "workload": {"clients": 3, "keys": 4}}


def injection(fault: str, least_ms: int, victim: str, peer: str) -> Json:
    if fault in ("clock_forward", "clock_back"):
        sign = "+" if fault == "clock_forward" else "-"
        return {"type": "clock", "nodes": victim, "jump": f"{sign}{least_ms + MARGIN_MS}ms"}
    faults: dict[str, Json] = {
        "isolation": {"type": "isolate", "nodes": victim},
        "peer_loss": {"type": "split", "a": victim, "b": peer},
        "partial_partition": {"type": "split", "a": victim, "b": peer},
        "one_way": {"type": "link", "from": victim, "to": "others"},
        "latency": {"type": "delay", "from": victim, "to": "others", "base": "65ms"},
        "reset": {"type": "reset", "from": victim, "to": "others", "probability": 1_000_000},
        "slow_disk": {"type": "pause", "nodes": victim},
        "disk_error": {"type": "disk", "nodes": victim, "fault": "eio"}}
    return faults.get(fault, {"type": fault, "nodes": victim}) | {
        "for": f"{least_ms + MARGIN_MS}ms"}


def preparation(moment: str) -> list[Json]:
    if moment in ("elected", "vote"):
        return [{"type": "pause", "nodes": "leader", "start": START, "for": "450ms"}]
    if moment == "restarted":
        return [{"type": "restart", "nodes": "follower", "start": START}]
    if moment in ("installed", "snapshot_receive"):
        return [{"type": "crash", "nodes": "follower", "start": START, "for": "3s"}]
    if moment == "idle":
        return [{"type": "quiet", "start": START, "for": "1500ms"}]
    return []


def trigger(bug: Planted, role: str) -> Json | None:
    on_disk = bug.fault in ("slow_disk", "disk_error")
    if on_disk or bug.moment in SYNCED_AT:
        return {"event": "fsync", "match": SYNCED_AT.get(bug.moment, SYNCED_AT["append"]),
                "at": "before" if on_disk else "after",
                "nodes": "all" if preparation(bug.moment) else role}
    line = {"elected": f"became {role}", "restarted": "serving from",
            "installed": "installed a snapshot"}.get(bug.moment)
    return {"event": "log", "match": line, "delay": "100ms", "nodes": "all"} if line else None


def witness(bug: Planted) -> Json:
    """Merged over the scenario, it shows the bug."""
    role, peer = ("leader", "follower") if bug.role == "leader" else ("follower", "leader")
    event = trigger(bug, role)
    first = injection(bug.fault, bug.least_ms, "source" if event else role, peer)
    first |= {"name": "first"} | ({"start": START, "on": event} if event else {"start": START + 8})
    faults = [*preparation(bug.moment), first]
    if bug.second != "none":
        after = {"event": "end" if "for" in first else "begin", "of": "first", "delay": "700ms"}
        faults.append(injection(bug.second, bug.second_least_ms, "source", peer) | {"on": after})
    return {"steps": 75, "faults": faults}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("--twin", action="store_true", help="without the bug")
    parser.add_argument("--witness", action="store_true", help="with the faults that show the bug")
    parser.add_argument("--server", type=Path, default=SERVER, help="the program chaos_subject")
    options = parser.parse_args()
    bug = draw(options.seed)
    plain = scenario(twin(bug) if options.twin else bug, options.server.resolve())
    print(json.dumps(plain | (witness(bug) if options.witness else {}), indent=2))


if __name__ == "__main__":
    main()
