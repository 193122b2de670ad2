#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cuts the power of a new loop device while nats-server replaces 3 values in an atomic batch.

usage: unshare -m nats_batch_reproducer.py NATS_SERVER ext4|xfs [control]
The control replaces them one by one. Needs root, strace and xfs_io.
Exits with 1 if a subject has neither its old nor its new value after the restart, 2 on an error."""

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
SUBJECTS = list("abcde")
OLD = "x" * 900_000  # a block holds 4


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


def send_batch(server: Server, subjects: list[str]) -> None:
    for number, subject in enumerate(subjects, 1):
        header = f"NATS/1.0\r\nNats-Batch-Id: one\r\nNats-Batch-Sequence: {number}\r\n"
        header += "Nats-Batch-Commit: 1\r\n\r\n" if number == len(subjects) else "\r\n"
        server.link.write(
            f"HPUB {subject} reply {len(header)} {len(header) + 3}\r\n{header}new\r\n".encode())
    server.link.flush()


def stored(server: Server, when: str) -> list[str]:
    found = [subject for subject in SUBJECTS
             if "message" in server.ask("$JS.API.STREAM.MSG.GET.S", {"last_by_subj": subject})]
    print(f"{when}:", *found)
    return found


def cut_and_restart(control: bool) -> bool:
    """Returns whether every subject still has a value."""
    configure(work, work / "disk")
    with Server(work) as server:
        server.ask("$JS.API.STREAM.CREATE.S", {**STREAM, "subjects": SUBJECTS,
                                               "max_msgs_per_subject": 1, "allow_atomic": True})
        for subject in SUBJECTS:
            assert "error" not in server.ask(subject, OLD)
        stored(server, "acknowledged")
        shell("sync -f disk")
        for subject in SUBJECTS[:2] if control else []:
            assert "error" not in server.ask(subject, "new")
        with subprocess.Popen(["strace", "-f", "-p", str(server.process.pid), "-o", "/dev/null",
                               "-P", work / "disk/jetstream/$G/streams/S/msgs/2.blk",
                               "-e", "inject=fsync:error=EIO:signal=KILL"],
                              stderr=subprocess.PIPE) as strace:
            assert strace.stderr and b"attached" in strace.stderr.readline()
            if control:
                server.send(SUBJECTS[2], "new")
            else:
                send_batch(server, SUBJECTS[:3])
            strace.communicate()
    # Stops all I/O without flushing the page cache or the journal.
    shell("xfs_io -x -c shutdown disk && umount disk && mount -o loop image disk")
    with Server(work) as server:
        stored(server, "after the cut")
    with Server(work) as server:
        return stored(server, "after another restart") == SUBJECTS


sys.excepthook = exit_with_2
if sys.argv[2:3] not in (["ext4"], ["xfs"]):
    print(__doc__, file=sys.stderr)
    sys.exit(2)
with tempfile.TemporaryDirectory() as directory:
    work = Path(directory)
    shell(f"mkdir disk && truncate -s 1G image && mkfs.{sys.argv[2]} -q image")
    shell("mount -o loop image disk")
    try:
        sys.exit(not cut_and_restart(sys.argv[3:] == ["control"]))
    finally:
        shell("umount disk")
