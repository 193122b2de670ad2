# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares the verdicts of `gates watch` with the waits of a client, on the hosts of incidents.py.

Exits 1 if the watch passes a host whose client waited 1 s, names the cause on fewer than 8 in 10
of those hosts, or does not pass a healthy one. It also exits 1 if a host gives no result, or if
most disturbances cause no such wait. Needs root and an idle machine.
"""
import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Iterable

import servers
from clients import Client
from disturbances import Rig
from incidents import DISTURBED, HEALTHY, STRESS_NG, Incident
from machine import Host, Machine, Unsupported, eventually, isolate
from watching import Watch, replace_section

INCIDENTS = {incident.name: incident for incident in DISTURBED + HEALTHY}
STALL_SECONDS = 1
CALM_SECONDS = 0.75  # before and after the disturbance


@dataclass(frozen=True)
class Result:
    incident: Incident
    wait: float = 0  # the longest of any client while the watch ran, in seconds
    watched: Any = None  # None if the rig or the watch broke

    def stalled(self) -> bool:
        return self.wait >= STALL_SECONDS

    def verdict(self) -> str:
        return str(self.watched["verdict"]) if self.watched else "no result"

    def cause(self) -> str:
        if not self.watched or not self.watched["diagnoses"]:
            return ""
        first = self.watched["diagnoses"][0]
        if first["cause"] == "neighbour" and f" {self.incident.culprit}" not in first["summary"]:
            return "wrong neighbour"
        return str(first["cause"])

    def outcome(self) -> str:
        passed = self.verdict() == "pass"
        if not self.watched:
            return "**error**"
        if self.stalled() and passed:
            return "**false pass**"
        if not self.incident.cause:
            return "right" if passed else "**false alarm**"
        if passed:
            return "right"
        return "right" if self.cause() == self.incident.cause else "**wrong cause**"

    def row(self) -> str:
        one = self.incident
        name = one.name
        if one.source not in ("", STRESS_NG):
            name = f"[{name}](https://github.com/{one.source})"
        cells = [name, one.model + "; began before the watch" * one.early, one.cause or "healthy",
                 f"{self.wait:.2f} s", marked(f"{self.verdict()} {self.cause()}", self.outcome())]
        return f"| {' | '.join(cells)} |"


def marked(answer: str, outcome: str) -> str:
    """The watch's answer, followed by what is wrong with it."""
    return answer.strip() + ("" if outcome == "right" else f": {outcome}")


def observe(rig: Rig, clients: list[Client]) -> Result:
    """An early disturbance outlasts the watch, which sees neither its start nor its end."""
    incident = rig.incident
    if incident.early:
        rig.disturb()
        time.sleep(CALM_SECONDS)
    watch = Watch(rig.machine, rig.server.pid)
    begin = time.monotonic()
    if incident.early:
        time.sleep(incident.seconds)
    else:
        time.sleep(CALM_SECONDS)
        with rig.undo:
            rig.disturb()
            time.sleep(incident.seconds)
        time.sleep(CALM_SECONDS)
    end = time.monotonic()
    watch.process.terminate()
    watched = json.loads(watch.process.communicate(timeout=20)[0])
    return Result(incident, max((one.longest_wait(begin, end) for one in clients), default=0),
                  watched)


def keep_logs(machine: Machine, stem: Path) -> None:
    for file in machine.scratch.glob("watch.*"):
        shutil.copy(file, stem.with_suffix(file.suffix))


def try_host(incident: Incident, data: Path, options: argparse.Namespace) -> Result:
    stem = options.work / incident.name
    host = Host(disk=incident.disk, root=incident.server != "postgres")
    with Machine(host) as machine, ExitStack() as threads:
        machine.build(options.watcher or options.promtact, options.model_disk)
        machine.callback(keep_logs, machine, stem)
        rig = Rig(machine, incident, data, options.promtact, stem.with_suffix(".server.log"))
        stop = threading.Event()
        clients = [Client(servers.CONNECTIONS[incident.server], load, stop)
                   for load in incident.loads]
        try:
            for client in clients:
                client.start()
                threads.callback(client.join)
            if not eventually(lambda: all(client.answered for client in clients)):
                raise RuntimeError("a client got no answer before the disturbance")
            result = observe(rig, clients)
        finally:
            stop.set()
            rig.end()
    stem.with_suffix(".json").write_text(json.dumps(
        {"expected": incident.cause, "longest_wait_ms": round(result.wait * 1000),
         "answers": sum(len(one.answered) for one in clients), "watch": result.watched}, indent=1))
    return result


