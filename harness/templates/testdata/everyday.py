# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Polls, thread pools and files, which must give the same results with and without a simulation."""
from __future__ import annotations

import asyncio
import contextvars
import fcntl
import gzip
import os
import select
import selectors
import shutil
import socket
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable


def outcome(call: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return call(*arguments)
    except OSError as error:
        return type(error).__name__, error.errno


def polls() -> list[Any]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = socket.create_connection(server.getsockname())
        accepted, _ = server.accept()
    poll, selector = select.poll(), selectors.DefaultSelector()
    poll.register(client, select.POLLIN)
    selector.register(client, selectors.EVENT_READ, "data")
    seen = [poll.poll(0), selector.select(0), select.select([client], [client], [], 0)[0],
            outcome(client.recv, 1, socket.MSG_DONTWAIT)]
    accepted.sendall(b"x")
    return [*seen, poll.poll()[0][1], selector.select()[0][0].data, client.recv(9),
            socket.getaddrinfo("localhost", "80", socket.AF_INET, socket.SOCK_STREAM)[0][4]]


async def jobs() -> list[Any]:
    loop, lock, local = asyncio.get_running_loop(), threading.Lock(), threading.local()
    variable = contextvars.ContextVar("variable", default="unset")
    variable.set("set")
    local.value, go = "the loop's", threading.Event()
    seen: list[Any] = []

    def hold() -> Any:
        with lock:
            go.wait()  # the loop must run meanwhile
            time.sleep(0.02)
            return asyncio.run_coroutine_threadsafe(asyncio.sleep(0.01, "back"), loop).result()

    with ThreadPoolExecutor(2) as pool:
        held = loop.run_in_executor(pool, hold)
        seen += [await asyncio.to_thread(variable.get), pool.submit(variable.get).result(),
                 await loop.run_in_executor(pool, hasattr, local, "value"),
                 list(pool.map(len, ["a", "bc"])), repr(pool.submit(int, "x").exception())]
        loop.call_later(0.02, go.set)
        seen += [await held, lock.locked()]
    return [*seen, gzip.decompress(await asyncio.to_thread(gzip.compress, b"text"))]


def files() -> list[Any]:
    os.makedirs("data/inner")
    log = Path("data/log")
    log.write_text("one\né\n", encoding="utf-8")
    with log.open("ab") as appending, log.open("r+b") as updating:
        fcntl.flock(updating, fcntl.LOCK_EX)
        appending.write(b"end")
        appending.flush()
        os.fsync(appending)
        os.pwrite(updating.fileno(), b"ON", 0)
        os.rename(log, "data/inner/moved")
        updating.seek(12)
        updating.write(b"far")
        updating.truncate(14)
        shutil.copy2("data/inner/moved", "data/copy")
        os.remove("data/inner/moved")
        os.pwrite(updating.fileno(), b"!", 1)
        seen: list[Any] = [os.pread(updating.fileno(), 99, 0), os.fstat(updating.fileno()).st_nlink]
    with tempfile.NamedTemporaryFile("w", dir="data", delete=False) as new:
        new.write("whole")
    os.replace(new.name, "data/state")
    for name in ("data", "."):
        os.fsync(directory := os.open(name, os.O_RDONLY))
        os.close(directory)
    calls: list[Any] = [
        (open, "data/missing"), (open, "data/state", "x"), (open, "data/no/file", "w"),
        (open, "data"), (os.mkdir, "data"), (os.mkdir, "."), (os.rmdir, "data"),
        (os.listdir, "data/state"), (os.rename, "data/state", "data/inner"),
        (os.path.getsize, "data/copy"), (Path("data/copy").read_bytes,),
        (open("data/state").read,)]
    seen += [outcome(*call) for call in calls]
    seen += [[(top, inner, sorted(names)) for top, inner, names in os.walk("data")],
             sorted(map(str, Path().glob("data/s*"))), Path("data/state").resolve().is_file(),
             {"data", "everyday.py"} <= set(os.listdir()), len(Path("everyday.py").read_bytes())]
    shutil.rmtree("data")
    return [*seen, os.path.exists("data")]


async def main() -> None:
    print("saw", [polls(), await jobs(), files(), await asyncio.to_thread(files)])


if __name__ == "__main__":
    asyncio.run(main())
