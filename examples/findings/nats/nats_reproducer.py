#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Kills nats-server between its updates of meta.inf and meta.sum. Needs no root.

usage: nats_reproducer.py NATS_SERVER
Exits with 1 if the stream is gone after the restart, 2 on an error."""

import atexit
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

STREAM: dict[str, Any] = {"name": "S", "subjects": ["s"], "storage": "file"}


def wait_until(done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 30
    while not done():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.01)


def configure(work: Path, store: Path, extra: str = "") -> None:
    (work / "conf").write_text('listen: "127.0.0.1:-1"\n'
                               f'jetstream {{ store_dir: "{store}", sync_interval: always\n'
                               f'{extra} }}\n')


class Server:
    def __init__(self, work: Path) -> None:
        log = work / "log"
        self.process = subprocess.Popen([sys.argv[1], "-c", work / "conf"], stderr=log.open("w"))
        atexit.register(self.process.kill)
        wait_until(lambda: "Server is ready" in log.read_text() or self.process.poll() is not None)
        assert self.process.poll() is None, f"the server did not start: {log.read_text()}"
        port = int(re.findall(r"client connections on \S+:(\d+)", log.read_text())[0])
        print(*(line for line in log.open() if "[WRN]" in line), sep="", end="")
        self.link = socket.create_connection(("127.0.0.1", port), 30).makefile("rwb")
        self.link.write(b'CONNECT {"verbose": false, "headers": true}\r\nSUB reply 1\r\n')

    def send(self, subject: str, body: object) -> None:
        text = json.dumps(body)
        self.link.write(f"PUB {subject} reply {len(text)}\r\n{text}\r\n".encode())
        self.link.flush()

    def ask(self, subject: str, body: object) -> Any:
        self.send(subject, body)
        next(line for line in self.link if line.startswith(b"MSG"))
        return json.loads(self.link.readline())

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


def stream_exists(server: Server, when: str) -> bool:
    info = server.ask("$JS.API.STREAM.INFO.S", {})
    print(f"{when}:", info.get("error") or f"{info['state']['messages']} message")
    return "error" not in info


def main(work: Path) -> None:
    files = work / "jetstream/$G/streams/S"
    configure(work, work)
    with Server(work) as server:
        server.ask("$JS.API.STREAM.CREATE.S", STREAM)
        print("acknowledged:", server.ask("s", "hello"))
        server.ask("$JS.API.STREAM.UPDATE.S", {**STREAM, "description": "first"})
    with Server(work) as server:
        assert stream_exists(server, "killed after an update")
        os.mkfifo(files / "meta.sum.tmp")  # only holds the server where it opens this file
        server.send("$JS.API.STREAM.UPDATE.S", {**STREAM, "description": "second"})
        wait_until(lambda: b"second" in (files / "meta.inf").read_bytes())
    os.unlink(files / "meta.sum.tmp")
    with Server(work) as server:
        sys.exit(not stream_exists(server, "killed during an update"))


def exit_with_2(*error: Any) -> None:
    """Python's own code for an exception is 1, which here means that the bug was shown."""
    sys.__excepthook__(*error)
    sys.exit(2)


sys.excepthook = exit_with_2
if len(sys.argv) != 2:
    print(__doc__, file=sys.stderr)
    sys.exit(2)
with tempfile.TemporaryDirectory() as directory:
    main(Path(directory))