def defer_interrupts() -> None:
    """They take effect between hosts, so that none cuts short the thawing of a file system."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: os.kill(os.getpid(), signal.SIGINT))


def try_hosts(options: argparse.Namespace, store: Path) -> list[Result]:
    results = []
    for name in options.only or INCIDENTS:
        incident = INCIDENTS[name]
        data = store / incident.server
        if not data.exists():
            servers.make_data(incident.server, data, options.promtact, options.model_disk)
        began = time.monotonic()
        try:
            results.append(try_host(incident, data, options))
        except (RuntimeError, OSError, ValueError, subprocess.SubprocessError) as error:
            print(f"{name}: {error!r}", file=sys.stderr)
            results.append(Result(incident))
        if signal.SIGINT in signal.sigpending():
            sys.exit(128 + signal.SIGINT)
        print(results[-1].row(), f"{time.monotonic() - began:.0f} s", flush=True)
    return results


def score(results: list[Result]) -> tuple[bool, str]:
    stalled = [one for one in results if one.stalled()]
    healthy = [one for one in results if not one.incident.cause]
    passed = sum(one.verdict() == "pass" for one in stalled)
    named = sum(one.verdict() != "pass" and one.cause() == one.incident.cause for one in stalled)
    refused = sum(one.verdict() != "pass" for one in healthy)
    mild = sum(bool(one.incident.cause and one.watched) and not one.stalled() for one in results)
    broken = sum(not one.watched for one in results)
    text = (f"A client waited {STALL_SECONDS} s or more on {len(stalled)} hosts. The watch passed "
            f"{passed} of them, and named the cause on {named}.\n"
            f"Healthy hosts that did not pass: {refused} of {len(healthy)}. "
            f"Disturbed hosts without such a wait: {mild}. Hosts without a result: {broken}.")
    vacuous = mild > len(stalled)
    return not (passed or refused or broken or vacuous) and named * 10 >= len(stalled) * 8, text


def describe_machine() -> str:
    return (f"Linux {os.uname().release.split('-')[0]}, {os.cpu_count()} CPUs, load average "
            f"{os.getloadavg()[0]:.1f} at the start.")


def parse_options(description: str, hosts: Iterable[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("promtact", type=lambda name: Path(name).absolute(),
                        help="runs as promtactd, and by default as the watch")
    parser.add_argument("model_disk", type=Path)
    parser.add_argument("--watcher", type=Path, help="the binary whose watch to score")
    parser.add_argument("--only", nargs="+", choices=hosts, metavar="HOST")
    parser.add_argument("--work", type=Path, default=Path("build/watched-hosts"),
                        help="keeps each host's JSON and logs")
    parser.add_argument("--page", type=Path, help="the page whose table to replace")
    return parser.parse_args()


def main() -> int:
    options = parse_options(__doc__, INCIDENTS)
    isolate()
    if not all(map(shutil.which, ("etcd", str(servers.POSTGRES / "initdb"), "redis-server",
                                  "stress-ng", "strace", "mkfs.xfs", "mkfs.btrfs"))):
        raise Unsupported("needs the packages etcd-server, postgresql, redis-server, stress-ng, "
                          "strace, xfsprogs and btrfs-progs")
    defer_interrupts()
    options.work.mkdir(parents=True, exist_ok=True)
    setup = describe_machine()
    print(setup, flush=True)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as store:
        results = try_hosts(options, Path(store))
    good, text = score(results)
    print(text)
    if options.page:
        head = [text, setup, "", "| Host | Model | Expected | Longest wait | `watch` |",
                "|---|---|---|---|---|"]
        replace_section(options.page, "test-watch", "\n".join(head + [r.row() for r in results]))
    return 0 if good else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unsupported as missing:
        print(missing)
        sys.exit(77)
