# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares the default verdict of `promtact gates --host-only` with real etcd on modelled hosts.

Exits 1 if a host that harms etcd is qualified, or a healthy one is not. Run it on an idle machine.
"""
import argparse
import json
import os
import secrets
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any, Iterator

import etcd
from hosts import HEALTHY, REPORTED
from machine import PEER_ADDRESS, Host, Machine, Unsupported, isolate, run

HOSTS = {host.name: host for host in HEALTHY + REPORTED}
MISS = "**miss**"
MARK = "<!-- The table is written by `make test-hosts`. -->\n"


@contextmanager
def built(host: Host, options: argparse.Namespace) -> Iterator[Machine]:
    with Machine(host) as machine:
        machine.build(options.promtact, options.model_disk)
        yield machine


def qualify(machine: Machine) -> dict[str, Any]:
    flags = ["--host-only"]
    if machine.host.peer:
        listener = machine.start(machine.promtact, "gates", "listen", "--address", PEER_ADDRESS,
                                 stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert listener.stdout
        listener.stdout.readline()
        flags += ["--peer", PEER_ADDRESS]
    began = time.monotonic()
    answer = machine.gates(*flags)
    return {"seconds": round(time.monotonic() - began), "verdict": answer["verdict"],
            "gates": answer["gates"], "load": round(os.getloadavg()[0])}


def try_host(host: Host, options: argparse.Namespace) -> dict[str, Any]:
    """Each run of the gates and the cluster gets a new machine, with its burst credit unused."""
    with built(host, options) as machine:
        machine.hold_a_file()
        machine.impair()
        beside_holder = qualify(machine)
    with built(host, options) as machine:
        machine.impair()
        result = qualify(machine) | {"beside_holder": beside_holder}
        if not etcd.starts_empty(machine):
            return result | asdict(etcd.Outcome("cannot start"))
    with built(host, options) as machine:
        etcd.restore(machine, options.work / "database")
        machine.impair()
        return result | asdict(etcd.run_cluster(machine))


def agreement(host: Host, qualified: bool, stable: bool) -> str:
    if qualified == stable and (stable or host.report):
        return "agree"
    return "stricter" if host.report and stable else MISS


def verdict_cells(host: Host, verdict: dict[str, Any], stable: bool) -> list[str]:
    causes = [f"{check['title']} {check['value']}".strip() for check in verdict["checks"]
              if check["result"] in ("fail", "unknown")]
    answer = "qualified" if verdict["qualified"] else f"{verdict['answer']}: {'; '.join(causes)}"
    outcome = agreement(host, verdict["qualified"], stable)
    return [answer, "undecided" if verdict["answer"] == "unknown" and outcome != MISS else outcome]


def table_row(host: Host, result: dict[str, Any]) -> list[str]:
    name = f"[{host.name}](https://github.com/{host.report})" if host.report else host.name
    row = [name, host.model, result["result"], f"{result['writes']}, {result['snapshots']}"]
    runs = result, result["beside_holder"]
    for one in runs:
        row += verdict_cells(host, one["verdict"], result["result"] == "stable")
    return row + [", ".join(f"{one['seconds']} s" for one in runs),
                  ", ".join(str(one["load"]) for one in runs)]


def write_table(page: Path, work: Path) -> None:
    rows = [["Host", "Model", "etcd", "Writes, snapshots", "Verdict alone", "Outcome",
             "Verdict beside a locked file", "Outcome", "Gates took", "Load average"], ["---"] * 10]
    for name, host in HOSTS.items():
        file = work / f"{name}.json"
        rows.append(table_row(host, json.loads(file.read_text())) if file.exists()
                    else [name, host.model, "not run", *[""] * 7])
    before, _, after = page.read_text().split(MARK)
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    page.write_text(MARK.join([before, f"\n{table}\n", after]))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("model_disk", type=Path)
    parser.add_argument("hosts", nargs="*", help="default: all of " + ", ".join(HOSTS))
    parser.add_argument("--work", type=Path, default=Path("build/etcd-hosts"),
                        help="keeps etcd's database and each host's newest result")
    parser.add_argument("--page", type=Path, help="the page whose table to replace")
    options = parser.parse_args()
    if unknown := set(options.hosts) - set(HOSTS):
        parser.error(f"unknown host {min(unknown)}; there are {', '.join(HOSTS)}")
    isolate()
    if not all(map(shutil.which, ("etcd", "etcdctl", "mkfs.xfs"))):
        raise Unsupported("needs the packages etcd-server, etcd-client and xfsprogs")
    os.environ["PROMTACT_TOKEN"] = secrets.token_hex(16)
    print(run("etcd", "--version").splitlines()[0])
    options.work.mkdir(parents=True, exist_ok=True)
    if not (options.work / "database").exists():
        with built(Host(disk=None), options) as machine:
            etcd.make_database(machine, options.work / "database")
    misses = 0
    for name in options.hosts or HOSTS:
        result = try_host(HOSTS[name], options)
        (options.work / f"{name}.json").write_text(json.dumps(result, indent=1))
        row = table_row(HOSTS[name], result)
        print(name, *row[2:], sep=" | ", flush=True)
        misses += row.count(MISS)
    if options.page:
        write_table(options.page, options.work)
    return 1 if misses else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unsupported as missing:
        print(missing)
        sys.exit(77)
