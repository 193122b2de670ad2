#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: nats_recovery_reproducer.py NATS_SERVER block|rotate|enable|unreadable [control]

Kills nats-server while it
  block   adds a block to an encrypted stream
  rotate  converts a stream to a new key
  enable  encrypts a stream for the first time
The control kills it after that step.
`unreadable` uses no key, and starts the server once with a block of mode 000.
Needs no root. `rotate` and `enable` need strace.
Exits with 1 if messages are missing after the restart, 2 on an error."""

import atexit
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

STREAM: dict[str, Any] = {"name": "S", "subjects": ["s"], "storage": "file"}
BLOCKS = "jetstream/$G/streams/S/msgs"
MESSAGE = "x" * 600_000  # an encrypted block holds 3
KEYS = {"block": ('key: "old"', 'key: "old"'),
        "rotate": ('key: "old"', 'key: "new", prev_key: "old"'),
        "enable": ("", 'key: "new"'),
        "unreadable": ("", "")}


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
    def __init__(self, work: Path, *prefix: str) -> None:
        log = work / "log"
        self.process = subprocess.Popen([*prefix, sys.argv[1], "-c", work / "conf"],
                                        stderr=log.open("w"))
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


def kill_before_key(work: Path) -> None:
    with Server(work) as server:
        os.mkfifo(work / BLOCKS / "2.key.tmp")  # only holds the server where it opens this file
        server.send("s", MESSAGE)
        wait_until((work / BLOCKS / "2.blk").exists)
    os.unlink(work / BLOCKS / "2.key.tmp")


def kill_in_conversion(work: Path) -> None:
    code = subprocess.call(
        ["strace", "-f", "-P", work / BLOCKS / "1.blk", "-e", "inject=write:signal=KILL",
         "timeout", "60", sys.argv[1], "-c", work / "conf"], stderr=subprocess.DEVNULL)
    assert code in (-signal.SIGKILL, 128 + signal.SIGKILL), "the server did not rewrite 1.blk"


def start_without_permission(work: Path) -> None:
    block = work / BLOCKS / "1.blk"
    block.chmod(0)
    obey_modes = ["setpriv", "--inh-caps=-all", "--bounding-set=-all"] if os.geteuid() == 0 else []
    with Server(work, *obey_modes):
        if block.exists():
            block.chmod(0o600)


def readable(work: Path, when: str) -> int:
    print("blocks:", {file.name: file.stat().st_size for file in sorted(work.rglob("*.blk"))})
    with Server(work) as server:
        replies = [server.ask("$JS.API.STREAM.MSG.GET.S", {"seq": seq}) for seq in (1, 2, 3)]
    errors = [reply["error"]["description"] for reply in replies if "error" in reply]
    print(f"{when}: {3 - len(errors)} of 3 messages", *set(errors), sep=", ")
    return 3 - len(errors)


def main(work: Path, step: str, control: bool) -> None:
    configure(work, work, KEYS[step][0])
    with Server(work) as server:
        server.ask("$JS.API.STREAM.CREATE.S", STREAM)
        for _ in range(3):
            assert "error" not in server.ask("s", MESSAGE)
        server.process.terminate()
        server.process.wait()
    configure(work, work, KEYS[step][1])
    if control:
        with Server(work) as server:
            assert "error" not in server.ask("s", MESSAGE)
    elif step == "block":
        kill_before_key(work)
    elif step == "unreadable":
        start_without_permission(work)
    else:
        kill_in_conversion(work)
    first = readable(work, "after a restart")
    readable(work, "after another restart")
    sys.exit(first < 3)


if __name__ == "__main__":
    sys.excepthook = exit_with_2
    if len(sys.argv) < 3 or sys.argv[2] not in KEYS:
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    with tempfile.TemporaryDirectory() as directory:
        main(Path(directory), sys.argv[2], sys.argv[3:] == ["control"])
