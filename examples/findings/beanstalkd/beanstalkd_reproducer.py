#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Ends beanstalkd with SIGTERM while compaction migrates old jobs. Needs strace, and no root.

usage: beanstalkd_reproducer.py BEANSTALKD
Exits with 1 if an acknowledged job is damaged or gone after the restart, 2 on an error."""

import contextlib
import socket
import subprocess
import sys
import tempfile
import time
from io import BufferedRWPair
from pathlib import Path
from typing import Any, Iterator

BODIES = [b"first", b"second"]


@contextlib.contextmanager
def server(work: str, *strace: str) -> Iterator[BufferedRWPair]:
    prefix = ["strace", "-D", "-o", f"{work}/trace", *strace] if strace else []
    command = [*prefix, sys.argv[1], "-l", f"unix:{work}/socket", "-b", work, "-f0"]
    with subprocess.Popen(command) as process, socket.socket(socket.AF_UNIX) as link:
        try:
            while link.connect_ex(f"{work}/socket"):
                assert process.poll() is None, "beanstalkd did not start"
                time.sleep(0.01)
            yield link.makefile("rwb")
        finally:
            process.terminate()
            Path(work, "socket").unlink(missing_ok=True)


def call(link: BufferedRWPair, request: bytes) -> list[bytes]:
    link.write(request + b"\r\n")
    link.flush()
    return link.readline().split()


def put(link: BufferedRWPair, body: bytes) -> list[bytes]:
    return call(link, b"put 1 0 60 %d\r\n%s" % (len(body), body))


def run(when: str, *strace: str) -> tuple[bool, list[str]]:
    """Returns whether both old jobs survived, and the calls that strace saw."""
    with tempfile.TemporaryDirectory() as work:
        with server(work, *strace) as link:
            for body in BODIES:
                assert put(link, body)[0] == b"INSERTED"
            with contextlib.suppress(OSError, IndexError):  # 24 MB fill two binlogs of 10 MiB
                for _ in range(400):
                    call(link, b"delete " + put(link, b"x" * 60000)[1])
        found = []
        with server(work) as link:
            for job in (1, 2):
                reply = call(link, b"peek %d" % job)
                found.append(link.read(int(reply[2]) + 2)[:-2] if reply[1:] else reply[0])
        print(f"{when}: {found}")
        return found == BODIES, Path(work, "trace").read_text().splitlines()


def exit_with_2(*error: Any) -> None:
    """Python's own code for an exception is 1, which here means that the bug was shown."""
    sys.__excepthook__(*error)
    sys.exit(2)


sys.excepthook = exit_with_2
if len(sys.argv) != 2:
    print(__doc__, file=sys.stderr)
    sys.exit(2)
intact, writes = run("ended after the compaction", "-e", "trace=write")
assert intact
# strace counts from 1, so the index of the body's second write is the number of the write before.
header = [index for index, line in enumerate(writes) if '"first' in line][1]
results = [run("ended between a job's header and its body",
               "-e", f"inject=write:signal=TERM:when={header}")[0],
           run("ended after the unlink of binlog.1",
               "-e", "inject=/^unlink:signal=TERM:when=1")[0]]
sys.exit(not all(results))
