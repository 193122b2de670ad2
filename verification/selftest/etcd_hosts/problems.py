# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Draws hosts that have one problem or none, and applies the problem. Knows no diagnosis rule."""
import math
import os
import random
import signal
import subprocess
from dataclasses import dataclass, replace
from typing import Optional

from machine import Disk, Host, Machine, Outage

FILESYSTEMS = ("ext4", "xfs", "btrfs")
NEIGHBOUR = "dd"


@dataclass(frozen=True)
class Kind:
    cause: Optional[str]  # of the right diagnosis
    model: str
    low: int = 1
    high: int = 1


KINDS = {
    "none": Kind(None, "healthy, {} µs flushes", 100, 800),
    "slow_flush": Kind("device", "{} ms flushes", 12, 80),
    "few_iops": Kind("device", "a disk of {} IOPS", 25, 90),
    "disk_stall": Kind("device", "the disk stops for {} ms", 300, 1200),
    "buffered_writer": Kind("neighbour", "a buffered writer, {} MB/s disk", 60, 400),
    "direct_writer": Kind("neighbour", "an O_DIRECT writer, {} MB/s disk", 60, 400),
    "reader": Kind("neighbour", "a reader, {} MB/s disk", 60, 400),
    "iops_limit": Kind("throttle", "cgroup limit of {} IOPS", 30, 300),
    "byte_limit": Kind("throttle", "cgroup limit of {} kB/s", 200, 1500),
    "freeze": Kind("filesystem", "fsfreeze for {} ms", 300, 1200),
    "discard": Kind("filesystem", "discards take {} ms per MiB", 80, 300),
    "busy_cpu": Kind("cpu", "{} busy processes on its CPU", 2, 8),
    "cpu_quota": Kind("cpu", "quota of {} % of a CPU", 2, 10),
    "pause": Kind("pause", "the cgroup is frozen for {} ms", 300, 1200),
}


@dataclass(frozen=True)
class Problem:
    kind: str
    strength: int
    filesystem: str = "ext4"

    def host(self, size_mib: int) -> Host:
        disk, n = Disk(self.filesystem, size_mib), self.strength
        seconds = n / 1000, n / 1000 + 1.2
        if KINDS[self.kind].cause == "neighbour":
            return Host(disk=replace(disk, mb_per_s=n))
        return {
            "none": Host(disk=replace(disk, flush_us=n)),
            "slow_flush": Host(disk=replace(disk, flush_us=n * 1000)),
            "few_iops": Host(disk=replace(disk, iops=n)),
            "discard": Host(disk=replace(disk, discard_us_per_mib=n * 1000)),
            "disk_stall": Host(disk=disk, outage=Outage("disk", *seconds)),
            "freeze": Host(disk=disk, outage=Outage("filesystem", *seconds)),
            "pause": Host(disk=disk, outage=Outage("host", *seconds)),
            "cpu_quota": Host(disk=disk, cpu_percent=n),
        }.get(self.kind, Host(disk=disk))

    def confine(self, machine: Machine) -> None:
        """What must be in place before the server starts."""
        if self.kind == "iops_limit":
            machine.limit_io("iops", self.strength)
        elif self.kind == "byte_limit":
            machine.limit_io("bps", self.strength * 1000)
        elif self.kind == "busy_cpu":
            machine.wrapper = [*one_cpu(), "nice", "-n", 10]
        elif self.kind == "reader":
            (machine.data / "other").write_bytes(bytes(32 << 20))

    def apply(self, machine: Machine) -> None:
        machine.impair()
        dd = f"{NEIGHBOUR} status=none"
        write = f"{dd} if=/dev/zero of=other"
        script = {
            "buffered_writer": f"{write} bs=1M count=32 conv=fsync,notrunc",
            "direct_writer": f"{write} bs=8M count=4 oflag=direct conv=notrunc",
            "reader": f"{dd} if=other of=/dev/null bs=8M iflag=direct",
            "discard": f"{dd} if=/dev/urandom of=other bs=1M count=4 conv=fsync;"
                       "rm other; sync -f .; sleep 1",
        }.get(self.kind)
        if script:
            forever(machine, script)
        for _ in range(self.strength if self.kind == "busy_cpu" else 0):
            forever(machine, ":", *one_cpu())


def one_cpu() -> list[object]:
    return ["taskset", "-c", max(os.sched_getaffinity(0))]


def forever(machine: Machine, script: str, *wrapper: object) -> None:
    loop = machine.start(*wrapper, "setpriv", "--pdeathsig", "KILL", "sh", "-c",
                         f"while :; do {script}; done", cwd=machine.data, preexec_fn=os.setpgrp,
                         stdin=subprocess.DEVNULL)
    machine.callback(os.killpg, loop.pid, signal.SIGKILL)


def draw(seed: int, count: int) -> list[Problem]:
    """Deals from shuffled decks, so that 30 hosts have each kind twice and 4 are healthy."""
    choice = random.Random(seed)
    deck = [*KINDS, "none"]
    kinds: list[str] = []
    while len(kinds) < count:
        kinds += choice.sample(deck, len(deck))

    def strength(kind: Kind) -> int:
        return round(math.exp(choice.uniform(math.log(kind.low), math.log(kind.high))))

    return [Problem(name, strength(KINDS[name]), FILESYSTEMS[at % 3])
            for at, name in enumerate(kinds[:count])]
