# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Measures what `gates watch` costs a saturated etcd. Exits 1 above 2 % or 50 MiB.

Each round has one window with the watch and one without, in alternating order.
"""
import argparse
import ctypes
import json
import math
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

import etcd
from machine import Host, Machine, Unsupported, eventually, isolate, run
from watching import Watch, replace_section

WINDOW_SECONDS = 1.0
SETTLE_SECONDS = 0.2
STATISTICS_SECONDS = 5


def start_load(machine: Machine) -> None:
    put = b"\x0a\x03key\x12\x40" + bytes(64)  # etcdserverpb.PutRequest
    body = machine.scratch / "put"
    body.write_bytes(len(put).to_bytes(5, "big") + put)
    machine.start("h2load", "-D", "1h", "-c", 4, "-m", 16, "-d", body, "-H", "te: trailers", "-H",
                  "content-type: application/grpc", f"{etcd.TESTED.url()}/etcdserverpb.KV/Put",
                  stdout=subprocess.DEVNULL)


def puts_per_second() -> float:
    readings = []
    for rest in (SETTLE_SECONDS, WINDOW_SECONDS):
        time.sleep(rest)
        readings.append((int(etcd.TESTED.status()["header"]["revision"]), time.monotonic()))
    (before, began), (after, ended) = readings
    if after == before:
        raise RuntimeError("etcd took no write")
    return (after - before) / (ended - began)


def own_cpu_ns(watch: Watch) -> int:
    return int(Path(f"/proc/{watch.process.pid}/schedstat").read_text().split()[0])


def kernel_statistics(machine: Machine, pid: int) -> str:
    """Taken after the rounds, because the kernel reads its clock twice more for each run."""
    watch = Watch(machine, pid)
    ours = set(map(int, re.findall(r"prog_id:\s+(\d+)", watch.descriptors())))
    switch = ctypes.CDLL("libbpf.so.1").bpf_enable_stats(0)  # until it is closed
    if switch < 0:
        raise Unsupported(f"needs BPF statistics: {os.strerror(-switch)}")
    before = own_cpu_ns(watch)
    time.sleep(STATISTICS_SECONDS)
    os.close(switch)
    own_ns = own_cpu_ns(watch) - before
    programs = [one for one in json.loads(run("bpftool", "-j", "prog"))
                if one["id"] in ours and one.get("run_cnt", 0) >= STATISTICS_SECONDS]
    watch.stop()

    def share(ns: int) -> str:
        return f"{ns / 1e7 / STATISTICS_SECONDS / (os.cpu_count() or 1):.2f} %"

    rows = [f"| `{one['name']}` | {one['run_cnt'] // STATISTICS_SECONDS:,} | "
            f"{one['run_time_ns'] // one['run_cnt']:,} ns | {share(one['run_time_ns'])} |"
            for one in sorted(programs, key=lambda one: -one["run_time_ns"])]
    total = sum(one["run_time_ns"] for one in programs)
    return "\n".join([f"By the kernel's statistics, the BPF programs took {share(total)} of all "
                      f"CPU time, and the watch's process took {share(own_ns)}.", "",
                      "| Program | Runs per second | Each | CPU time |", "|---|---|---|---|",
                      *rows])


def measure(machine: Machine, rounds: int) -> tuple[str, bool]:
    command = [*etcd.TESTED.command(machine.data, [etcd.TESTED]), "--snapshot-count=100000"]
    server = machine.start(*machine.inside(*command), stderr=subprocess.DEVNULL)
    if not eventually(lambda: etcd.TESTED.put(1)):
        raise RuntimeError("etcd did not start")
    start_load(machine)
    puts_per_second()
    alone, watched, syncs, peak = [], [], [], 0.0
    for number in range(rounds):
        for with_watch in (number % 2 == 0, number % 2 == 1):
            if not with_watch:
                alone.append(puts_per_second())
                continue
            watch = Watch(machine, server.pid)
            watched.append(puts_per_second())
            peak = max(peak, watch.peak_mib())
            seen = watch.stop()
            syncs.append(seen["syncs"]["fdatasync"]["count"] * 1e9 / seen["watched_ns"])
        print(f"round {number + 1}: {alone[-1]:.0f} alone, {watched[-1]:.0f} watched", flush=True)
    ratios = [one / other for one, other in zip(watched, alone)]
    cost = 100 * (1 - statistics.geometric_mean(ratios))
    error = 200 * statistics.stdev(ratios) / math.sqrt(rounds)
    text = (f"The watch cost etcd {cost:.1f} % ± {error:.1f} % (2 standard errors) of "
            f"{statistics.mean(alone):,.0f} writes/s, at {statistics.mean(syncs):,.0f} syncs/s on "
            f"{os.cpu_count()} CPUs.\nIt used at most {peak:.0f} MiB, with its kernel maps. "
            "Each round's throughput, in percent of that without it:\n\n")
    rows = (" ".join(f"{100 * one:.0f}" for one in ratios[at:at + 25])
            for at in range(0, rounds, 25))
    text += "\n".join(["```text", *rows, "```", "", kernel_statistics(machine, server.pid)])
    return text, cost <= 2 and peak <= 50


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--page", type=Path, help="the page whose figures to replace")
    options = parser.parse_args()
    if options.rounds < 2:
        parser.error("--rounds must be at least 2")
    isolate()
    if not all(map(shutil.which, ("etcd", "h2load"))):
        raise Unsupported("needs the packages etcd-server and nghttp2-client")
    with Machine(Host(disk=None)) as machine:
        machine.build(options.promtact, Path())
        text, met = measure(machine, options.rounds)
    print(text)
    if options.page:
        replace_section(options.page, "bench-watch", text)
    return 0 if met else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Unsupported as missing:
        print(missing)
        sys.exit(77)
