# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares `gates watch --probe` and its alerts in Prometheus with the waits of a client.

Exits 1 unless every case of watch_workloads.py is right. Needs root and an idle machine.
"""
import argparse
import http.client
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

import servers
from clients import Client, Load
from disturbances import Rig
from incidents import Incident
from machine import Disk, Host, Machine, Unsupported, eventually, isolate, run
from watch_campaign import defer_interrupts, describe_machine, keep_logs, marked, parse_options
from watch_workloads import CASES, Case, Operator, probe_of
from watching import Watch, replace_section

RULES = Path(__file__).resolve().parents[3] / "examples/watch/alerts.yml"
METRICS, PROMETHEUS = "127.0.0.1:9420", "127.0.0.1:9090"  # in our own network namespace
DISK = Disk(size_mib=1024, flush_us=500, mb_per_s=125)
PROMPT_SECONDS, STALLED_SECONDS = 0.25, 2
MAINTENANCE_SECONDS, REST_SECONDS = 60, 3


@dataclass(frozen=True)
class Result:
    case: Case
    wait: float = 0  # the client's longest, in seconds
    watched: Any = None  # None if the rig or the watch broke
    critical: tuple[str, ...] = ()  # the alerts that fired

    def passed(self) -> bool:
        return bool(self.watched["verdict"] == "pass")

    def doing(self) -> str:
        hangs = " ".join(wait for wait, count in self.watched["hangs"].items() if count)
        return hangs or "".join(one["server"] for one in self.watched["probe"]["longest"][:1])

    def outcome(self) -> str:
        if not self.watched or (self.case.doing and self.wait < STALLED_SECONDS):
            return "**error**"
        if self.wait < PROMPT_SECONDS and (self.critical or not self.passed()):
            return "**false alarm**"
        if self.wait >= STALLED_SECONDS and self.passed():
            return "**false pass**"
        if self.passed() == bool(self.critical):
            return "**wrong alert**"
        return "right" if self.case.doing in ("", self.doing()) else "**wrong cause**"

    def row(self) -> str:
        seen = ["", "", marked("no result", self.outcome()), ""]
        if self.watched:
            seen = [f"{self.wait:.2f} s", str(self.watched["stalls"]),
                    marked(f"{self.watched['verdict']} {self.doing()}", self.outcome()),
                    ", ".join(self.critical) or "none"]
        return f"| {' | '.join([self.case.name, self.case.model, *seen])} |"


def start_prometheus(machine: Machine) -> None:
    config = machine.scratch / "prometheus.yml"
    config.write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(RULES)],
        "scrape_configs": [{"job_name": "promtact-watch",
                            "static_configs": [{"targets": [METRICS]}]}]}))
    machine.start("prometheus", "--config.file", config, "--web.listen-address", PROMETHEUS,
                  "--storage.tsdb.path", machine.scratch / "series", "--log.level=error",
                  preexec_fn=os.setpgrp)


def query(expression: str) -> Any:
    with closing(http.client.HTTPConnection(PROMETHEUS, timeout=30)) as connection:
        connection.request("GET", f"/api/v1/query?query={quote(expression)}")
        return json.load(connection.getresponse())["data"]["result"]


def await_scrape() -> None:
    now = time.time()

    def scraped() -> bool:
        with suppress(OSError, ValueError):  # it is still starting
            return bool(query(f"timestamp(promtact_watch_probe_up) > {now}"))
        return False

    if not eventually(scraped):
        raise RuntimeError("Prometheus did not scrape the watch")


def observe(case: Case, operator: Operator, client: Client) -> Result:
    rig = operator.rig
    probe = case.probe or probe_of(rig.incident.server, operator.promtact)
    watch = Watch(rig.machine, rig.server.pid, "--probe", probe, address=METRICS)
    begin = time.monotonic()
    await_scrape()
    until = time.monotonic() + (0 if case.doing else MAINTENANCE_SECONDS)
    case.work(operator)
    while time.monotonic() + REST_SECONDS < until:
        time.sleep(REST_SECONDS)
        case.work(operator)
    time.sleep(max(0.5, until - time.monotonic()))
    await_scrape()
    await_scrape()  # the rules were evaluated between the two
    fired = query('last_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])')
    wait = client.longest_wait(begin, time.monotonic())
    return Result(case, wait, watch.stop(),
                  tuple(sorted({one["metric"]["alertname"] for one in fired})))


def try_case(case: Case, store: Path, options: argparse.Namespace) -> Result:
    incident = Incident(case.name, case.model, disk=DISK, flags=case.flags)
    stem, data = options.work / case.name, store / incident.server
    if not data.exists():
        servers.make_data(incident.server, data, options.promtact, options.model_disk)
    with Machine(Host(disk=DISK, root=incident.server != "postgres")) as machine:
        machine.build(options.watcher or options.promtact, options.model_disk)
        machine.callback(keep_logs, machine, stem)
        start_prometheus(machine)
        rig = Rig(machine, incident, data, options.promtact, stem.with_suffix(".server.log"))
        operator = Operator(rig, options.promtact)
        if not case.doing:
            operator.fill()
        run("sync", "-f", machine.data)
        rig.disturb()  # only starts the disk's limit
        client = Client(servers.CONNECTIONS[incident.server], Load(), threading.Event())
        client.start()
        try:
            if not eventually(lambda: client.answered):
                raise RuntimeError("the client got no answer")
            result = observe(case, operator, client)
        finally:
            client.stop.set()
            rig.end()
            client.join()
    stem.with_suffix(".json").write_text(json.dumps(
        {"longest_wait_ms": round(result.wait * 1000), "answers": len(client.answered),
         "critical": result.critical, "watch": result.watched}, indent=1))
    return result


def score(results: list[Result]) -> tuple[bool, str]:
    prompt = [one for one in results if one.watched and one.wait < PROMPT_SECONDS]
    stalled = [one for one in results if one.wait >= STALLED_SECONDS]
    right = sum(one.outcome() == "right" for one in results)
    return right == len(results), (
        f"Of {len(results)} runs, {right} were right. The client stayed under 250 ms in "
        f"{len(prompt)}, of which {sum(bool(one.critical) for one in prompt)} had a critical "
        f"alert.\nIt waited {STALLED_SECONDS} s or more in {len(stalled)}, of which the watch "
        f"passed {sum(one.passed() for one in stalled)}.")


def main() -> int:
    cases = {case.name: case for case in CASES}
    options = parse_options(__doc__, cases)
    isolate()
    if not all(map(shutil.which, ("etcd", "etcdctl", str(servers.POSTGRES / "initdb"),
                                  "redis-server", "prometheus"))):
        raise Unsupported("needs the packages etcd-server, etcd-client, postgresql, redis-server "
                          "and prometheus")
    os.environ["NO_PROXY"] = "*"
    defer_interrupts()
    options.work.mkdir(parents=True, exist_ok=True)
    setup = describe_machine()
    results = []
    with tempfile.TemporaryDirectory(dir="/dev/shm") as store:
        for name in options.only or cases:
            began = time.monotonic()
            try:
                results.append(try_case(cases[name], Path(store), options))
            except (RuntimeError, OSError, ValueError, subprocess.SubprocessError) as error:
                print(f"{name}: {error!r}", file=sys.stderr)
                results.append(Result(cases[name]))
            if signal.SIGINT in signal.sigpending():
                return 128 + signal.SIGINT
            print(results[-1].row(), f"{time.monotonic() - began:.0f} s", flush=True)
    good, text = score(results)
    print(text, setup, sep="\n")
    if options.page:
        head = [text, setup, "",
                "| Run | Work | Longest wait | Stalls | `watch` | Critical alerts |",
                "|---|---|---|---|---|---|"]
        replace_section(options.page, "test-watch PART=probed",
                        "\n".join(head + [one.row() for one in results]))
    return 0 if good else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unsupported as missing:
        print(missing)
        sys.exit(77)
