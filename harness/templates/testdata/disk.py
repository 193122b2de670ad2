# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Ordinary uses of files, which must end alike on a real disk and on the simulated one."""
from __future__ import annotations

import asyncio
import contextlib
import fcntl
import functools
import os
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any


def sync(path: str) -> None:
    os.fsync(file := os.open(path, os.O_RDONLY))
    os.close(file)


async def store(*syncs: str) -> None:
    os.mkdir("data")
    Path("data/new").write_text("value")
    sync("data/new") if "file" in syncs else None
    os.replace("data/new", "data/state")
    for directory in sorted({".", "data"}.intersection(syncs)):
        sync(directory)


def is_stored() -> bool:
    return os.path.exists("data/state") and Path("data/state").read_text() == "value"


async def count(how: str) -> bool:
    """Whether no update is lost. The jobs also share a buffered file and a cached property."""
    class Settings:
        @functools.cached_property
        def step(self) -> int:
            return int(Path("step").read_text())

    def add(_: int) -> None:
        with lock, open("count", "r+") as file:
            if how == "flock":
                fcntl.flock(file, fcntl.LOCK_EX)
            value = int(file.read()) + settings.step
            file.seek(0)
            file.write(f"{value:4}")
        print(value, file=log, flush=True)

    lock: Any = threading.Lock() if how == "lock" else contextlib.nullcontext()
    settings = Settings()
    Path("step").write_text("1")
    Path("count").write_text("0")
    with open("log", "w") as log, ThreadPoolExecutor(8) as pool:
        list(pool.map(add, range(100)))
    return int(Path("count").read_text()) == 100


def locks() -> list[bool]:
    def takes(file: int, kind: int) -> bool:
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(file, kind | fcntl.LOCK_NB)
            return True
        return False

    one, other = (os.open("lock/file", os.O_RDWR) for _ in range(2))
    copy = os.dup(one)
    seen = [takes(one, fcntl.LOCK_SH), takes(other, fcntl.LOCK_SH), takes(other, fcntl.LOCK_EX),
            takes(copy, fcntl.LOCK_EX)]
    for file in (one, copy):
        os.close(file)
        seen.append(takes(other, fcntl.LOCK_EX))
    return seen


async def attributes() -> list[Any]:
    def is_fresh(path: str) -> bool:
        return abs(time.time() - os.stat(path).st_mtime) < 1000

    os.mkdir("lock", 0o700)
    seen: list[Any] = [is_fresh("lock")]
    os.utime("lock", (1, 2.5))
    seen += [os.stat("lock").st_atime, os.stat("lock").st_mtime_ns, os.stat("lock").st_mode]
    os.close(os.open("lock/file", os.O_CREAT, 0o600))
    seen += [is_fresh("lock"), os.stat("lock/file").st_mode, os.access("lock/file", os.X_OK)]
    os.chmod("lock/file", 0o740)
    os.utime("lock/file", ns=(3, 4))
    shutil.copy2("lock/file", "lock/copy")
    os.rename("lock/copy", "lock/moved")
    Path("lock/file").write_text("")
    Path("lock/a%2F%25").write_text("")
    seen += [sorted(os.listdir("lock")), os.path.exists("lock%2Ffile")]
    return [*seen, is_fresh("lock/file"), kept(), locks(), shutil.disk_usage("lock").free > 0]


def kept() -> list[int]:
    return [os.stat("lock/moved").st_mtime_ns, os.stat("lock/moved").st_mode]


async def sleeps() -> bool:
    before = time.monotonic()
    while time.monotonic() == before:
        time.sleep(0)
    for delay in (0.01, 0.03, 0.0105, 0.1) * 3:
        began = time.monotonic(), time.time()
        await asyncio.sleep(delay)
        if min(time.monotonic() - began[0], time.time() - began[1]) < delay:
            return False
    return True


if __name__ == "__main__":
    if sys.argv[1] == "check":
        sys.exit(bool(sys.stdin.read()) and not is_stored())
    print("saw", asyncio.run(globals()[sys.argv[1]](*sys.argv[2:])))
