# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs a store under real kills, on a full tmpfs and with errors from strace, and then asks its
checker. Nothing here uses Promtact. The caller needs a mount namespace of its own."""

import os
import re
import resource
import shutil
import subprocess
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Iterator, NamedTuple, Sequence

HAZARDS = ("kill", "full-disk", "disk-errors")
CALLS = ("openat,read,pread64,write,pwrite64,writev,fsync,fdatasync,ftruncate,fallocate,close,"
         "?rename,?renameat,?unlink,unlinkat")
PAGE, DISK_BYTES = 4096, 64 << 20


class Blow(NamedTuple):
    """One way to disturb one run of the writer."""
    name: str
    prefix: Sequence[str] = ()
    kill_ns: int = 0
    free_pages: int | None = None


class Result(NamedTuple):
    runs: int
    broken_by: list[str]


@contextmanager
def small_disk(work: Path) -> Iterator[None]:
    """Prepares `work` for any number of stores."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    subprocess.run(["cc", "-shared", "-fPIC", "-o", work / "kill_timer.so",
                    Path(__file__).parent / "testdata/kill_timer.c"], check=True)
    (work / "disk").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "promtact-truth",
                    work / "disk"], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", work / "disk"], check=True)


class RealStore:
    """`binary` writes with the arguments DATA RUN, and checks its input with DATA."""

    def __init__(self, binary: str, work: Path, needs_setup: bool) -> None:
        self.binary, self.work, self.needs_setup = binary, work, needs_setup
        self.data = work / "disk/data"
        self.run, self.lines = 1, ""

    def execute(self, *words: str, lines: str = "", blow: Blow = Blow("")) -> tuple[bool, str]:
        """Returns once every process of the store has closed its output."""
        variables = {"PATH": os.environ["PATH"], "REDIS_SOCKET": f"{self.work}/socket"}
        if blow.kill_ns:
            variables |= {"LD_PRELOAD": f"{self.work}/kill_timer.so", "KILL_NS": str(blow.kill_ns)}
        done = subprocess.run([*blow.prefix, self.binary, self.data, *words], input=lines,
                              env=variables, capture_output=True, errors="replace", timeout=300,
                              check=False)
        return done.returncode == 0, done.stdout[:done.stdout.rfind("\n") + 1]

    def used_pages(self) -> int:
        status = os.statvfs(self.data)
        return status.f_blocks - status.f_bfree

    def resize(self, size: int) -> None:
        subprocess.run(["mount", "-o", f"remount,size={size}", self.work / "disk"], check=True)

    def restore(self) -> None:
        """A copy would not keep the holes and the reservations, so the first run is repeated."""
        shutil.rmtree(self.data, ignore_errors=True)
        self.data.mkdir()
        assert not self.needs_setup or self.execute()[0], "the setup failed"
        self.lines = self.execute("1")[1] if self.run > 1 else ""

    def survives(self, blow: Blow) -> bool:
        self.restore()
        if blow.free_pages is not None:  # a size of 0 would mean no limit
            self.resize(max(self.used_pages() + blow.free_pages, 1) * PAGE)
        lines = self.lines + self.execute(str(self.run), blow=blow)[1]
        if blow.free_pages is not None:
            self.resize(DISK_BYTES)
        if not self.execute(lines=lines)[0]:
            return False
        restarted, more = self.execute(str(self.run + 1))
        return restarted and self.execute(lines=lines + more)[0]

    def strace(self, *flags: str) -> list[str]:
        return ["strace", "-fqq", "-s0", "-o", f"{self.work}/trace", *flags]

    def trace(self, *flags: str) -> str:
        self.restore()
        assert self.execute(str(self.run), blow=Blow("", self.strace(*flags)))[0], "strace failed"
        return (self.work / "trace").read_text()

    def calls(self) -> list[tuple[str, int, list[str]]]:
        """Each call on the store's files, its number in its thread, and strace's filter for it."""
        trace = self.trace("-y", f"--trace={CALLS},msync")
        paths = sorted(set(re.findall(f"<({re.escape(str(self.data))}[^>]*)>", trace)))
        only = [f"-P{name}" for path in paths for name in (path, os.path.relpath(path, self.data))]
        counts = Counter(re.findall(r"(?m)^(\d+) +(\w+)\(", self.trace(f"--trace={CALLS}", *only))
                         + re.findall(r"(?m)^(\d+) +(msync)\(", trace))
        numbered = {(call, n + 1) for (_, call), count in counts.items() for n in range(count)}
        return [(call, n, [] if call == "msync" else only) for call, n in sorted(numbered)]

    def blows(self, draws: Random, count: int) -> dict[str, list[Blow]]:
        """Up to `count` errors, kills at a call and kills by the timer, and half as many disks."""
        def at_calls(what: str) -> list[Blow]:
            """The kinds of call take turns, so that a frequent one crowds out no other."""
            turns = Counter(call for call, _, _ in calls)
            order = sorted(calls, key=lambda one: draws.random() * turns[one[0]])
            return [Blow(f"{what} at {call} {n}",
                         self.strace(*only, f"--trace={call}", f"--inject={call}:{what}:when={n}"))
                    for call, n, only in order[:count]]

        calls = self.calls()
        self.restore()
        pages, cpu = self.used_pages(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        self.execute(str(self.run))
        cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - cpu
        times = [1 + int(draws.random() * cpu * 1e9) for _ in range(count)]
        free = range(max(self.used_pages() - pages, 0) + 3)
        return {"kill": at_calls("signal=KILL") + [Blow(f"{ns} ns", kill_ns=ns) for ns in times],
                "full-disk": [Blow(f"{n} free pages", free_pages=n)
                              for n in draws.sample(free, min(count // 2, len(free)))],
                "disk-errors": at_calls("error=EIO")}

    def results(self, count: int) -> dict[str, Result]:
        """Each hazard hits the first run, and the one that reopens its files."""
        runs: Counter[str] = Counter()
        broken: dict[str, list[str]] = {hazard: [] for hazard in HAZARDS}
        for self.run in (1, 2):
            assert self.survives(Blow("")), "the store fails without any hazard"
            for hazard, blows in self.blows(Random(self.run), count).items():
                runs[hazard] += len(blows)
                broken[hazard] += [f"{blow.name} in run {self.run}" for blow in blows
                                   if not self.survives(blow)]
        return {hazard: Result(runs[hazard], broken[hazard]) for hazard in HAZARDS}
