#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cuts the power of a new ext4 loop device while nats-server stores its 4th message.

usage: unshare -m nats_index_reproducer.py NATS_SERVER [control]
The control's stream has a message at the last shutdown. Needs root, strace and xfs_io.
Exits with 1 if the acknowledged messages are gone after the restart, 2 on an error."""

import atexit
import json
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

STREAM: dict[str, Any] = {"name": "S", "subjects": ["s"], "storage": "file"}


def exit_with_2(*error: Any) -> None:
    """Python's own code for an exception is 1, which here means that the bug was shown."""
    sys.__excepthook__(*error)
    sys.exit(2)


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


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True, cwd=work)


def count(server: Server, when: str) -> int:
    messages: int = server.ask("$JS.API.STREAM.INFO.S", {})["state"]["messages"]
    print(f"{when}: {messages} messages")
    return messages


def cut_and_restart() -> bool:
    """Returns whether the acknowledged messages survived."""
    configure(work, work / "disk")
    with Server(work) as server:
        server.ask("$JS.API.STREAM.CREATE.S", STREAM)
        if sys.argv[2:] == ["control"]:
            server.ask("s", "hello")
        server.process.terminate()  # writes index.db
        server.process.wait()
    shell("sync -f disk")
    with Server(work) as server:
        for _ in range(3):
            assert "error" not in server.ask("s", "hello")
        acknowledged = count(server, "acknowledged")
        with subprocess.Popen(["strace", "-f", "-p", str(server.process.pid), "-o", "/dev/null",
                               "-e", "inject=fsync:error=EIO:signal=KILL"],
                              stderr=subprocess.PIPE) as strace:
            assert strace.stderr and b"attached" in strace.stderr.readline()
            server.send("s", "written, but neither synced nor acknowledged")
            strace.communicate()
    # Any other program's fsync commits the journal, with the file's new size. So does a timer.
    shell("echo x >disk/other && sync disk/other")
    # Stops all I/O without flushing the page cache or the journal.
    shell("xfs_io -x -c shutdown disk && umount disk && mount -o loop image disk")
    block = (work / "disk/jetstream/$G/streams/S/msgs/1.blk").read_bytes()
    print(f"1.blk has {block.count(b'hello')} messages, and ends in {block[-8:].hex()}")
    with Server(work) as server:
        survived = count(server, "after the cut") >= acknowledged
        print("the next publish:", server.ask("s", "next"))
    with Server(work) as server:
        count(server, "after another restart")
    return survived


sys.excepthook = exit_with_2
if len(sys.argv) < 2:
    print(__doc__, file=sys.stderr)
    sys.exit(2)
with tempfile.TemporaryDirectory() as directory:
    work = Path(directory)
    shell("mkdir disk && truncate -s 1G image && mkfs.ext4 -q image && mount -o loop image disk")
    try:
        sys.exit(not cut_and_restart())
    finally:
        shell("umount disk")
